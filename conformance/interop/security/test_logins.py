# SPDX-License-Identifier: Apache-2.0
"""Who gets in, how often, and what the audit log has of it: SCRAM over MQTT's AUTH with the client side of `scramp` and over AMQP with
Qpid's JMS client, guests, the basic security manager, limits of single users, and the three audit loggers.
"""

import struct
import subprocess

import pytest
import scramp

from support.broker import PASSWORD, USER, Broker, acceptor_parameters, wait_until
from support.jms import Attempts
from support.paho import Mqtt
from support.paho import Refused as MqttRefused
from support.qpid_proton import is_let_in
from support.raw_amqp import AMQP, RawAmqp
from support.raw_mqtt import AUTH, CONNACK, CONNECT, RawMqtt, packet, text, written
from support.stomp_py import Client, Refused

METHOD, DATA = 0x15, 0x16
CONTINUE, NOT_AUTHORIZED, BAD_METHOD, QUOTA = 0x18, 0x87, 0x8C, 0x97
GUESTS = 3  # the number of the further port that lets guests in
PROVED, UNPROVABLE = 4, 5  # the same of one whose realm lets in only who has proved his password, and of one that knows nobody who could
DOMAIN = """
proofs {
   org.apache.activemq.artemis.spi.core.security.jaas.SCRAMPropertiesLoginModule required
       org.apache.activemq.jaas.properties.user="scram-users.properties"
       org.apache.activemq.jaas.properties.role="scram-roles.properties";
};
proved {
   org.apache.activemq.artemis.spi.core.security.jaas.SCRAMLoginModule required;
};
guests {
   org.apache.activemq.artemis.spi.core.security.jaas.PropertiesLoginModule sufficient
       org.apache.activemq.jaas.properties.user="artemis-users.properties"
       org.apache.activemq.jaas.properties.role="artemis-roles.properties";
   org.apache.activemq.artemis.spi.core.security.jaas.GuestLoginModule sufficient
       org.apache.activemq.jaas.guest.user="visitor"
       org.apache.activemq.jaas.guest.role="amq";
};
"""
LIMITS = """<resource-limit-settings><resource-limit-setting match="few"><max-sessions>2</max-sessions><max-queues>1</max-queues>
</resource-limit-setting></resource-limit-settings>"""


