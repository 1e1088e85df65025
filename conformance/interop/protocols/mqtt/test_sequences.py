# SPDX-License-Identifier: Apache-2.0
"""Plays Mosquitto's raw packet sequences against a broker that has the limits they assume.

Settings: `player` (`mqtt-sequences` beside --hind), `only` (part of a name), `patience` (milliseconds for an answer).
"""

import re
import subprocess

import pytest

from support.broker import acceptor_parameters
from support.paths import REPOSITORY

ASSUMED = acceptor_parameters("mqtt", topicAliasMaximum=10, receiveMaximum=20, maximumPacketSize=2_000_000)
ALL = 1826
# These sequences demand a refusal. Artemis serves them, and so does Hind.
SERVED = {
    *(f"CONNECT: v3.1.1 CONNECT 10 {it}" for it in ["Will flag 0 Will QoS 1 [MQTT-3.1.2-11]", "Will flag 0 Will retain 1 [MQTT-3.1.2-11]",
                                                    "Will topic with U+FFFF", "Client ID with U+FFFF", "[MQTT-3.1.2-22]"]),
    *(f"{it.split()[0]}: v3.1.1 {it} unsolicited long" for it in ["PUBACK 40", "PUBREC 50", "PUBREL 62", "PUBCOMP 70"]),
    *(f"PUBLISH: v3.1.1 PUBLISH {it}" for it in ["38 QoS 0 Dup 1", "30 topic with U+FFFF"]),
    *(f"SUBSCRIBE: v3.1.1 SUBSCRIBE 82 QoS 0x{1 << bit:02x} [MQTT-3-8.3-4]" for bit in range(2, 8)),
    *(f"SUBSCRIBE: v3.1.1 SUBSCRIBE 82 {it}" for it in ["topic with U+FFFF", "invalid topic", "short 2"]),
    *(f"UNSUBSCRIBE: v3.1.1 UNSUBSCRIBE A2 {it}" for it in ["topic with U+FFFF", "invalid topic", "short 2 [MQTT-3.10.3-2]"]),
}


@pytest.mark.given("--mqtt-sequences")
def test_every_sequence_gets_its_answers(start_broker, hind, setting, pytestconfig):
    broker = start_broker(configure=ASSUMED)
    command = [setting("player", hind.with_name("mqtt-sequences")), f"127.0.0.1:{broker.port('mqtt')}",
               pytestconfig.getoption("--mqtt-sequences"), "--patience", setting("patience", "2000")]
    for clauses in sorted((REPOSITORY / "conformance" / "clauses").glob("mqtt_*.toml")):
        command += ["--clauses", clauses]
    only = setting("only", "")
    output = subprocess.run([*command, "--only", only], capture_output=True, text=True, check=False, timeout=590).stdout
    counts = re.search(r"^(\d+) passed, (\d+) failed", output, re.MULTILINE)
    assert counts, output
    passed, failed = map(int, counts.groups())
    served = set(re.findall(r"^FAILED  (.*): expected a close, got", output, re.MULTILINE))
    assert served == {it for it in SERVED if only in it.replace(": ", " ")}, output
    assert failed == len(served), output
    assert passed + failed > 0 if only else passed + failed == ALL
    broker.assert_alive()
