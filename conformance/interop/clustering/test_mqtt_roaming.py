# SPDX-License-Identifier: Apache-2.0
"""Paho clients with persistent sessions connect to any of three nodes."""

import random
import select
import time
from contextlib import suppress

import pytest
from paho.mqtt.client import CallbackAPIVersion, Client
from paho.mqtt.enums import MessageState
from paho.mqtt.packettypes import PacketTypes

from clustering.members import SECONDS, await_bridges, await_remote_queues, backlog, queues, scale_down, wait
from support.broker import PASSWORD, USER
from support.paho import VERSIONS, Mqtt, properties

TOPIC = "readings"


@pytest.fixture
def nodes(start_mesh):
    return start_mesh(*3 * [queues(TOPIC, "multicast")])


def resume(node, session=600, **options):
    return Mqtt(node.port("mqtt"), "device", clean=False, session=session, **options)


def publish(node, *payloads):
    with Mqtt(node.port("mqtt")) as publisher:
        for payload in payloads:
            publisher.publish(TOPIC, payload)


def subscribe_on_first(nodes):
    with resume(nodes[0]) as device:
        device.subscribe(TOPIC)
    for node in nodes[1:]:
        await_remote_queues(node, TOPIC)


def test_messages_in_flight_come_first_with_their_packet_ids(nodes):
    subscribe_on_first(nodes)
    payloads = ["0", "x" * 300_000, "2", "y" * 300_000, "4"]
    publish(nodes[2], *payloads)
    with resume(nodes[0], manual=True, ReceiveMaximum=2) as device:
        ids = [device.message().mid for _ in range(2)]
    with resume(nodes[1]) as device:
        messages = [device.message() for _ in payloads]
    assert device.present
    assert [it.payload.decode() for it in messages] == payloads
    assert [it.mid for it in messages if it.dup] == ids


@pytest.mark.parametrize("end", ["clean start", "unsubscribe", "expiry"])
def test_the_end_of_a_subscription_takes_effect_everywhere(nodes, end):
    subscribe_on_first(nodes)
    with Mqtt(nodes[1].port("mqtt"), "device", clean=end == "clean start", session=1 if end == "expiry" else 600) as device:
        if end == "unsubscribe":
            assert device.unsubscribe(TOPIC) == 0
    for node in 2 * nodes:
        await_remote_queues(node, TOPIC, 0)
    publish(nodes[2], "late")
    wait(lambda: not any(backlog(it) for it in nodes), "no node keeps the message")


def test_a_scale_down_takes_the_session_along(nodes):
    subscribe_on_first(nodes)
    publish(nodes[2], "1", "2")
    scale_down(nodes[0])
    publish(nodes[2], "3")
    with resume(nodes[2]) as device:
        assert (device.present, device.payloads(3)) == (True, ["1", "2", "3"])


class Roamer:
    """One paho client, which keeps its session state from connection to connection. The test runs its loop."""

    def __init__(self, name, version, qos):
        self.name, self.qos, self.sent = name, qos, 0
        self.confirmed, self.received, self.presence = [], [], []
        is_5 = version == "5"
        self.client = Client(CallbackAPIVersion.VERSION2, name, None if is_5 else False, protocol=VERSIONS[version])
        self.client.username_pw_set(USER, PASSWORD)
        self.client.on_connect = lambda _c, _u, flags, reason, _p: reason.is_failure or self.presence.append(flags.session_present)
        self.client.on_publish = lambda _c, _u, _mid, reason, _p: self.confirmed.append(reason)
        self.client.on_message = lambda _c, _u, message: self.received.append(message.payload.decode())
        self.options = {"clean_start": False, "properties": properties(PacketTypes.CONNECT, {"SessionExpiryInterval": 600})} if is_5 else {}

    def move_to(self, node):
        """Drops the previous connection without DISCONNECT."""
        # After an attempt without a CONNACK, paho 2.2 would publish again what it has already released [MQTT-4.3.3-6].
        for message in self.client._out_messages.values():
            if message.state == MessageState.MQTT_MS_RESEND_PUBREL:
                message.state = MessageState.MQTT_MS_WAIT_FOR_PUBCOMP
        with suppress(ConnectionError):
            self.client.connect("127.0.0.1", node.port("mqtt"), **self.options)

    def publish(self):
        if self.client.is_connected() and self.client.socket() and self.sent - len(self.confirmed) < 10:
            self.client.publish(TOPIC, f"{self.name} {self.sent}", self.qos)
            self.sent += 1


