# SPDX-License-Identifier: Apache-2.0
"""The clients of one run of a broker: JMS for Core, AMQP and OpenWire, plain sockets for STOMP and MQTT, and management."""

import json
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from jpype import JException

from differential.jvm import java_class
from migration.instance import LARGE_BYTES, Instance
from support.broker import PASSWORD, USER
from support.raw_mqtt import RawMqtt
from support.raw_stomp import RawStomp

WAIT_SECONDS = 60
WAIT_MS = WAIT_SECONDS * 1000
TRANSACTED, AUTO, CLIENT = 0, 1, 2
CORE_URL = f"tcp://{{}}?useTopologyForLoadBalancing=false&minLargeMessageSize={LARGE_BYTES}&blockOnAcknowledge=true&callTimeout={WAIT_MS}"
FACTORIES = {
    "core": ("org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory", CORE_URL),
    "amqp": ("org.apache.qpid.jms.JmsConnectionFactory", "amqp://{}?jms.closeTimeout=2000"),
    "openwire": ("org.apache.activemq.ActiveMQConnectionFactory", "tcp://{}?jms.watchTopicAdvisories=false&jms.closeTimeout=2000"),
}
JMS_PROTOCOLS = tuple(FACTORIES)
PROTOCOLS = (*JMS_PROTOCOLS, "stomp", "mqtt")


class Refused(Exception):
    """A management request failed."""


class Clients:
    """Opens connections, and closes them all in the end, also when the broker is dead by then."""

    def __init__(self, jars: Path, broker: Instance) -> None:
        self.jars, self.broker = jars, broker
        # Artemis 2.19 has no MQTT 5, stores no MQTT sessions, and lacks some management operations.
        self.is_oldest = broker.version.startswith("2.19.")
        self.closers: list[Callable[[], object]] = []
        # Recorded message ids must not name this machine.
        self.java("java.lang.System").setProperty("activemq.idgenerator.hostname", "localhost")
        self.connections = {protocol: self.connect(protocol) for protocol in JMS_PROTOCOLS}
        self.operator = self.session("core")
        self.replies = self.operator.createTemporaryQueue()
        self.reply_consumer = self.operator.createConsumer(self.replies)
        self.requests = self.operator.createProducer(self.operator.createQueue("activemq.management"))
        self.requests.setDeliveryMode(1)

    def java(self, name: str) -> Any:
        return java_class(self.jars, name)

    def factory(self, protocol: str, parameters: str = "") -> Any:
        name, url = FACTORIES[protocol]
        return self.java(name)(url.format(f"{self.broker.host}:{self.broker.port('core')}") + parameters)

    def connect(self, protocol: str, client_id: str | None = None, parameters: str = "") -> Any:
        connection = self.factory(protocol, parameters).createConnection(USER, PASSWORD)
        self.closers.append(connection.close)
        if client_id:
            connection.setClientID(client_id)
        connection.start()
        return connection

    def session(self, protocol: str, mode: int = AUTO) -> Any:
        return self.connections[protocol].createSession(mode == TRANSACTED, mode)

    def xa_session(self, parameters: str = "") -> Any:
        connection = self.factory("core", parameters).createXAConnection(USER, PASSWORD)
        self.closers.append(connection.close)
        connection.start()
        return connection.createXASession()

    def stomp(self, client_id: str | None = None) -> RawStomp:
        client = RawStomp(self.broker.port("stomp"), WAIT_SECONDS)
        self.closers.append(client.close)
        client.connect("1.2", "heart-beat:600000,0", *[f"client-id:{client_id}"] * bool(client_id))
        return client

    def mqtt(self, version: int) -> RawMqtt:
        client = RawMqtt(self.broker.port("mqtt"), version, WAIT_SECONDS)
        self.closers.append(client.close)
        return client

    def call(self, resource: str, operation: str, *arguments: object) -> Any:
        return self.request(resource, "_AMQ_OperationName", operation, json.dumps(arguments))

    def attribute(self, resource: str, name: str) -> Any:
        return self.request(resource, "_AMQ_Attribute", name, None)

    def request(self, resource: str, kind: str, name: str, body: str | None) -> Any:
        message = self.operator.createTextMessage(body)
        message.setStringProperty("_AMQ_ResourceName", resource)
        message.setStringProperty(kind, name)
        message.setJMSReplyTo(self.replies)
        self.requests.send(message)
        reply = receive(self.reply_consumer)
        helper = self.java("org.apache.activemq.artemis.api.jms.management.JMSManagementHelper")
        buffer = reply.getCoreMessage().getReadOnlyBodyBuffer()
        text = buffer.readNullableSimpleString()
        result = json.loads(str(text))[0] if text is not None else None
        if not helper.hasOperationSucceeded(reply):
            raise Refused(f"{resource} {name}: {result}")
        return result

    def close(self) -> None:
        for close in self.closers:
            with suppress(JException, OSError):
                close()


def receive(consumer: Any) -> Any:
    if (message := consumer.receive(WAIT_MS)) is None:
        raise AssertionError(f"no message within {WAIT_SECONDS} s")
    return message


def stomp_request(client: RawStomp, command: str, headers: dict[str, str], body: bytes = b"") -> None:
    """Sends a frame and waits for its receipt."""
    client.confirm(command, *(f"{name}:{value}" for name, value in headers.items()), body=body)
