# SPDX-License-Identifier: Apache-2.0
"""Publishing and subscribing with the real client of each protocol, behind one interface. Topics have dots between their words."""

import queue
import typing
import uuid
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar, Literal

from jpype import JArray, JByte

from differential.jvm import java_class
from support import paho
from support.broker import PASSWORD, USER, Broker
from support.stomp_py import Client, text

SECONDS = 20
AUTO = 1

# Except over STOMP, a durable subscription is offline until the first receive.
Kind = Literal["plain", "wildcard", "durable", "shared"]
# Takes the seconds to wait, and raises `queue.Empty` after them.
Receive = Callable[[float], str]


class Protocol(typing.Protocol):
    def publish(self, topic: str, body: str) -> None:
        """Returns when the broker has confirmed the message."""

    def subscribe(self, topic: str, kind: Kind) -> Receive:
        """A wildcard subscription is to everything below the topic."""

    def close(self) -> None: ...


class Jms:
    FACTORIES: ClassVar = {
        "core": ("org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory", "tcp://{}?useTopologyForLoadBalancing=false"),
        "amqp": ("org.apache.qpid.jms.JmsConnectionFactory", "amqp://{}"),
        "openwire": ("org.apache.activemq.ActiveMQConnectionFactory", "tcp://{}"),
    }

    def __init__(self, jars: Path, protocol: str, node: Broker) -> None:
        factory, url = self.FACTORIES[protocol]
        self.protocol = protocol
        self.connection = java_class(jars, factory)(url.format(f"{node.host}:{node.port('core')}")).createConnection(USER, PASSWORD)
        self.connection.setClientID(protocol)
        self.connection.start()
        self.session = self.connection.createSession(False, AUTO)
        self.producer = self.session.createProducer(None)

    def publish(self, topic: str, body: str) -> None:
        self.producer.send(self.session.createTopic(topic), self.session.createTextMessage(body))

    def subscribe(self, topic: str, kind: Kind) -> Receive:
        session, is_openwire = self.session, self.protocol == "openwire"
        destination = session.createTopic(f"{topic}.{'>' if is_openwire else '#'}" if kind == "wildcard" else topic)
        consumers = []
        if kind == "durable":
            session.createDurableSubscriber(destination, topic).close()
        elif kind != "shared":
            consumers.append(session.createConsumer(destination))
        elif is_openwire:
            # Its JMS 1.1 has no shared subscriptions.
            consumers.append(session.createConsumer(session.createTopic(f"{topic}::{topic}.shared")))
        else:
            consumers.append(session.createSharedConsumer(destination, topic))

        def receive(seconds: float) -> str:
            if not consumers:
                consumers.append(session.createDurableSubscriber(destination, topic))
            message = self.next(consumers[0], seconds)
            if hasattr(message, "getText"):
                return str(message.getText())
            body = JArray(JByte)(int(message.getBodyLength()))
            message.readBytes(body)
            return bytes(body).decode()

        return receive

    @staticmethod
    def next(consumer: Any, seconds: float = SECONDS) -> Any:
        if (message := consumer.receive(int(seconds * 1000))) is None:
            raise queue.Empty
        return message

    def close(self) -> None:
        self.connection.close()


class Stomp:
    def __init__(self, node: Broker) -> None:
        headers: dict[str, Any] = {"client-id": "stomp"}
        self.client = Client(node.port("stomp"), **headers)
        self.arrived: dict[str, list[str]] = defaultdict(list)

    def publish(self, topic: str, body: str) -> None:
        self.client.send(topic, body, routing="MULTICAST", persistent="true")

    def subscribe(self, topic: str, kind: Kind) -> Receive:
        destination = {"wildcard": f"{topic}.#", "shared": f"{topic}::{topic}.shared"}.get(kind, topic)
        headers = {"durable-subscription-name": topic} if kind == "durable" else {}
        self.client.subscribe(destination, topic, "auto", "MULTICAST", **headers)

        def receive(seconds: float) -> str:
            while not self.arrived[topic]:
                frame = self.client.message(seconds)
                self.arrived[frame.headers["subscription"]].append(text(frame))
            return self.arrived[topic].pop(0)

        return receive

    def close(self) -> None:
        self.client.close()


class Mqtt:
    def __init__(self, node: Broker) -> None:
        self.node, self.clients = node, list[paho.Mqtt]()
        self.publisher = self.connect(uuid.uuid4().hex, is_durable=False)

    def connect(self, name: str, is_durable: bool) -> paho.Mqtt:
        self.clients.append(paho.Mqtt(self.node.port("mqtt"), name, "3.1.1" if is_durable else "5", clean=not is_durable))
        return self.clients[-1]

    def publish(self, topic: str, body: str) -> None:
        self.publisher.publish(topic.replace(".", "/"), body)

    def subscribe(self, topic: str, kind: Kind) -> Receive:
        topic, name, is_offline = topic.replace(".", "/"), uuid.uuid4().hex, kind == "durable"
        client = self.connect(name, is_offline)
        client.subscribe({"wildcard": f"{topic}/+/#", "shared": f"$share/all/{topic}"}.get(kind, topic))
        if is_offline:
            client.close()

        def receive(seconds: float) -> str:
            nonlocal client, is_offline
            if is_offline:
                client, is_offline = self.connect(name, is_durable=True), False
            return client.message(seconds).payload.decode()

        return receive

    def close(self) -> None:
        for client in self.clients:
            client.close()
