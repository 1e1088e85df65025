# SPDX-License-Identifier: Apache-2.0
"""Real clients of all five protocols on two nodes of a cluster: subscriptions, replies, transactions and timed messages."""

import queue
import time
import uuid
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from clustering.members import MEMBER
from clustering.protocols import AUTO, SECONDS, Jms, Mqtt, Protocol, Receive, Stomp
from support.broker import Broker, address_setting, free_offsets, wait_until

pytestmark = pytest.mark.hind_only

PROTOCOLS = [*Jms.FACTORIES, "stomp", "mqtt"]
DELAY_MS, LIFE_MS = 200, 600_000
SMALL, PAGING = "small", "AMQ222038"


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


@pytest.fixture(scope="module")
def scene(share_broker, artemis):
    blocks = address_setting(SMALL, address_full_policy="BLOCK", max_size_bytes=200_000, page_size_bytes=100_000)
    offsets, nodes = free_offsets(2), []
    for own, other in zip(offsets, reversed(offsets), strict=True):
        flags = [*MEMBER, "--no-web", "--static-cluster", f"tcp://127.0.0.1:{61616 + other}"]
        nodes.append(share_broker(create_flags=flags, offset=own, configure=blocks))
    with ExitStack() as stack:
        yield Scene(stack, artemis.parents[1] / "lib", nodes)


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


def take(receive: Receive, count: int) -> list[str]:
    return [receive(SECONDS) for _ in range(count)]


@pytest.mark.parametrize("kind", ["plain", "wildcard", "durable"])
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_subscription(scene, protocol, kind):
    topic = new_name()
    receive = scene.far[protocol].subscribe(topic, kind)
    sent = scene.publish_by_all(f"{topic}.room.1" if kind == "wildcard" else topic)
    assert take(receive, len(sent)) == sent


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_shared_subscription(scene, protocol):
    """Its consumers on the two nodes take turns."""
    topic = new_name()
    receivers = [clients[protocol].subscribe(topic, "shared") for clients in (scene.near, scene.far)]
    sent = scene.publish_by_all(topic)
    assert sorted(take(receive, len(sent) // 2) for receive in receivers) == sorted([sent[0::2], sent[1::2]])


@pytest.mark.parametrize("consumer", Jms.FACTORIES)
@pytest.mark.parametrize("producer", Jms.FACTORIES)
def test_selector(scene, producer, consumer):
    """The near node evaluates the selector, on headers in the producer's encoding."""
    near, far = scene.jms(producer, consumer)
    topic = new_name()
    subscriber = far.session.createConsumer(far.session.createTopic(topic), "JMSPriority = 6 AND colour = 'red'")
    await_bindings(scene.near, scene.far)
    for colour, priority in ("red", 7), ("blue", 6), ("red", 6):
        message = near.session.createTextMessage(f"{colour} {priority}")
        message.setStringProperty("colour", colour)
        near.producer.send(near.session.createTopic(topic), message, 2, priority, 0)
    assert far.next(subscriber).getText() == "red 6"


@pytest.mark.parametrize("kind", ["Queue", "Topic"])
@pytest.mark.parametrize("requester", Jms.FACTORIES)
@pytest.mark.parametrize("replier", Jms.FACTORIES)
def test_reply_to_a_temporary_destination(scene, replier, requester, kind):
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
        assert far.next(replies).getText() == body


@pytest.mark.parametrize("protocol", Jms.FACTORIES)
def test_transaction(scene, protocol):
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
    assert [len(far.next(consumer).getText()) for _ in range(2)] == [5, 300_000]


@pytest.mark.parametrize("protocol", Jms.FACTORIES)
def test_delay_and_time_to_live(scene, protocol):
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
    assert time.monotonic() - began > 0.9 * DELAY_MS / 1000
    assert (got.getJMSExpiration(), got.getJMSMessageID()) == (message.getJMSExpiration(), message.getJMSMessageID())


def test_a_leading_wildcard_does_not_match_a_topic_with_a_dollar(scene):
    """[MQTT-4.7.2-1]"""
    topic = new_name()
    receive = scene.far["mqtt"].subscribe(f"+.{topic}", "plain")
    await_bindings(scene.near, scene.far)
    for first in "$local", "public":
        scene.near["mqtt"].publish(f"{first}.{topic}", first)
    assert receive(SECONDS) == "public"


def test_a_full_address_on_the_far_node(scene):
    """The far node pages several windows of the bridge although its policy is BLOCK, and the near one goes on serving."""
    receive, local = scene.far["core"].subscribe(SMALL, "durable"), new_name()
    receive_local = scene.near["stomp"].subscribe(local, "plain")
    await_bindings(scene.near, scene.far)
    sent = [f"{number:50000}" for number in range(80)]
    for body in sent:
        scene.near["stomp"].publish(SMALL, body)
    wait_until(lambda: PAGING in scene.far_node.log_text(), SECONDS, "the far node pages the address")
    scene.near["stomp"].publish(local, "served")
    assert receive_local(SECONDS) == "served"
    assert [int(body) for body in take(receive, len(sent))] == list(range(len(sent)))
