#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Real clients of all five protocols on two nodes of a cluster: subscriptions, replies, transactions and timed messages.

It is a program of its own because the JMS clients run in a JVM inside this process.
"""

import argparse
import itertools
import queue
import sys
import time
import traceback
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

from clustering.protocols import AUTO, SECONDS, Jms, Kind, Mqtt, Protocol, Receive, Stomp
from support.broker import Broker, address_setting, free_offset, limit_time, wait_until

DELAY_MS, LIFE_MS = 200, 600_000
SMALL, BLOCKED = "small", "AMQ222183"


class Scene:
    """Clients of each protocol on two nodes: `near`, where the producers are, and `far`."""

    def __init__(self, stack: ExitStack, jars: Path, nodes: list[Broker]) -> None:
        def clients(node: Broker) -> dict[str, Protocol]:
            made: dict[str, Protocol] = {name: Jms(jars, name, node) for name in Jms.FACTORIES}
            made |= {"stomp": Stomp(node), "mqtt": Mqtt(node)}
            return {name: stack.enter_context(closing(client)) for name, client in made.items()}

        self.near, self.far = map(clients, nodes)
        self.far_node = nodes[1]

    def jms(self, near: str, far: str) -> tuple[Jms, Jms]:
        first, second = self.near[near], self.far[far]
        assert isinstance(first, Jms)
        assert isinstance(second, Jms)
        return first, second

    def publish_by_all(self, topic: str) -> list[str]:
        """One message of each protocol, and a last one."""
        await_bindings(self.near, self.far)
        for name, client in self.near.items():
            client.publish(topic, name)
        # MQTT's messages have the lowest priority, so any other could overtake them.
        self.near["mqtt"].publish(topic, "last")
        return [*self.near, "last"]


def await_bindings(sender: dict[str, Protocol], receiver: dict[str, Protocol]) -> None:
    """Waits until the sender's node knows all queues and consumers of the receiver's, which it learns in order."""
    topic = new_name()
    receive = receiver["stomp"].subscribe(topic, "plain")

    def arrives() -> bool:
        sender["stomp"].publish(topic, "probe")
        try:
            return bool(receive(0.01))
        except queue.Empty:
            return False

    wait_until(arrives, SECONDS, "the other node knows a new subscription")


def new_name() -> str:
    return f"t{uuid.uuid4().hex}"


def expect(got: object, expected: object) -> None:
    if got != expected:
        raise AssertionError(f"expected {expected!r}, got {got!r}")


def take(receive: Receive, count: int) -> list[str]:
    return [receive(SECONDS) for _ in range(count)]


def subscription(scene: Scene, protocol: str, kind: Kind) -> None:
    topic = new_name()
    receive = scene.far[protocol].subscribe(topic, kind)
    sent = scene.publish_by_all(f"{topic}.room.1" if kind == "wildcard" else topic)
    expect(take(receive, len(sent)), sent)


def shared_subscription(scene: Scene, protocol: str) -> None:
    """Its consumers on the two nodes take turns."""
    topic = new_name()
    receivers = [clients[protocol].subscribe(topic, "shared") for clients in (scene.near, scene.far)]
    sent = scene.publish_by_all(topic)
    expect(sorted(take(receive, len(sent) // 2) for receive in receivers), sorted([sent[0::2], sent[1::2]]))


def selector(scene: Scene, producer: str, consumer: str) -> None:
    """The near node evaluates the selector, on headers in the producer's encoding."""
    near, far = scene.jms(producer, consumer)
    topic = new_name()
    subscriber = far.session.createConsumer(far.session.createTopic(topic), "JMSPriority = 6 AND colour = 'red'")
    await_bindings(scene.near, scene.far)
    for colour, priority in ("red", 7), ("blue", 6), ("red", 6):
        message = near.session.createTextMessage(f"{colour} {priority}")
        message.setStringProperty("colour", colour)
        near.producer.send(near.session.createTopic(topic), message, 2, priority, 0)
    expect(far.next(subscriber).getText(), "red 6")


def reply(scene: Scene, replier: str, requester: str, kind: str) -> None:
    near, far = scene.jms(replier, requester)
    name = new_name()
    requests = near.session.createConsumer(near.session.createQueue(name))
    temporary = getattr(far.session, f"createTemporary{kind}")()
    replies = far.session.createConsumer(temporary)
    await_bindings(scene.near, scene.far)
    await_bindings(scene.far, scene.near)
    request = far.session.createTextMessage("request")
    request.setJMSReplyTo(temporary)
    far.producer.send(far.session.createQueue(name), request)
    answers = near.session.createProducer(near.next(requests).getJMSReplyTo())
    for body in "first", "second":
        answers.send(near.session.createTextMessage(body))
        expect(far.next(replies).getText(), body)