class Guarded(Broker):
    """The acceptors of MQTT and AMQP let in who proves his password, a third one also guests; `few` may have two sessions and one queue;
    everything is audited."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        with (etc / "login.config").open("a", encoding="utf-8") as config:
            config.write(DOMAIN)
        lines = subprocess.run([self.program, "mask", "--scram", "ann", "of-ann"], capture_output=True, text=True, check=True).stdout
        (etc / "scram-users.properties").write_text(lines + "joe = of-joe\n", encoding="utf-8")
        (etc / "scram-roles.properties").write_text("amq = ann,joe\n", encoding="utf-8")
        for name in ("users", "roles"):
            with (etc / f"artemis-{name}.properties").open("a", encoding="utf-8") as file:
                file.write("\nfew = few\n")
        log = etc / "log4j2.properties"
        written_ = log.read_text(encoding="utf-8")
        for logger in ("base", "resource", "message"):
            written_ = written_.replace(f"logger.audit_{logger}.level = OFF", f"logger.audit_{logger}.level = INFO")
        log.write_text(written_, encoding="utf-8")
        xml = etc / "broker.xml"
        doors = [("guests", GUESTS, "securityDomain=guests"),
                 ("proved", PROVED, "securityDomain=proved;saslMechanisms=SCRAM-SHA-512,PLAIN;saslLoginConfigScope=proofs"),
                 ("unprovable", UNPROVABLE, "saslMechanisms=SCRAM-SHA-512;saslLoginConfigScope=guests")]
        door = "".join(f'<acceptor name="{name}">tcp://127.0.0.1:{self.further_port(far)}?protocols=AMQP;{says}</acceptor>'
                       for name, far, says in doors)
        changed = xml.read_text(encoding="utf-8").replace("<acceptors>", f"{LIMITS}<acceptors>{door}", 1)
        changed = changed.replace("protocols=MQTT", "protocols=MQTT;securityDomain=proofs", 1)
        changed = acceptor_parameters("amqp", saslLoginConfigScope="proofs", saslMechanisms="SCRAM-SHA-512,SCRAM-SHA-256")(changed)
        xml.write_text(changed.replace('roles="amq"', 'roles="amq,few"'), encoding="utf-8")

    def audited(self, *words):
        """Whether one line of the audit log has all of them."""
        lines = (self.instance / "log" / "audit.log").read_text(encoding="utf-8").splitlines()
        return any(all(word in line for word in words) for line in lines)


class Prover(RawMqtt):
    """A client that authenticates by AUTH packets."""

    def ask(self, client, method, data):
        properties = written({METHOD: method, DATA: data})
        self.send(packet(CONNECT, text("MQTT") + b"\x05\x02" + struct.pack(">H", 60) + properties + text(client)))
        return self.packet()

    def go_on(self, method, data, reason=CONTINUE):
        self.send(packet(AUTH, bytes([reason]) + written({METHOD: method, DATA: data})))
        return self.packet()


def data_of(answer):
    """What an AUTH says: its reason, then its properties."""
    answer.read_properties(answer.body[1:])
    return answer.properties[DATA].decode()


def prove(port, method, user, password):
    """The reason of the CONNACK, when the broker's own proof was right if it let the client in."""
    client = scramp.ScramClient([method], user, password)
    with Prover(port) as prover:
        first = prover.ask(f"{user}-{method}", method, client.get_client_first())
        assert first.kind == AUTH and first.body[0] == CONTINUE, first
        client.set_server_first(data_of(first))
        last = prover.go_on(method, client.get_client_final())
        assert last.kind == CONNACK, last
        if last.reason == 0:
            client.set_server_final(last.properties[DATA].decode())
            assert prover.subscribe("proved/#") == 1
        return last.reason


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Guarded, anonymous=False)


def test_scram(broker):
    """SCRAM: who knows his password gets in, and the broker proves that it does, too."""
    port = broker.port("mqtt")
    for method in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        for user in ("ann", "joe"):
            assert prove(port, method, user, f"of-{user}") == 0, (method, user)
            assert prove(port, method, user, "guess") == NOT_AUTHORIZED
        assert prove(port, method, "nobody", "guess") == NOT_AUTHORIZED
    with Prover(port) as prover:
        assert prover.ask("c", "PLAIN", b"x").reason == BAD_METHOD
    try:
        Mqtt(port, "sender", user="ann", password="of-ann").close()
    except MqttRefused:
        pass
    else:
        raise AssertionError("somebody who sent his password was let in")


def test_amqp_scram(broker):
    """SCRAM over AMQP: whoever sends his password, or says nothing of himself, stays out."""
    assert not is_let_in(broker, user="ann", password="of-ann")
    assert not is_let_in(broker, user=None, password=None, allowed_mechs="ANONYMOUS")
    assert not is_let_in(broker, port=broker.further_port(PROVED), user=USER, password=PASSWORD)
    warned = [line for line in broker.log_text().splitlines() if "does not offer SCRAM" in line]
    assert len(warned) == 1 and "acceptor unprovable" in warned[0], warned


@pytest.mark.needs("mvn", "java")
def test_jms_scram(broker):
    """SCRAM over AMQP with Qpid's JMS client."""
    with Attempts() as attempt:
        assert attempt(f"amqp://127.0.0.1:{broker.further_port(PROVED)}", "echo", "proved.there", "ann", "of-ann") == "done"
        for method in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            url = f"amqp://127.0.0.1:{broker.port('amqp')}?amqp.saslMechanisms={method}"
            for user in ("ann", "joe"):
                assert attempt(url, "echo", f"proved.{user}", user, f"of-{user}") == "done"
            for user in ("ann", "nobody"):
                refusal = attempt(url, "echo", "proved.guess", user, "guess")
                assert refusal.startswith("refused"), refusal


