# SPDX-License-Identifier: Apache-2.0
"""Hind in one cluster with a real Artemis or with --previous-hind (0.2.0 or later), with a Core bridge each way. Every test runs in both directions."""

import queue
import uuid
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest
from paho.mqtt.client import CallbackAPIVersion, MQTTv5
from paho.mqtt.client import Client as MqttClient
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from proton import Message
from proton.utils import BlockingConnection

from support.broker import PASSWORD, USER, Broker, address_setting, changes, free_offset, wait_until
from support.paho import Mqtt
from support.qpid_proton import Capability
from support.stomp_py import Client, text
from upgrade.journal import format_level

SECONDS = 30
LARGE = 300_000
BRIDGE = """<bridges><bridge name="to-other">
    <queue-name>out</queue-name><forwarding-address>in</forwarding-address><filter string="colour = 'red'"/>
    <retry-interval>200</retry-interval><user>a</user><password>a</password>
    <static-connectors><connector-ref>node0</connector-ref></static-connectors>
</bridge></bridges>"""
GROUPING = '<grouping-handler name="groups"><type>{}</type><address>grouped</address></grouping-handler><acceptors>'


@pytest.fixture(scope="module", params=["artemis", pytest.param("previous", marks=pytest.mark.given("--previous-hind"))])
def brokers(request, hind):
    peer = request.getfixturevalue("artemis") if request.param == "artemis" else request.config.getoption("--previous-hind")
    offsets = [free_offset(), free_offset()]
    common = changes(
        lambda xml: xml.replace("<acceptors>", f"{BRIDGE}<acceptors>", 1),
        address_setting("moved.#", redistribution_delay=0),
        lambda xml: xml.replace("<connector-ref>artemis", "<address>!in,!out</address><connector-ref>artemis"),
    )
    with ExitStack() as stack:
        started = []
        for program, handler, offset, other in zip([peer, hind], ["LOCAL", "REMOTE"], offsets, reversed(offsets), strict=True):
            configure = changes(common, lambda xml, handler=handler: xml.replace("<acceptors>", GROUPING.format(handler), 1))
            flags = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret", "--no-web", "--no-autotune"]
            flags += ["--static-cluster", f"tcp://127.0.0.1:{61616 + other}", "--queues", "in,out,grouped", "--nio"]
            started.append(stack.enter_context(Broker(program, flags, start_seconds=180, offset=offset, configure=configure)))
            stack.callback(started[-1].print_log)
        wait_until(lambda: all(it.log_text().count("AMQ221027") >= 2 for it in started), 120, "all four bridges are connected", pause=0.1)
        yield started


@pytest.fixture(params=["peer to hind", "hind to peer"])
def ends(request, brokers):
    """The producer's broker and the consumer's."""
    return brokers if request.param.startswith("peer") else brokers[::-1]


@pytest.fixture
def name():
    """A queue whose messages are redistributed, so that they arrive whether or not its consumer was known when they were sent."""
    return f"moved.{uuid.uuid4().hex}"


def stomp(broker):
    return Client(broker.port("stomp"))


def amqp(broker):
    return closing(BlockingConnection(f"amqp://127.0.0.1:{broker.port('amqp')}", user=USER, password=PASSWORD, allowed_mechs="PLAIN"))


def first_to_arrive(send, receive):
    """Repeats `send` until `receive` has something: a topic keeps nothing for a subscription that its node has not heard of yet."""

    def attempt():
        send()
        try:
            return receive(0.2)
        except queue.Empty:
            return None

    return wait_until(attempt, SECONDS, "a message crosses the cluster")


def await_notifications(source, target):
    """Waits until `target` knows a new subscription on `source`, and so has handled all earlier notifications of `source`."""
    topic = f"news.{uuid.uuid4().hex}"
    with stomp(source) as subscriber, stomp(target) as publisher:
        subscriber.subscribe(topic, ack="auto", routing="MULTICAST")
        first_to_arrive(lambda: publisher.send(topic, "probe", routing="MULTICAST"), subscriber.message)


def test_a_queue_delivers_everything_once_and_in_order(ends, name):
    with stomp(ends[0]) as producer, stomp(ends[1]) as consumer:
        producer.send(name, "first", persistent="true")
        consumer.subscribe(name, ack="auto")
        assert text(consumer.message(SECONDS)) == "first"
        bodies = [str(number) for number in range(200)]
        for body in [*bodies, "last"]:
            producer.send(name, body, persistent="true", colour="red")
        assert consumer.bodies(len(bodies)) == bodies
        last = consumer.message()
        assert (text(last), last.headers["colour"], last.headers["destination"]) == ("last", "red", name)


def test_redistribution_honours_the_selector(ends, name):
    with stomp(ends[0]) as producer, stomp(ends[1]) as consumer:
        producer.send(name, "red", persistent="true", colour="red")
        producer.send(name, "blue", persistent="true", colour="blue")
        consumer.subscribe(name, ack="auto", selector="colour = 'red'")
        assert text(consumer.message(SECONDS)) == "red"
        producer.subscribe(name, ack="auto")
        assert text(producer.message(SECONDS)) == "blue"


