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
from paho.mqtt.client import Client as MqttClient
from paho.mqtt.client import MQTTMessage, MQTTv5
from paho.mqtt.enums import CallbackAPIVersion

from differential.jvm import java_class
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
        self.node, self.clients = node, list[MqttClient]()
        self.publisher = self.connect(None, queue.Queue(), is_durable=False)

    def connect(self, topic_filter: str | None, arrived: queue.Queue[MQTTMessage], is_durable: bool) -> MqttClient:
        replies = queue.Queue[None]()
        if is_durable:
            client = MqttClient(CallbackAPIVersion.VERSION2, uuid.uuid4().hex, clean_session=False)
        else:
            client = MqttClient(CallbackAPIVersion.VERSION2, uuid.uuid4().hex, protocol=MQTTv5)
        client.on_connect = client.on_subscribe = lambda *_: replies.put(None)
        client.on_message = lambda _client, _user, message: arrived.put(message)
        client.username_pw_set(USER, PASSWORD)
        client.connect(self.node.host, self.node.port("mqtt"))
        client.loop_start()
        self.clients.append(client)
        replies.get(timeout=SECONDS)
        if topic_filter:
            client.subscribe(topic_filter, qos=1)
            replies.get(timeout=SECONDS)
        return client

    def publish(self, topic: str, body: str) -> None:
        self.publisher.publish(topic.replace(".", "/"), body, qos=1).wait_for_publish(SECONDS)

    def subscribe(self, topic: str, kind: Kind) -> Receive:
        topic, arrived = topic.replace(".", "/"), queue.Queue[MQTTMessage]()
        is_offline = kind == "durable"
        client = self.connect({"wildcard": f"{topic}/+/#", "shared": f"$share/all/{topic}"}.get(kind, topic), arrived, is_offline)
        if is_offline:
            client.disconnect()
            client.loop_stop()

        def receive(seconds: float) -> str:
            nonlocal is_offline
            if is_offline:
                is_offline = False
                client.reconnect()
                client.loop_start()
            return arrived.get(timeout=seconds).payload.decode()

        return receive

    def close(self) -> None:
        for client in self.clients:
            client.disconnect()
            client.loop_stop()