def test_guests(broker):
    """AMQP with a password and without: a guest gets in only where guests do."""
    anonymous = {"user": None, "password": None, "allowed_mechs": "ANONYMOUS"}
    wrong = {"user": USER, "password": "guess"}
    shared, open_ = broker.port("core"), broker.further_port(GUESTS)
    assert is_let_in(broker, port=shared) and is_let_in(broker, port=open_)
    assert not is_let_in(broker, port=shared, **wrong) and not is_let_in(broker, port=shared, **anonymous)
    with RawAmqp(shared) as bare:
        bare.send(AMQP)
        assert bare.said() is None, "somebody who left SASL out was let in"
    # A wrong password makes a guest, as with Artemis.
    assert is_let_in(broker, port=open_, **wrong) and is_let_in(broker, port=open_, **anonymous)


def test_limited(broker):
    """A user has no more sessions and queues than he may; who comes in his own place is let in."""
    port, few = broker.port("stomp"), {"login": "few", "passcode": "few"}
    with Client(port, **few) as one, Client(port, **few):
        try:
            Client(port, **few).close()
        except Exception as refusal:  # noqa: BLE001 - stomp.py has several for a CONNECT that fails
            assert broker.audited("AMQ601715", "few") and refusal is not None
        else:
            raise AssertionError("a third session was opened")
        one.subscribe("few.first", routing="ANYCAST", ack="auto")
        try:
            one.subscribe("few.second", identity="2", routing="ANYCAST", ack="auto")
        except Refused as refusal:
            assert "AMQ229111" in str(refusal), refusal
        else:
            raise AssertionError("a second queue was made")
    everybody = broker.port("core")
    with Mqtt(everybody, "same", user="few", password="few", clean=False), Mqtt(everybody, "other", user="few", password="few"):
        try:
            Mqtt(everybody, "third", user="few", password="few").close()
        except MqttRefused as refusal:
            assert refusal.reason == QUOTA, refusal
        else:
            raise AssertionError("a third session was opened")
        Mqtt(everybody, "same", user="few", password="few").close()


def test_audited(broker):
    """The audit log says who has done what."""
    with Client(broker.port("stomp"), login=USER, passcode=PASSWORD) as client:
        client.subscribe("looked.at", routing="ANYCAST", ack="client-individual")
        client.send("looked.at", "x", routing="ANYCAST")
        client.settle(client.message())
    expected = [
        ("AMQ601767", "STOMP connection"), ("AMQ601715", f"User {USER}(amq)@127.0.0.1:"), ("AMQ601265", "looked.at"),
        ("AMQ601500", "sent a message", "looked.at"), ("AMQ601501", "from looked.at"), ("AMQ601502", "acknowledged"),
        ("AMQ601768", "STOMP connection", f"for user {USER}(amq)@127.0.0.1:"),
    ]
    for words in expected:
        wait_until(lambda words=words: broker.audited("[AUDIT]", *words), 5, f"the audit log has {words}", pause=0.05)
    assert "AMQ6015" not in broker.log_text(), "the broker's log has it as well"


def test_basic_security_manager(start_broker):
    """The users of the basic security manager outlive a restart, and `artemis user` changes them."""
    broker = start_broker(create_flags=["--security-manager", "basic"], anonymous=False)

    def user(*words):
        subprocess.run([broker.instance / "bin" / "artemis", "user", *words], check=True, capture_output=True, timeout=30)

    Client(broker.port("stomp"), login=USER, passcode=PASSWORD).close()
    user("add", "--user-command-user", "new", "--user-command-password", "of-new", "--role", "amq", "--silent")
    for _ in range(2):
        with Client(broker.port("stomp"), login="new", passcode="of-new") as client:
            client.send("a", "x", routing="ANYCAST")
        try:
            Mqtt(broker.port("mqtt"), "c", user="new", password="guess").close()
        except MqttRefused:
            pass
        else:
            raise AssertionError("a wrong password was let in")
        broker.stop()
        broker.start()