def transaction(scene: Scene, protocol: str) -> None:
    near, far = scene.jms(protocol, protocol)
    name = new_name()
    consumer = far.session.createConsumer(far.session.createQueue(name))
    await_bindings(scene.near, scene.far)
    with closing(near.connection.createSession(True, AUTO)) as session:
        producer = session.createProducer(session.createQueue(name))
        producer.send(session.createTextMessage("undone"))
        session.rollback()
        for body in "first", "x" * 300_000:
            producer.send(session.createTextMessage(body))
        session.commit()
    expect([len(far.next(consumer).getText()) for _ in range(2)], [5, 300_000])


def timed(scene: Scene, protocol: str) -> None:
    """The delay holds, and the hop does not renew the time to live."""
    near, far = scene.jms(protocol, protocol)
    name = new_name()
    consumer = far.session.createConsumer(far.session.createQueue(name))
    await_bindings(scene.near, scene.far)
    producer, message = near.session.createProducer(near.session.createQueue(name)), near.session.createTextMessage("delayed")
    producer.setTimeToLive(LIFE_MS)
    if protocol == "openwire":
        message.setLongProperty("AMQ_SCHEDULED_DELAY", DELAY_MS)
    else:
        producer.setDeliveryDelay(DELAY_MS)
    began = time.monotonic()
    producer.send(message)
    got = far.next(consumer)
    expect(time.monotonic() - began > 0.9 * DELAY_MS / 1000, True)
    expect((got.getJMSExpiration(), got.getJMSMessageID()), (message.getJMSExpiration(), message.getJMSMessageID()))


def dollar_topic(scene: Scene) -> None:
    """[MQTT-4.7.2-1]"""
    topic = new_name()
    receive = scene.far["mqtt"].subscribe(f"+.{topic}", "plain")
    await_bindings(scene.near, scene.far)
    for first in "$local", "public":
        scene.near["mqtt"].publish(f"{first}.{topic}", first)
    expect(receive(SECONDS), "public")


def full_address(scene: Scene) -> None:
    """Several windows of the bridge wait for a blocked address on the far node, and the near one goes on serving."""
    receive, local = scene.far["core"].subscribe(SMALL, "durable"), new_name()
    receive_local = scene.near["stomp"].subscribe(local, "plain")
    await_bindings(scene.near, scene.far)
    sent = [f"{number:50000}" for number in range(80)]
    for body in sent:
        scene.near["stomp"].publish(SMALL, body)
    wait_until(lambda: BLOCKED in scene.far_node.log_text(), SECONDS, "the far node blocks the address")
    scene.near["stomp"].publish(local, "served")
    expect(receive_local(SECONDS), "served")
    expect([int(body) for body in take(receive, len(sent))], list(range(len(sent))))


def checks(scene: Scene) -> Iterator[tuple[str, Callable[[], None]]]:
    kinds: list[Kind] = ["plain", "wildcard", "durable"]
    for protocol in scene.far:
        for kind in kinds:
            yield f"{kind} subscription, {protocol}", partial(subscription, scene, protocol, kind)
        yield f"shared subscription, {protocol}", partial(shared_subscription, scene, protocol)
    for near, far in itertools.product(Jms.FACTORIES, repeat=2):
        yield f"selector, {near} to {far}", partial(selector, scene, near, far)
        for destination in "Queue", "Topic":
            yield f"reply to a Temporary{destination}, {near} to {far}", partial(reply, scene, near, far, destination)
    for protocol in Jms.FACTORIES:
        yield f"transaction, {protocol}", partial(transaction, scene, protocol)
        yield f"delay and time to live, {protocol}", partial(timed, scene, protocol)
    yield "a leading wildcard does not match a topic with $", partial(dollar_topic, scene)
    yield "a full address on the far node", partial(full_address, scene)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--artemis", required=True, type=Path, metavar="PATH", help="bin/artemis of a distribution, for its clients")
    options = parser.parse_args()
    limit_time(300)
    offsets, nodes, failures = [free_offset(), free_offset()], [], 0
    with ExitStack() as stack:
        for offset, other in zip(offsets, reversed(offsets), strict=True):
            flags = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret", "--no-web"]
            flags += ["--static-cluster", f"tcp://127.0.0.1:{61616 + other}"]
            blocks = address_setting(SMALL, address_full_policy="BLOCK", max_size_bytes=200_000, page_size_bytes=100_000)
            nodes.append(stack.enter_context(Broker(options.hind, flags, offset=offset, configure=blocks)))
        for title, check in checks(Scene(stack, options.artemis.resolve().parents[1] / "lib", nodes)):
            try:
                check()
            except Exception:  # noqa: BLE001 - each client has exceptions of its own
                failures += 1
                print(f"FAILED: {title}\n{traceback.format_exc(limit=-2)}", flush=True)
        if failures:
            for node in nodes:
                node.print_log(15)
    return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())
