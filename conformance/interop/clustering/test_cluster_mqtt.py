# SPDX-License-Identifier: Apache-2.0
"""Real MQTT clients on two Hind nodes: client ids, persistent sessions and retained messages."""

import queue
import uuid
from contextlib import ExitStack, contextmanager

import pytest
from paho.mqtt.client import CallbackAPIVersion, Client, MQTTv5
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from support.broker import PASSWORD, USER, Broker, address_setting, free_offset, wait_until

SECONDS = 20
SESSION_TAKEN_OVER = 0x8E


@pytest.fixture(scope="module")
def nodes(hind):
    offsets = [free_offset(), free_offset()]
    with ExitStack() as stack:
        started = []
        for offset, other in zip(offsets, reversed(offsets), strict=True):
            flags = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret", "--no-web"]
            flags += ["--static-cluster", f"tcp://127.0.0.1:{61616 + other}"]
            configure = address_setting("moved.#", redistribution_delay=0)
            started.append(stack.enter_context(Broker(hind, flags, offset=offset, configure=configure, anonymous=False)))
            stack.callback(started[-1].print_log)
        wait_until(lambda: all("AMQ221027" in it.log_text() for it in started), SECONDS, "both bridges are connected", pause=0.05)
        yield started


class Device:
    """A connected client, which does not reconnect."""

    def __init__(self, node, client_id, expiry):
        self.messages, self.replies, self.ends = queue.Queue(), queue.Queue(), queue.Queue()
        self.client = Client(CallbackAPIVersion.VERSION2, client_id, protocol=MQTTv5, reconnect_on_failure=False)
        self.client.on_connect = self.client.on_subscribe = lambda *_: self.replies.put(True)
        self.client.on_message = lambda _client, _user, message: self.messages.put(message)
        self.client.on_disconnect = lambda _client, _user, _flags, reason, _properties: self.ends.put(reason.value)
        self.client.username_pw_set(USER, PASSWORD)
        properties = Properties(PacketTypes.CONNECT)
        properties.SessionExpiryInterval = expiry
        self.client.connect("127.0.0.1", node.port("mqtt"), clean_start=False, properties=properties)
        self.client.loop_start()
        self.replies.get(timeout=SECONDS)

    def subscribe(self, topic):
        self.client.subscribe(topic, qos=1)
        self.replies.get(timeout=SECONDS)

    def publish(self, topic, payload, **options):
        sent = self.client.publish(topic, payload, qos=1, **options)
        sent.wait_for_publish(SECONDS)
        assert sent.is_published()

    def receive(self):
        return self.messages.get(timeout=SECONDS)


@contextmanager
def connected(node, client_id="", expiry=0):
    device = Device(node, client_id or uuid.uuid4().hex, expiry)
    try:
        yield device
    finally:
        device.client.disconnect()
        device.client.loop_stop()


def retained(node, prefix):
    """The retained messages below `prefix` by their last word. A message of the subscriber's own marks their end."""
    with connected(node) as device:
        device.subscribe(f"{prefix}/+")
        device.publish(f"{prefix}/end", b"end")
        before_end = iter(lambda: None if (message := device.receive()).payload == b"end" else message, None)
        return {message.topic.rsplit("/")[-1]: message for message in before_end if message.retain}


def await_retained(node, prefix, expected):
    def payloads():
        return {name: message.payload for name, message in retained(node, prefix).items()}

    wait_until(lambda: payloads() == expected, SECONDS, f"the retained messages are {sorted(expected)}", pause=0.05)


def test_a_connection_takes_over_the_client_id_from_the_other_node(nodes):
    client_id = uuid.uuid4().hex
    with connected(nodes[0], client_id) as first:
        # The second node has heard of the first connection once it has a later retained message.
        first.publish(f"{client_id}/seen", b"1", retain=True)
        await_retained(nodes[1], client_id, {"seen": b"1"})
        with connected(nodes[1], client_id) as second:
            assert first.ends.get(timeout=SECONDS) == SESSION_TAKEN_OVER
            second.publish(f"{client_id}/alive", b"")
            assert second.ends.empty()


def test_a_persistent_session_gets_its_waiting_messages_on_the_other_node(nodes):
    client_id = uuid.uuid4().hex
    with connected(nodes[0], client_id, expiry=600) as device:
        device.subscribe(f"moved/{client_id}/+")
    payloads = [str(number).encode() for number in range(50)]
    with connected(nodes[0]) as publisher:
        for payload in payloads:
            publisher.publish(f"moved/{client_id}/a", payload)
    with connected(nodes[1], client_id, expiry=600) as device:
        device.subscribe(f"moved/{client_id}/+")
        assert [device.receive().payload for _ in payloads] == payloads


def test_retained_messages_are_set_replaced_and_deleted_on_either_node(nodes):
    prefix, large = uuid.uuid4().hex, bytes(range(250)) * 2_000
    properties = Properties(PacketTypes.PUBLISH)
    properties.UserProperty, properties.MessageExpiryInterval = [("unit", "K")], 600
    with connected(nodes[0]) as left, connected(nodes[1]) as right:
        left.publish(f"{prefix}/a", b"1", retain=True, properties=properties)
        left.publish(f"{prefix}/b", large, retain=True)
        await_retained(nodes[1], prefix, {"a": b"1", "b": large})
        copied = retained(nodes[1], prefix)["a"]
        assert (copied.qos, copied.properties.UserProperty) == (1, [("unit", "K")])
        assert 500 < copied.properties.MessageExpiryInterval <= 600
        right.publish(f"{prefix}/a", b"2", retain=True)
        right.publish(f"{prefix}/b", b"", retain=True)
        await_retained(nodes[0], prefix, {"a": b"2"})


def test_a_node_that_was_down_catches_up_and_brings_nothing_back(nodes):
    prefix = uuid.uuid4().hex
    with connected(nodes[0]) as device:
        device.publish(f"{prefix}/deleted", b"old", retain=True)
        await_retained(nodes[1], prefix, {"deleted": b"old"})
        nodes[1].kill9()
        device.publish(f"{prefix}/deleted", b"", retain=True)
        device.publish(f"{prefix}/added", b"new", retain=True)
    nodes[0].kill9()
    for node in nodes:
        node.start()
    for node in reversed(nodes):
        await_retained(node, prefix, {"added": b"new"})
