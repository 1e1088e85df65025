# SPDX-License-Identifier: Apache-2.0
"""Plays Mosquitto's raw packet sequences against a broker that has the limits they assume.

Settings: `player` (`mqtt-sequences` beside --hind), `only` (part of a name), `patience` (milliseconds for an answer).
"""

import subprocess

import pytest

from support.broker import acceptor_parameters
from support.paths import REPOSITORY

ASSUMED = acceptor_parameters("mqtt", topicAliasMaximum=10, receiveMaximum=20, maximumPacketSize=2_000_000)
ALL = 1826


@pytest.mark.given("--mqtt-sequences")
def test_every_sequence_gets_its_answers(start_broker, hind, setting, pytestconfig):
    broker = start_broker(configure=ASSUMED)
    command = [setting("player", hind.with_name("mqtt-sequences")), f"127.0.0.1:{broker.port('mqtt')}",
               pytestconfig.getoption("--mqtt-sequences"), "--patience", setting("patience", "2000")]
    for clauses in sorted((REPOSITORY / "conformance" / "clauses").glob("mqtt_*.toml")):
        command += ["--clauses", clauses]
    only = setting("only", "")
    subprocess.run(command + (["--only", only] if only else ["--expect", str(ALL)]), check=True, timeout=590)
    broker.assert_alive()
