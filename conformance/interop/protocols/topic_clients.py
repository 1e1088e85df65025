# SPDX-License-Identifier: Apache-2.0
"""A client of each of the five protocols behind one interface: it sends to and receives from topics, with text properties."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from bodies.jms import body_of
from differential.jvm import java_class
from migration.clients import FACTORIES, receive
from support.broker import Broker
from support.paho import Mqtt, user_properties
from support.stomp_py import Client as Stomp

Properties = list[tuple[str, str]]


class JmsClient:
    """A JMS client of Core, AMQP or OpenWire."""

    def __init__(self, jars: Path, broker: Broker, protocol: str, client_id: str, user: str) -> None:
        name, url = FACTORIES[protocol]
        self.connection = java_class(jars, name)(url.format(f"{broker.host}:{broker.port('core')}")).createConnection(user, user)
        self.connection.setClientID(client_id)
        self.connection.start()
        self.session = self.connection.createSession(False, 1)
        self.consumer: Any = None

    def close(self) -> None:
        self.connection.close()

    def message(self, body: str, properties: Mapping[str, str]) -> Any:
        message = self.session.createTextMessage(body)
        for name, value in properties.items():
            message.setStringProperty(name, value)
        return message

    def send(self, topic: str, body: str, properties: Mapping[str, str]) -> None:
        self.session.createProducer(self.session.createTopic(topic)).send(self.message(body, properties))

    def subscribe(self, topic: str, selector: str | None = None) -> None:
        self.consumer = self.session.createConsumer(self.session.createTopic(topic), *filter(None, [selector]))

    def receive(self) -> Properties:
        message = receive(self.consumer)
        return [(name, str(message.getObjectProperty(name))) for name in map(str, message.getPropertyNames())]

    def text(self) -> str:
        kind, value = body_of(receive(self.consumer))
        return str(value if kind == "text" else value.decode())


class StompClient:
    def __init__(self, broker: Broker, client_id: str, user: str) -> None:
        headers: dict[str, Any] = {"login": user, "passcode": user, "client-id": client_id}
        self.client = Stomp(broker.port("stomp"), **headers)
        self.close = self.client.close

    def send(self, topic: str, body: str, properties: Mapping[str, Any]) -> None:
        self.client.send(topic, body, routing="MULTICAST", persistent="true", **properties)

    def subscribe(self, topic: str, selector: str | None = None) -> None:
        headers: dict[str, Any] = {"selector": selector} if selector else {}
        self.client.subscribe(topic, ack="auto", routing="MULTICAST", **headers)

    def receive(self) -> Properties:
        return list(self.client.message().headers.items())

    def text(self) -> str:
        return self.client.bodies(1)[0]


class MqttClient:
    def __init__(self, broker: Broker, client_id: str, user: str) -> None:
        self.client = Mqtt(broker.port("mqtt"), client_id, user=user, password=user)
        self.close = self.client.close

    def send(self, topic: str, body: str, properties: Mapping[str, str]) -> None:
        values: dict[str, Any] = {"UserProperty": list(properties.items())} if properties else {}
        assert self.client.publish(topic.replace(".", "/"), body, **values) < 0x80

    def subscribe(self, topic: str, _selector: str | None = None) -> None:
        self.client.subscribe(topic.replace(".", "/"))

    def receive(self) -> Properties:
        return user_properties(self.client.message())

    def text(self) -> str:
        return self.client.payloads(1)[0]


@contextmanager
def topic_clients(artemis: Path) -> Iterator[Callable[..., JmsClient | StompClient | MqttClient]]:
    """A function that connects a client of a protocol, which is closed at the end. The password is the user's name."""
    with ExitStack() as stack:

        def connect(broker: Broker, protocol: str, client_id: str, user: str = "a") -> JmsClient | StompClient | MqttClient:
            client: JmsClient | StompClient | MqttClient
            if protocol in FACTORIES:
                client = JmsClient(artemis.parents[1] / "lib", broker, protocol, client_id, user)
            else:
                client = StompClient(broker, client_id, user) if protocol == "stomp" else MqttClient(broker, client_id, user)
            stack.callback(client.close)
            return client

        yield connect
