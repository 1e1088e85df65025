# SPDX-License-Identifier: Apache-2.0
"""Wrong passwords on every protocol, and too many connection attempts of one address."""

import json
import re
import socket
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest
import scramp

from support import paho, qpid_proton
from support.broker import PASSWORD, USER, Broker, acceptor_parameters, changes, core_settings, wait_until
from support.raw_core import FRAME_HEAD, XaSession, java_string
from support.raw_mqtt import AUTH, CONNECT, RawMqtt, packet, text, written
from support.raw_openwire import RawOpenWire, accepted
from support.raw_stomp import RawStomp, login

pytestmark = pytest.mark.hind_only

FREE, WAIT = 5, 5  # the failures of one user that are free, and the seconds that a further login waits
CLUSTER_CONNECT, CLUSTER_CHANNEL = 125, 3
METHOD, DATA, CONTINUE, REAUTHENTICATE = 0x15, 0x16, 0x18, 0x19
SCRAM = "SCRAM-SHA-256"
REALM = """
proofs {
   org.apache.activemq.artemis.spi.core.security.jaas.SCRAMPropertiesLoginModule required
       org.apache.activemq.jaas.properties.user="scram-users.properties"
       org.apache.activemq.jaas.properties.role="artemis-roles.properties";
};
"""


class Guarded(Broker):
    """Has a user for each way to log in, whose password is `right`, and an acceptor for SCRAM."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        with (etc / "artemis-users.properties").open("a") as file:
            file.writelines(f"\n{user} = right" for user in [*LOGINS, "outdated", "web"])
        with (etc / "artemis-roles.properties").open("a") as file:
            file.write(f"\namq = {USER},web,{','.join(LOGINS)}\n")
        with (etc / "login.config").open("a") as file:
            file.write(REALM)
        (etc / "scram-users.properties").write_text("scram = right\nother = right\nvictim = right\n")
        acceptor = f'<acceptor name="scram">tcp://127.0.0.1:{self.further_port(1)}?protocols=MQTT;securityDomain=proofs</acceptor>'
        self.change(lambda xml: xml.replace("<acceptors>", f"<acceptors>{acceptor}", 1))
        self.change(core_settings(cluster_user="cluster", cluster_password="right", configuration_file_refresh_period=100))

    def change(self, change):
        xml = self.instance / "etc" / "broker.xml"
        (new := xml.with_suffix(".new")).write_text(change(xml.read_text()))
        new.replace(xml)


def metric(broker, name):
    return int(re.search(rf"^artemis_{name}_total\{{.*\}} (\d+)$", broker.http("/metrics").text, re.MULTILINE)[1])


def finding(broker, cause):
    command = [broker.program, "why", "--json", "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]

    def texts():
        findings = json.loads(subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout)["findings"]
        return [it["text"] for it in findings if it["cause"] == cause]

    return wait_until(texts, what=cause, pause=0.2)[0]


def by_stomp(broker, user, password):
    with RawStomp(broker.port("stomp"), 30) as client:
        client.send(login(user=user, password=password))
        return client.frame().command == "CONNECTED"


def by_mqtt(broker, user, password):
    with suppress(paho.Refused), paho.Mqtt(broker.port("mqtt"), user=user, password=password):
        return True
    return False


def by_core(broker, user, password):
    with suppress(AssertionError), closing(XaSession(broker.port("core"), user, password)):
        return True
    return False


def by_openwire(broker, user, password):
    with RawOpenWire(broker.port("core")) as client:
        return accepted(client.log_in(user, password))


def prove(client, user, password, begin):
    """The broker's answer to the proof. `begin` makes the first packet from its properties."""
    scram = scramp.ScramClient([SCRAM], user, password)
    client.send(begin(written({METHOD: SCRAM, DATA: scram.get_client_first()})))
    challenge = client.expect(AUTH)
    challenge.read_properties(challenge.body[1:])
    scram.set_server_first(challenge.properties[DATA].decode())
    client.send(packet(AUTH, bytes([CONTINUE]) + written({METHOD: SCRAM, DATA: scram.get_client_final()})))
    return client.packet(30)


def connect(properties):
    return packet(CONNECT, text("MQTT") + b"\x05\x02" + struct.pack(">H", 60) + properties + text(""))


def by_scram(broker, user, password):
    with RawMqtt(broker.further_port(1)) as client:
        return prove(client, user, password, connect).reason == 0


def as_member(broker, password):
    with socket.create_connection(("127.0.0.1", broker.port("core")), timeout=30) as client, client.makefile("rb") as reader:
        body = java_string("cluster") + java_string(password)
        client.sendall(b"ARTEMIS" + FRAME_HEAD.pack(FRAME_HEAD.size - 4 + len(body), CLUSTER_CONNECT, CLUSTER_CHANNEL) + body)
        return reader.read(FRAME_HEAD.size + 1)[-1] != 0


LOGINS = {
    "stomp": by_stomp,
    "mqtt": by_mqtt,
    "amqp": lambda broker, user, password: qpid_proton.is_let_in(broker, user=user, password=password),
    "core": by_core,
    "openwire": by_openwire,
    "scram": by_scram,
}


@pytest.fixture
def broker(start_broker):
    return start_broker(Guarded, anonymous=False)


