# SPDX-License-Identifier: Apache-2.0
"""A node hands its messages to another one and stops."""

import re
import signal
from contextlib import closing

import pytest

from support import jolokia
from support.broker import ACTIVE, PASSWORD, USER, Standby, address_setting, changes, free_offset, wait_until
from support.jolokia import BROKER, Managed, execute, read
from support.paho import Mqtt
from support.raw_core import XaSession, xid
from support.replicated_pair import IN_SYNC, PASSIVE, wait_for_log
from support.stomp_py import Client, text

TO_SECOND = "<connectors><connector-ref>node0</connector-ref></connectors>"
CONNECTED = "AMQ221027"
SCALED_DOWN = "AMQ221078"
SECONDS = 60


def member_flags(others):
    listed = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in others)
    return ["--clustered", "--cluster-user", "cluster", "--cluster-password", "secret", "--static-cluster", listed]


@pytest.fixture
def cluster(start_broker):
    """A function that starts a cluster. `scale_downs` has the content of `<scale-down>` by node."""

    def start(count, scale_downs, has_history=False):
        offsets, nodes = [free_offset() for _ in range(count)], []
        for offset in offsets:
            flags = member_flags(other for other in offsets if other != offset)
            content = scale_downs.get(len(nodes))
            policy = f"<ha-policy><primary-only><scale-down>{content}</scale-down></primary-only></ha-policy>" if content else ""
            configure = changes(
                address_setting("paged", max_size_messages=10, max_read_page_messages=20),
                address_setting("events", history_enabled="true") if has_history else str,
                lambda xml, policy=policy: xml.replace("<acceptors>", f"{policy}<acceptors>", 1),
            )
            nodes.append(start_broker(Managed, flags=flags, offset=offset, configure=configure))
        wait_until(lambda: all(it.log_text().count(CONNECTED) >= count - 1 for it in nodes), SECONDS, "all cluster bridges", pause=0.1)
        return nodes

    return start


def stomp(broker):
    return Client(broker.port("stomp"))


def count(broker, queue, on=None, attribute="MessageCount"):
    return broker.value(read(jolokia.queue(queue, on, "multicast" if on else "anycast"), attribute))


def subscribe(broker, name, selector=None):
    configuration = f'{{"name":"{name}","address":"topic","routing-type":"MULTICAST"'
    configuration += f',"filter-string":"{selector}"}}' if selector else "}"
    broker.value(execute(BROKER, "createQueue(String)", configuration))


def await_subscription(client, owner, name):
    """Publishes probes until one reaches the subscription."""
    before = count(owner, name, "topic")

    def has_arrived():
        client.send("topic", "probe", routing="MULTICAST", persistent="true")
        return count(owner, name, "topic") > before

    wait_until(has_arrived, SECONDS, "the subscription is known", pause=0.1)


def test_every_message_reaches_the_queues_that_it_was_on(cluster):
    leaving, target = cluster(2, {0: TO_SECOND})
    paged, large = [str(number) for number in range(200)], "x" * 300_000
    subscribe(leaving, "early")
    with stomp(leaving) as producer:
        producer.send("topic", "first", routing="MULTICAST", persistent="true", colour="red")
        subscribe(leaving, "red", "colour = 'red'")
        subscribe(leaving, "empty", "colour = 'green'")
        producer.send("topic", "second", routing="MULTICAST", persistent="true", colour="red")
        for body in paged:
            producer.send("paged", body, persistent="true")
        for _ in range(50):
            producer.send("paged", "later", persistent="true", AMQ_SCHEDULED_DELAY="3600000")
        producer.send("large", large, persistent="true")
        producer.send("once", "original", persistent="true", _AMQ_DUPL_ID="id")
    leaving.value(execute(jolokia.queue("large"), "pause()"))

    assert leaving.stop(SECONDS) == 0
    assert f"{SCALED_DOWN}: Scaled down 255 messages" in leaving.log_text()
    assert [count(target, name, "topic") for name in ["early", "red", "empty"]] == [2, 1, 0]
    assert count(target, "red", "topic", "Filter") == "colour = 'red'"
    with stomp(target) as client:
        client.send("once", "duplicate", persistent="true", _AMQ_DUPL_ID="id")
        assert count(target, "once") == 1
        client.subscribe("paged", ack="auto")
        assert client.bodies(len(paged)) == paged
        client.subscribe("large", identity="2", ack="auto")
        assert text(client.message()) == large
    assert count(target, "paged") == 50, "the scheduled messages keep their time"


