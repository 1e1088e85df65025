# SPDX-License-Identifier: Apache-2.0
"""The MQTT part of a workload and its drain: persistent sessions, retained messages and unfinished QoS exchanges."""

from collections.abc import Callable
from random import Random
from typing import Any

from differential.part import Answer
from migration.clients import Clients
from migration.describe import digest
from migration.messages import Draft, send_mqtt
from support.raw_mqtt import DISCONNECT, PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, SUBACK, SUBSCRIBE, RawMqtt, packet, text

# Which fields a `raw_mqtt.Packet` has depends on its kind.
Packet = Any

NEVER_EXPIRES = 0xFFFFFFFF
# Artemis 2.19 takes 0 for a time that is over.
KEEPALIVE_SECONDS = 3600
# Client id after the prefix: protocol level, and filters after the prefix with their QoS.
SESSIONS = {"old": (4, {"mqtt/+/a": 1, "mqtt/b/#": 2}), "new": (5, {"mqtt/#": 2}), "busy": (4, {"flight/one": 1, "flight/two": 2})}
TOPICS = ("mqtt.x.a", "mqtt.b", "mqtt.b.c", "mqtt.other")
UNRELEASED_ID = 77
# For each filter, the topic of the message that ends its drain.
LAST_TOPICS = {"mqtt/+/a": "mqtt/x/a", "mqtt/b/#": "mqtt/b/c", "mqtt/#": "mqtt/last",
               "flight/one": "flight/one", "flight/two": "flight/two"}
LAST = b"last"


def levels(clients: Clients) -> list[int]:
    return [4] if clients.is_oldest else [4, 5]


def resume(clients: Clients, prefix: str, name: str) -> tuple[RawMqtt, bool]:
    """Connects to a persistent session, and says whether the broker had it."""
    level = SESSIONS[name][0] if name in SESSIONS else 4
    client = clients.mqtt(min(level, max(levels(clients))))
    # Artemis's CONNACK waits for its journal and its deliveries do not, so it can violate [MQTT-3.2.0-1]. Hind must not.
    connack = client.connect(f"{prefix}-{name}", clean=False, keepalive=KEEPALIVE_SECONDS, p17=NEVER_EXPIRES,
                             may_be_overtaken=clients.broker.running == "artemis")
    return client, connack.present


class Sessions:
    def __init__(self, clients: Clients, random: Random, prefix: str, draft: Callable[[], Draft]) -> None:
        self.clients, self.random, self.prefix, self.draft = clients, random, prefix, draft
        self.publishers = [clients.mqtt(level) for level in levels(clients)]
        for client in self.publishers:
            client.connect(f"{prefix}-publisher-{client.version}", keepalive=KEEPALIVE_SECONDS)

    def publisher(self) -> RawMqtt:
        return self.random.choice(self.publishers)

    def subscribe(self) -> None:
        for name, (_, filters) in SESSIONS.items():
            client, _ = resume(self.clients, self.prefix, name)
            for topic_filter, qos in filters.items():
                client.subscribe(f"{self.prefix}/{topic_filter}", qos)
            client.send(packet(DISCONNECT))
            client.closed()

    def publish(self) -> None:
        for topic in self.random.choices(TOPICS, k=4):
            send_mqtt(self.random, self.publisher(), f"{self.prefix}.{topic}", self.draft())

    def retain(self) -> None:
        """Sets, replaces and deletes retained messages."""
        for topic in self.random.sample("abcd", 3):
            draft = self.draft() if self.random.random() < 0.8 else Draft("", 0)
            if self.clients.is_oldest:
                # It disconnects a client whose retained message exceeds the journal's buffer.
                draft.size = min(draft.size, 3000)
            send_mqtt(self.random, self.publisher(), f"{self.prefix}.retained.{topic}", draft, is_retained=True)

    def leave_in_flight(self) -> None:
        """Deliveries that are finished, unanswered and half answered; and a publication that is not released."""
        client, _ = resume(self.clients, self.prefix, "busy")
        for topic, answer in ("one", PUBACK), ("two", PUBREC), ("one", None), ("two", None):
            self.publishers[0].publish(f"{self.prefix}/flight/{topic}", f"{self.draft().key} in flight", qos=2)
            self.publishers[0].expect(PUBREC)
            self.publishers[0].answer(PUBREL, 1)
            self.publishers[0].expect(PUBCOMP)
            delivery = client.expect(PUBLISH)
            if answer:
                client.answer(answer, delivery.id)
            if answer == PUBREC:
                client.expect(PUBREL)
        sender, _ = resume(self.clients, self.prefix, "sender")
        sender.publish(f"{self.prefix}/mqtt/other", f"{self.prefix}-unreleased once", qos=2, identifier=UNRELEASED_ID)
        sender.expect(PUBREC)