def test_after_five_wrong_passwords_the_right_one_waits_on_every_protocol(broker):
    def delay(user):
        began = time.monotonic()
        assert not any(LOGINS[user](broker, user, f"guess{number}") for number in range(FREE))
        assert LOGINS[user](broker, user, "right")
        return time.monotonic() - began

    # Users that have logged in from this address are exempt from its shared limits.
    assert all(log_in(broker, user, "right") for user, log_in in LOGINS.items()) and by_stomp(broker, USER, PASSWORD)
    with ThreadPoolExecutor(len(LOGINS)) as threads:
        delays = dict(zip(LOGINS, threads.map(delay, LOGINS), strict=True))
    assert min(delays.values()) >= WAIT, delays
    assert by_stomp(broker, USER, PASSWORD)
    assert metric(broker, "throttled_logins") == len(LOGINS)
    assert "from 127.0.0.1 as user" in finding(broker, "logins-throttled")
    assert broker.log_text().count("HIND2130") == len(LOGINS)


def test_tokens_and_an_outdated_password_hold_up_nobody_else(broker):
    with ThreadPoolExecutor(40) as threads:
        assert not any(threads.map(lambda number: by_stomp(broker, "outdated", f"{number:064}"), range(40)))
        assert metric(broker, "throttled_logins") == 0
        assert not any(threads.map(lambda _: by_stomp(broker, "outdated", "old"), range(40)))
    assert not by_stomp(broker, "outdated", "old")
    assert (throttled := metric(broker, "throttled_logins")) > 0
    assert by_stomp(broker, "outdated", "right")
    assert metric(broker, "throttled_logins") == throttled


@pytest.mark.parametrize("is_strict", [False, True])
def test_a_fleet_with_outdated_passwords_locks_out_a_new_client_only_if_throttling_is_strict(start_broker, is_strict):
    broker = start_broker(Guarded, anonymous=False, configure=core_settings(login_throttling_strict=str(is_strict).lower()))

    def code(user, password):
        with RawMqtt(broker.port("mqtt")) as client:
            client.send(packet(CONNECT, text("MQTT") + b"\x04\xc2\0\0" + text("") + text(user) + text(password)))
            return client.packet(30).body[1]

    def codes_beside_a_fleet(user):
        before = metric(broker, "throttled_logins")
        with ThreadPoolExecutor(140) as threads:
            outdated = [threads.submit(code, f"{user}{number}", f"old{number}") for number in range(100)]
            wait_until(lambda: metric(broker, "throttled_logins") > before, what="the throttling", pause=0.05)
            right = set(threads.map(lambda _: code(user, "right"), range(40)))
        # 3 is "server unavailable", and 4 "bad user name or password".
        assert {it.result() for it in outdated} <= ({3, 4} if is_strict else {4}) and 4 not in right
        return right

    if is_strict:
        # The new client competes with the fleet for the next permitted check. If it wins, it is exempt, so another one tries.
        assert any(3 in codes_beside_a_fleet(user) for user in LOGINS)
    else:
        assert codes_beside_a_fleet("mqtt") == {0}


def test_the_cluster_password_reauthentication_and_the_web_server_are_throttled_until_that_is_turned_off(broker):
    def reauthenticates(password):
        with RawMqtt(broker.further_port(1)) as client:
            assert prove(client, "other", "right", connect).reason == 0
            return prove(client, "victim", password, lambda it: packet(AUTH, bytes([REAUTHENTICATE]) + it)).kind == AUTH

    def status():
        return broker.http("/console/jolokia/version", login=("web", "right")).status

    assert reauthenticates("right") and as_member(broker, "right") and status() == 200
    guesses = [f"guess{number}" for number in range(FREE)]
    with ThreadPoolExecutor(FREE) as threads:
        assert not any(threads.map(lambda guess: by_stomp(broker, "web", guess), guesses))
    assert status() == 429
    assert not any(as_member(broker, password) for password in [*guesses, "right"])
    assert not any(map(reauthenticates, [*guesses, "right"]))
    broker.change(core_settings(login_throttling_enabled="false"))
    wait_until(lambda: not any(as_member(broker, guess + "!") for guess in guesses) and as_member(broker, "right"), pause=0.1)


def test_an_address_beyond_its_attempts_is_refused_unless_it_is_that_of_a_broker(start_broker):
    limit = changes(acceptor_parameters("amqp", connectionAttemptsPerMinute=2),
                    acceptor_parameters("mqtt", connectionAttemptsPerMinute=2, proxyProtocolEnabled="true"))
    broker = start_broker(Guarded, anonymous=False, configure=limit)

    def is_answered(acceptor, sent):
        with socket.create_connection(("127.0.0.1", broker.port(acceptor)), timeout=30) as client, suppress(ConnectionError):
            client.sendall(sent)
            return client.recv(1) != b""
        return False

    def is_answered_for(source):
        header = f"PROXY TCP6 {source} 2001:db8::ffff 50000 1883\r\n" if source else "PROXY UNKNOWN\r\n"
        return is_answered("mqtt", header.encode() + packet(CONNECT, text("MQTT") + b"\x04\x02\0\0" + text("c")))

    sources = ["2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8:0:1::1", None, None, None]
    assert list(map(is_answered_for, sources)) == [True, True, False, True, True, True, True]
    assert [is_answered("amqp", b"AMQP\3\1\0\0") for _ in range(3)] == [True, True, False]
    assert metric(broker, "refused_connection_attempts") == broker.log_text().count("HIND2010") == 2
    wait_until(lambda: "127.0.0.1 at the acceptor amqp" in finding(broker, "connections-refused"))
    assert as_member(broker, "right") and is_answered("amqp", b"AMQP\3\1\0\0")