def test_a_prepared_branch_is_committed_at_the_target(cluster):
    leaving, target = cluster(2, {})
    branch = xid(7, b"global", b"branch")
    with stomp(leaving) as producer:
        for queue in ["in", "out"]:
            producer.send(queue, "waiting", persistent="true")
    with closing(XaSession(leaving.port("core"), USER, PASSWORD)) as session:
        session.start(branch)
        session.consume_one("in")
        session.send("out", "result")
        session.prepare(branch)

    leaving.value(execute(BROKER, "scaleDown(String)", "node0"))
    assert leaving.process.wait(SECONDS) == 0
    assert [count(target, "in"), count(target, "in", attribute="DeliveringCount"), count(target, "out")] == [1, 1, 1]
    with closing(XaSession(target.port("core"), USER, PASSWORD)) as session:
        session.commit(branch)
    assert [count(target, "in"), count(target, "out")] == [0, 2]


def test_a_subscription_misses_nothing_that_other_nodes_publish_meanwhile(cluster):
    leaving, target, third = cluster(3, {0: TO_SECOND})
    subscribe(leaving, "all")
    with stomp(target) as near, stomp(third) as far:
        for client in [near, far]:
            await_subscription(client, leaving, "all")
        sent = []

        def publish():
            for client in [near, far]:
                sent.append(str(len(sent)))
                client.send("topic", sent[-1], routing="MULTICAST", persistent="true")
            return all("has scaled down to node" in it.log_text() for it in [target, third])

        leaving.process.send_signal(signal.SIGTERM)
        wait_until(publish, SECONDS, "the others forget the node", pause=0)
        publish()
        far.send("topic", "end", routing="MULTICAST", persistent="true")
        near.subscribe("topic::all", ack="auto", routing="MULTICAST")
        received = list(iter(lambda: text(near.message()), "end"))
    assert sorted(it for it in received if it != "probe") == sorted(sent)
    assert leaving.process.wait(SECONDS) == 0


def test_the_target_of_the_group_keeps_the_messages_for_a_node_that_is_down(cluster):
    group = "<group-name>east</group-name>"
    leaving, _outside, other, target = cluster(4, {0: TO_SECOND + group, 3: f"<enabled>false</enabled>{group}"})
    subscribe(other, "all")
    sent = ["first", "x" * 300_000, "last"]
    with stomp(leaving) as producer:
        producer.send("own", "message", persistent="true")
        await_subscription(producer, other, "all")
        assert other.stop() == 0
        for body in sent:
            producer.send("topic", body, routing="MULTICAST", persistent="true")
        producer.send("topic", "later", routing="MULTICAST", persistent="true", AMQ_SCHEDULED_DELAY="3600000")

    assert leaving.stop(SECONDS) == 0
    assert count(target, "own") == 1
    assert "all" not in target.value(read(BROKER, "QueueNames"))
    target.kill9()
    target.start()
    other.start()
    with stomp(other) as consumer:
        consumer.subscribe("topic::all", ack="auto", routing="MULTICAST")
        received = list(iter(lambda: text(consumer.message()), sent[-1]))
    assert [it for it in received if it != "probe"] == sent[:-1]