def is_subscription(prefix: str, queue: str) -> bool:
    return queue.startswith(tuple(f"{prefix}-{name}." for name in SESSIONS))


def drain(clients: Clients, prefix: str) -> dict[str, Answer]:
    state: dict[str, Answer] = {}
    sender, _ = resume(clients, prefix, "sender")
    sender.publish(f"{prefix}/mqtt/other", f"{prefix}-unreleased once", qos=2, identifier=UNRELEASED_ID, dup=True)
    sender.expect(PUBREC)
    sender.answer(PUBREL, UNRELEASED_ID)
    sender.expect(PUBCOMP)

    def mark_end(topic: str, payload: bytes) -> None:
        sender.publish(f"{prefix}/{topic}", payload)
        sender.expect(PUBACK)

    for name, (_, filters) in SESSIONS.items():
        last = b"%s of %s" % (LAST, name.encode())
        # Before the client connects: later, Artemis 2.56 can deliver these ahead of waiting messages.
        for topic_filter in filters:
            mark_end(LAST_TOPICS[topic_filter], last)
        client, is_present = resume(clients, prefix, name)
        for topic_filter, qos in filters.items():
            if clients.is_oldest:
                client.send(packet(SUBSCRIBE, b"\0\1" + text(f"{prefix}/{topic_filter}") + bytes([qos]), 2))
        publications, releases = read(client, last, len(filters))
        state[f"mqtt session {name}"] = {"present": is_present, "releases": releases}
        for topic_filter in filters:
            # The subscriptions of one session have no order among them.
            start = f"{prefix}/{topic_filter.replace('+', 'x').removesuffix('/#')}"
            state |= described(f"{name} {topic_filter}", [it for it in publications if it.topic.startswith(start)])
    client = clients.mqtt(max(levels(clients)))
    client.connect(f"{prefix}-reader")
    client.send(packet(SUBSCRIBE, b"\0\1" + client.properties({}) + text(f"{prefix}/retained/#") + b"\2", 2))
    early = list(iter(lambda: next_packet(client, until=SUBACK), None))
    mark_end("retained/last", LAST)
    state |= described("retained", sorted(read(client, LAST, 1, early)[0], key=lambda it: it.topic))
    if clients.is_oldest:
        # It sets DUP on first deliveries too.
        return {cell: {name: value for name, value in fields.items() if name != "dup"} for cell, fields in state.items()}
    return state


def next_packet(client: RawMqtt, until: int | None = None) -> Packet:
    arrived = client.packet()
    if arrived is None:
        raise AssertionError("the broker closed an MQTT connection")
    return None if arrived.kind == until else arrived


def read(client: RawMqtt, last: bytes, count: int, early: list[Packet] | None = None) -> tuple[list[Packet], int]:
    """Answers what arrives until `count` messages with the payload `last`. Also counts the releases of earlier deliveries."""
    publications, received, releases = list[Any](), set[int](), 0
    while sum(it.payload == last for it in publications) < count:
        arrived = early.pop(0) if early else next_packet(client)
        if arrived and arrived.kind == PUBLISH:
            publications.append(arrived)
            client.answer(PUBACK if arrived.qos == 1 else PUBREC, arrived.id)
            received |= {arrived.id} if arrived.qos == 2 else set()
        elif arrived and arrived.kind == PUBREL:
            releases += arrived.id not in received
            received.discard(arrived.id)
            client.answer(PUBCOMP, arrived.id)
    return publications, releases


def described(place: str, publications: list[Packet]) -> dict[str, Answer]:
    keys = [it.payload.partition(b" ")[0].decode() for it in publications]
    state: dict[str, Answer] = {f"order mqtt {place}": {"keys": keys}}
    for key, it in zip(keys, publications, strict=True):
        properties = {f"property {identifier}": repr(value) for identifier, value in it.properties.items()}
        state[f"message mqtt {place} {key}"] = {"topic": it.topic, "qos": it.qos, "retain": it.retain, "dup": it.dup,
                                                "body": digest(it.payload), **properties}
    return state
