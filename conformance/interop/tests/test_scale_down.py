# SPDX-License-Identifier: Apache-2.0
"""A node hands its messages to another one and stops."""

import signal
from contextlib import closing

import pytest

import jolokia
from broker import PASSWORD, USER, address_setting, changes, free_offset, wait_until
from client import Client, text
from jolokia import BROKER, Managed, execute, read
from raw_core import XaSession, xid

SCALE_DOWN = """<ha-policy><primary-only><scale-down>
    <connectors><connector-ref>node0</connector-ref></connectors>
</scale-down></primary-only></ha-policy>"""
CONNECTED = "AMQ221027"
SCALED_DOWN = "AMQ221078"
SECONDS = 60


@pytest.fixture
def cluster(start_broker):
    """A function that starts a cluster. Its first node scales down to the second when it stops, if `on_stop` is set."""

    def start(count, on_stop=True):
        offsets, nodes = [free_offset() for _ in range(count)], []
        for offset in offsets:
            others = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in offsets if other != offset)
            flags = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "secret", "--static-cluster", others]
            policy = SCALE_DOWN if on_stop and not nodes else ""
            configure = changes(
                address_setting("paged", max_size_messages=10, max_read_page_messages=20),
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


def test_every_message_reaches_the_queues_that_it_was_on(cluster):
    leaving, target = cluster(2)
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
    leaving, target = cluster(2, on_stop=False)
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
    leaving, target, third = cluster(3)
    subscribe(leaving, "all")
    with stomp(target) as near, stomp(third) as far:
        for client in [near, far]:

            def has_arrived(client=client, before=count(leaving, "all", "topic")):  # noqa: B008
                client.send("topic", "probe", routing="MULTICAST", persistent="true")
                return count(leaving, "all", "topic") > before

            wait_until(has_arrived, SECONDS, "the subscription is known", pause=0.1)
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


def test_a_kill_in_the_middle_loses_and_doubles_nothing(cluster):
    leaving, target = cluster(2)
    total = 6_000
    with stomp(leaving) as producer:
        producer.begin("t")
        for number in range(total):
            producer.connection.send("many", str(number), headers={"persistent": "true", "destination-type": "ANYCAST", "transaction": "t"})
        producer.commit("t")

    leaving.process.send_signal(signal.SIGTERM)
    wait_until(lambda: target.ask(read(jolokia.queue("many"), "MessageCount")).get("value"), SECONDS, "the first messages move")
    leaving.kill9()
    leaving.start()
    assert leaving.stop(SECONDS) == 0
    assert count(target, "many") == total