def test_messages_that_wait_for_a_non_durable_queue_reach_the_queue_of_its_name_at_the_target(cluster):
    leaving, target, other = cluster(3, {0: TO_SECOND})
    configuration = '{"name":"all","address":"topic","routing-type":"MULTICAST","durable":false}'
    forwarding = "$.artemis.internal.sf.my-cluster." + leaving.value(read(BROKER, "NodeID"))
    with stomp(other) as producer:
        leaving.value(execute(BROKER, "createQueue(String)", configuration))
        await_subscription(producer, leaving, "all")
        other.value(execute(jolokia.queue(forwarding, forwarding, "multicast"), "pause()"))
        for number in range(10):
            producer.send("topic", f"waiting {number}", routing="MULTICAST", persistent="true")
    assert count(other, forwarding, forwarding) >= 10

    assert leaving.stop(SECONDS) == 0
    with stomp(target) as consumer:
        consumer.subscribe("topic::all", ack="auto", routing="MULTICAST")
        received = list(iter(lambda: text(consumer.message()), "waiting 9"))
    assert [it for it in received if it != "probe"] == [f"waiting {number}" for number in range(9)]


def test_a_backup_scales_down_when_its_primary_dies(start_broker):
    first, second, third = (free_offset() for _ in range(3))
    pair = ["--no-autotune", "--replicated"]

    def scaling_down(xml):
        policy = f"<ha-policy><replication><backup><scale-down>{TO_SECOND}</scale-down></backup></replication></ha-policy>"
        return re.sub("<ha-policy>.*</ha-policy>", policy, xml, flags=re.DOTALL)

    target = start_broker(Managed, flags=member_flags([first, second]), offset=third)
    primary = start_broker(create_flags=pair + member_flags([third, second]), offset=first)
    backup = start_broker(Standby, create_flags=[*pair, "--backup", *member_flags([third, first])], offset=second, configure=scaling_down)
    wait_for_log(primary, 0, IN_SYNC)
    with stomp(primary) as producer:
        for body in ["one", "two"]:
            producer.send("q", body, persistent="true")

    primary.kill9()
    wait_for_log(backup, 0, f"{SCALED_DOWN}: Scaled down 2 messages")
    assert count(target, "q") == 2
    assert ACTIVE not in backup.log_text()
    primary.start()
    wait_for_log(backup, 0, SCALED_DOWN, PASSIVE)
    with stomp(primary) as client:
        client.subscribe("q", ack="auto")
        client.send("q", "three", persistent="true")
        assert client.bodies(1) == ["three"]


@pytest.mark.parametrize("victim", ["leaving", "target"])
def test_a_kill_in_the_middle_loses_and_doubles_nothing(cluster, victim):
    leaving, target = cluster(2, {0: TO_SECOND})
    total = 6_000
    with stomp(leaving) as producer:
        producer.begin("t")
        for number in range(total):
            producer.connection.send("many", str(number), headers={"persistent": "true", "destination-type": "ANYCAST", "transaction": "t"})
        producer.commit("t")

    leaving.process.send_signal(signal.SIGTERM)
    wait_until(lambda: target.ask(read(jolokia.queue("many"), "MessageCount")).get("value"), SECONDS, "the first messages move")
    if victim == "leaving":
        leaving.kill9()
        leaving.start()
        assert leaving.ask(read(jolokia.queue("many"), "MessageCount")).get("value", 0) == 0, "it finishes before it serves"
    else:
        target.kill9()
        target.start()
        assert leaving.process.wait(SECONDS) == 0
    assert count(target, "many") == total


@pytest.mark.hind_only
def test_a_stream_follows_a_session_to_another_node_and_an_unread_history_is_not_called_scaled_down(cluster):
    target, leaving = cluster(2, {1: TO_SECOND}, has_history=True)
    with Mqtt(leaving.port("mqtt"), "device", clean=False, session=600) as device:
        device.subscribe("events;x-stream-offset=next")
    wait_until(lambda: '"connected":false' in leaving.value(execute(BROKER, "getHistoryInfo", "events")), SECONDS, "the end of the connection")
    for node in (target, leaving):
        with stomp(node) as producer:
            producer.send("events", "while away", routing="MULTICAST", persistent="true")
    assert target.value(execute(BROKER, "explainQueue(String)", "events")).count("its own part of the history") == 2
    leaving.stop()
    assert ("HIND5504" in leaving.log_text(), SCALED_DOWN in leaving.log_text()) == (True, False)
    with Mqtt(target.port("mqtt"), "device", clean=False, session=600) as device:
        assert device.payloads(1) == ["while away"]
