# SPDX-License-Identifier: Apache-2.0
"""A SCRAM login lasts for as long as its user has the password that the client has proved."""

import struct
import subprocess

import jpype
import pytest
import scramp

from differential.jvm import java_class
from support.broker import core_settings, wait_until
from support.oidc import WithLogins, properties_module
from support.raw_mqtt import AUTH, CONNECT, PUBACK, RawMqtt, packet, text, written

pytestmark = pytest.mark.hind_only

METHOD, DATA, CONTINUE, REAUTHENTICATE, NOT_AUTHORIZED = 0x15, 0x16, 0x18, 0x19, 0x87
SCRAM = "SCRAM-SHA-256"
MODULE = """org.apache.activemq.artemis.spi.core.security.jaas.SCRAMPropertiesLoginModule required reload=true
    org.apache.activemq.jaas.properties.user="users" org.apache.activemq.jaas.properties.role="roles";"""


@pytest.fixture
def broker(start_broker):
    return start_broker(WithLogins, logins=properties_module(), domains={"scram": MODULE}, configure=core_settings(security_invalidation_interval=1000),
                        parameters={"scram": ";saslMechanisms=SCRAM-SHA-512;saslLoginConfigScope=scram"},
                        files={"users": b"ann = old\njoe = same\n", "roles": b"amq = ann,joe\n"})


def write(broker, name, content):
    (new := broker.instance / "etc" / "new").write_text(content)
    new.replace(new.with_name(name))


class Device(RawMqtt):
    def __init__(self, broker, user, password):
        super().__init__(broker.door("scram"))
        self.begin(user, password, lambda it: packet(CONNECT, text("MQTT") + b"\x05\x02" + struct.pack(">H", 60) + it + text("")))
        assert self.prove().reason == 0

    def begin(self, user, password, wrap=lambda it: packet(AUTH, bytes([REAUTHENTICATE]) + it)):
        self.scram = scramp.ScramClient([SCRAM], user, password)
        self.send(wrap(written({METHOD: SCRAM, DATA: self.scram.get_client_first()})))
        challenge = self.expect(AUTH)
        challenge.read_properties(challenge.body[1:])
        self.scram.set_server_first(challenge.properties[DATA].decode())

    def prove(self):
        self.send(packet(AUTH, bytes([CONTINUE]) + written({METHOD: SCRAM, DATA: self.scram.get_client_final()})))
        return self.packet()

    def reauthenticate(self, user, password):
        self.begin(user, password)
        assert self.prove().kind == AUTH

    def sends(self):
        self.publish("out", "x")
        return self.expect(PUBACK).reason != NOT_AUTHORIZED

    def await_refusal(self):
        wait_until(lambda: not self.sends(), 30, "the refusal", pause=0.1)


def test_an_mqtt_client_has_no_rights_until_it_proves_the_new_password(broker):
    with Device(broker, "ann", "old") as ann, Device(broker, "ann", "old") as stalled, Device(broker, "joe", "same") as joe:
        ann.reauthenticate("ann", "old")
        assert ann.sends()
        stalled.begin("ann", "old")
        write(broker, "users", "ann = newer\njoe = same\n")
        with Device(broker, "ann", "newer") as fresh:
            ann.await_refusal()
            assert joe.sends() and fresh.sends()
        assert stalled.prove().reason == NOT_AUTHORIZED
        ann.reauthenticate("joe", "same")
        assert not ann.sends()
        ann.reauthenticate("ann", "newer")
        assert ann.sends()
        write(broker, "roles", "amq = ann\n")
        joe.await_refusal()
        joe.reauthenticate("joe", "same")
        assert ann.sends() and not joe.sends()
        write(broker, "users", "ann = newest\n")
        ann.await_refusal()


@pytest.mark.needs("java")
def test_an_amqp_client_loses_its_rights_when_its_stored_keys_change(broker, artemis):
    def set_password(password):
        write(broker, "users", subprocess.run([broker.program, "mask", "--scram", "ann", password], capture_output=True, text=True, check=True).stdout)

    def sends(context):
        try:
            context.createProducer().send(context.createQueue("out"), "x")
        except jpype.JClass("javax.jms.JMSSecurityRuntimeException"):
            return False
        return True

    factory = java_class(artemis.parents[1] / "lib", "org.apache.qpid.jms.JmsConnectionFactory")(f"amqp://127.0.0.1:{broker.door('scram')}")
    set_password("first")
    with factory.createContext("ann", "first") as first:
        assert sends(first)
        set_password("second")
        with factory.createContext("ann", "second") as second:
            wait_until(lambda: not sends(first), 30, "the refusal", pause=0.1)
            assert sends(second)