def test_each_message_group_stays_on_one_node_wherever_it_is_sent(brokers):
    groups, consumed = [f"group{number}" for number in range(8)], []
    with stomp(brokers[0]) as first, stomp(brokers[1]) as second:
        clients = [first, second]
        for client in clients:
            client.subscribe("grouped", ack="auto")
        for number, group in enumerate(groups):
            for client in 3 * (clients if number % 2 else clients[::-1]):
                client.send("grouped", group, persistent="true", JMSXGroupID=group)

        def have_all_arrived():
            for node, client in enumerate(clients):
                with suppress(queue.Empty):
                    consumed.append((text(client.message(0.01)), node))
            return len(consumed) == 6 * len(groups)

        wait_until(have_all_arrived, SECONDS, "all messages of the groups arrive")
    assert sorted(group for group, _ in set(consumed)) == groups
    assert {node for _, node in consumed} == {0, 1}


@pytest.mark.parametrize("size", [100, LARGE])
def test_an_amqp_message_is_unchanged(ends, name, size):
    sent = Message(body=bytes(range(100)) * (size // 100), durable=True, id="one", subject="s", properties={"n": 7, "f": 1.5}, inferred=True)
    with amqp(ends[0]) as producer, amqp(ends[1]) as consumer:
        receiver = consumer.create_receiver(name, options=Capability("queue"))
        producer.create_sender(name, options=Capability("queue")).send(sent)
        got = receiver.receive(SECONDS)
        receiver.accept()
    assert (bytes(got.body), got.id, got.subject, got.properties) == (sent.body, "one", "s", sent.properties)


def test_a_large_core_message_arrives_whole(ends, name):
    body = bytes(range(250)) * (LARGE // 250)
    with stomp(ends[0]) as producer, stomp(ends[1]) as consumer:
        consumer.subscribe(name, ack="auto")
        producer.send(name, body, persistent="true")
        assert consumer.message(SECONDS).body == body


def test_large_messages_are_redistributed_in_order_among_small_ones(ends, name):
    bodies = [bytes([number + 1]) * size for number, size in enumerate([10, LARGE, 102_399, 102_401, 10, 3_000_000, 10])]
    with stomp(ends[0]) as producer, stomp(ends[1]) as consumer:
        for body in bodies:
            producer.send(name, body, persistent="true")
        consumer.subscribe(name, ack="auto")
        assert [bodies.index(consumer.message(SECONDS).body) for _ in bodies] == [0, 1, 2, 3, 4, 5, 6]


def test_an_mqtt_session_moves_only_between_hinds_of_level_3(brokers, ends, pytestconfig):
    previous = pytestconfig.getoption("--previous-hind")
    moves = bool(previous) and Path(brokers[0].program) == Path(previous).resolve() and format_level(previous) >= 3
    client_id, presence = uuid.uuid4().hex, []
    for broker, other in [ends, ends[::-1]]:
        with Mqtt(broker.port("mqtt"), client_id, clean=False, session=60) as client:
            presence.append(client.present)
        # The notification of a session carries no time, so a late one would close the client's next connection.
        await_notifications(broker, other)
    assert presence == [False, moves]


def test_an_mqtt_wildcard_subscriber_gets_the_topic_and_the_properties(ends):
    topic, arrived = f"{uuid.uuid4().hex}/room/1", queue.Queue()
    publisher, subscriber = (MqttClient(CallbackAPIVersion.VERSION2, protocol=MQTTv5) for _ in ends)
    subscriber.on_connect = lambda *_: subscriber.subscribe(topic.replace("room", "+"), qos=1)
    subscriber.on_message = lambda _client, _user, message: arrived.put(message)
    properties = Properties(PacketTypes.PUBLISH)
    properties.ContentType = "text/plain"
    with ExitStack() as stack:
        for client, broker in zip([publisher, subscriber], ends, strict=True):
            client.username_pw_set(USER, PASSWORD)
            client.connect("127.0.0.1", broker.port("mqtt"))
            client.loop_start()
            stack.callback(client.loop_stop)
            stack.callback(client.disconnect)
        got = first_to_arrive(lambda: publisher.publish(topic, b"21.5", qos=1, properties=properties), lambda s: arrived.get(timeout=s))
    assert (got.topic, got.payload, got.qos, got.properties.ContentType) == (topic, b"21.5", 1, "text/plain")


def test_a_topic_reaches_a_subscriber_on_each_node(ends):
    topic = f"news.{uuid.uuid4().hex}"
    with stomp(ends[0]) as near, stomp(ends[1]) as far:
        for client in (near, far):
            client.subscribe(topic, ack="auto", routing="MULTICAST")
        first_to_arrive(lambda: near.send(topic, "probe", routing="MULTICAST"), far.message)
        for body in ["one", "last"]:
            near.send(topic, body, routing="MULTICAST")
        for client in (near, far):
            assert [body for body in iter(lambda client=client: text(client.message()), "last") if body != "probe"] == ["one"]


def test_a_core_bridge_forwards_what_its_filter_takes(ends):
    large = "x" * LARGE
    with stomp(ends[0]) as producer, stomp(ends[1]) as consumer:
        consumer.subscribe("in", ack="auto")
        for body, colour in [("blue", "blue"), ("red", "red"), (large, "red"), ("last", "red")]:
            producer.send("out", body, persistent="true", colour=colour)
        assert [text(consumer.message(SECONDS)) for _ in range(3)] == ["red", large, "last"]
        producer.subscribe("out", ack="auto")
        assert text(producer.message()) == "blue"