def run_until(condition, roamers, choose):
    deadline = time.monotonic() + SECONDS
    while not condition():
        assert time.monotonic() < deadline, [(it.name, it.sent, len(it.confirmed), len(set(it.received))) for it in roamers]
        select.select([it.client.socket() for it in roamers if it.client.socket()], [], [], 0.01)
        for roamer in roamers:
            if roamer.client.socket():
                roamer.client.loop(0)
            else:
                roamer.move_to(choose())


def test_the_messages_on_a_node_that_was_down_arrive_when_it_returns(nodes):
    subscribe_on_first(nodes)
    publish(nodes[0], "before")
    nodes[0].kill9()
    publish(nodes[2], "meanwhile")
    device = Roamer("device", "5", 1)
    run_until(lambda: device.presence, [device], lambda: nodes[1])
    assert device.presence == [False]
    nodes[0].start()
    run_until(lambda: set(device.received) == {"before", "meanwhile"}, [device], lambda: nodes[1])
    device.client.disconnect()


def test_clients_roam_under_load_while_nodes_are_killed(nodes, first_seed, setting):
    print(f"--set=seed={first_seed}")
    chance, kinds = random.Random(first_seed), [(version, qos) for version in ["3.1.1", "5"] for qos in [1, 2]]
    publishers, subscribers = ([Roamer(f"{role}{number}", *kind) for number, kind in enumerate(kinds)] for role in "ps")
    everyone = publishers + subscribers
    run_until(lambda: all(it.presence for it in everyone), everyone, lambda: nodes[0])
    for subscriber in subscribers:
        subscriber.client.subscribe(TOPIC, subscriber.qos)
    for node in nodes[1:]:
        await_remote_queues(node, TOPIC, len(subscribers))
        # A durable send makes the node's record of them durable.
        with Mqtt(node.port("mqtt")) as client:
            client.publish("other", "x", retain=True)

    def sent():
        return sum(it.sent for it in publishers)

    def has_sent(goal):
        for publisher in publishers:
            publisher.publish()
        if chance.random() < 0.05 and (roamer := chance.choice(everyone)).client.is_connected():
            roamer.move_to(chance.choice(nodes))
        return sent() >= goal

    for _ in range(setting("kills", 4)):
        goal = sent() + 400
        run_until(lambda goal=goal: has_sent(goal), everyone, lambda: chance.choice(nodes))
        await_bridges(nodes)
        run_until(lambda goal=goal: has_sent(goal + 100), everyone, lambda: chance.choice(nodes))
        victim = chance.choice(nodes)
        victim.kill9()
        victim.start()
    run_until(lambda: all(len(it.received) >= sent() and len(set(it.received)) == sent() for it in subscribers),
              everyone, lambda: chance.choice(nodes))
    for roamer in everyone:
        roamer.client.disconnect()
        assert all(roamer.presence[1:]), roamer.name
    for subscriber in subscribers:
        for publisher in publishers:
            numbers = [int(it.split()[1]) for it in subscriber.received if it.startswith(publisher.name)]
            firsts = numbers if min(subscriber.qos, publisher.qos) == 2 else list(dict.fromkeys(numbers))
            assert firsts == list(range(publisher.sent)), f"from {publisher.name} to {subscriber.name}"
    print(f"{sent()} messages to each of {len(subscribers)} subscribers, {sum(len(it.presence) for it in everyone)} connections")
