# SPDX-License-Identifier: Apache-2.0
"""Messages that a broker has acknowledged meet a target that is full, or that has no queue for them."""

import pytest

from clustering.members import await_remote_queues, backlog, queues, scale_down, wait
from support.broker import address_setting, changes
from support.stomp_py import Client

POLICIES = ["DROP", "FAIL", "BLOCK", "PAGE"]
BRIDGE = """<bridges><bridge name="b"><queue-name>out</queue-name><forwarding-address>in</forwarding-address>
    <retry-interval>100</retry-interval><user>a</user><password>a</password>
    <static-connectors><connector-ref>node0</connector-ref></static-connectors></bridge></bridges><acceptors>"""


def bridge(xml):
    return xml.replace("<acceptors>", BRIDGE, 1)


def limited(name, policy):
    return changes(queues(name, "anycast", name), address_setting(name, max_size_messages=10, address_full_policy=policy))


def fill(node, address, bodies, **headers):
    with Client(node.port("stomp")) as producer:
        for body in bodies:
            producer.send(address, body, persistent="true", **headers)


def drain(node, queue, count):
    with Client(node.port("stomp")) as consumer:
        consumer.subscribe(queue, ack="auto")
        return [consumer.message(60).body.decode() for _ in range(count)]


def numbers(count):
    """The last but one is a large message."""
    return [str(it).ljust(300_000 if it == count - 2 else 0, "x") for it in range(count)]


def test_a_scale_down_passes_every_policy(start_mesh):
    target, leaving = start_mesh(*2 * [changes(*(limited(it, it) for it in POLICIES))])
    for queue in POLICIES:
        for node in [target, leaving]:
            fill(node, queue, numbers(9))
    scale_down(leaving)
    assert "AMQ221078" in leaving.log_text()
    for queue in POLICIES:
        assert drain(target, queue, 18) == 2 * numbers(9), queue


def test_redistribution_passes_every_policy(start_mesh):
    source, target = start_mesh(changes(*(address_setting(it, redistribution_delay=0) for it in POLICIES)),
                                changes(*(limited(it, it) for it in POLICIES)))
    for queue in POLICIES:
        fill(source, queue, numbers(40))
        with Client(target.port("stomp")) as consumer:
            consumer.subscribe(queue)
            wait(lambda queue=queue: backlog(target).get(queue) == 40, f"the messages of {queue}")
        assert drain(target, queue, 40) == numbers(40), queue


@pytest.mark.parametrize("policy", ["FAIL", "BLOCK"])
def test_a_full_address_holds_up_no_other(start_mesh, policy):
    full = address_setting("audit", max_size_messages=5, address_full_policy=policy)
    first, second = start_mesh(changes(queues("audit", "multicast"), queues("news", "multicast")),
                               changes(queues("audit", "multicast", "slow"), queues("news", "multicast", "quick"), full))
    for topic in ["audit", "news"]:
        await_remote_queues(first, topic)
        fill(first, topic, numbers(30), routing="MULTICAST")
    wait(lambda: backlog(second) == {"slow": 30, "quick": 30}, "all messages")


@pytest.mark.parametrize("policy", ["DROP", "FAIL"])
def test_a_bridge_waits_for_a_full_address_and_keeps_the_order(start_mesh, policy):
    source, target = start_mesh(changes(bridge, queues("out", "anycast", "out")), limited("in", policy))
    fill(source, "out", numbers(30))
    wait(lambda: backlog(target).get("in", 0) >= 10, "a full target")
    assert drain(target, "in", 30) == numbers(30)


def test_a_bridge_keeps_messages_of_the_wrong_routing_type_and_names_the_remedy(start_mesh):
    source, _ = start_mesh(changes(bridge, queues("events", "multicast", "out")), queues("in", "anycast", "in"))
    fill(source, "events", numbers(5), routing="MULTICAST")
    wait(lambda: "routing-type" in source.log_text(), "the remedy")
    assert backlog(source) == {"out": 5}


def test_a_scale_down_names_the_queue_that_it_cannot_move_and_moves_the_others(start_mesh):
    target, leaving = start_mesh(queues("prices.v2", "multicast", "app"), queues("prices", "multicast", "app"))
    fill(leaving, "prices", ["1"], routing="MULTICAST")
    fill(leaving, "orders", numbers(10))
    scale_down(leaving)
    assert backlog(target) == {"orders": 10}
    assert "HIND5503: Cannot scale down queue app" in leaving.log_text()
    assert "AMQ221078" not in leaving.log_text()


def test_a_scale_down_keeps_the_newer_last_value(start_mesh):
    target, leaving = start_mesh(*2 * [changes(queues("last", "anycast", "last"), address_setting("last", default_last_value_key="key"))])
    for node, key, age in [(leaving, "a", "old"), (target, "b", "old"), (target, "a", "new"), (leaving, "b", "new")]:
        fill(node, "last", [f"{age} {key}"], key=key)
    scale_down(leaving)
    assert backlog(target) == {"last": 2}
    assert sorted(drain(target, "last", 2)) == ["new a", "new b"]
