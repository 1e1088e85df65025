# SPDX-License-Identifier: Apache-2.0
"""A client that has logged in announces lengths and counts that it does not deliver. SECURITY.md names the advisories."""

import itertools
import socket
import struct
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest

from sites.linked import Site
from support import raw_amqp, raw_core, raw_mqtt, raw_openwire, raw_stomp
from support.broker import PASSWORD, USER, core_settings, wait_until
from support.raw_amqp import RawAmqp, described, truth, uint
from support.raw_core import RawCore, block, simple_string
from support.raw_mqtt import RawMqtt
from support.raw_openwire import RawOpenWire, accepted
from support.raw_stomp import RawStomp

pytestmark = pytest.mark.hind_only

MIB = 1 << 20
GROWTH_MAX_KIB = 48 * 1024
# The largest signed and unsigned numbers, the smallest one, MQTT's largest, and one just within the frame limits.
LENGTHS = [bytes.fromhex(it) for it in ("7fffffff", "ffffffff", "80000000", "ffffff7f", "06000000")]
COMMIT, SEND_LARGE, SEND_CONTINUATION, CORE_MAP, OPENWIRE_MAP = 43, 72, 73, 5, 25
# The bytes that follow the flag `compressed` in an OpenWire message.
AFTER_FLAG = 34
PREFETCH = 30_000
NUMBERS = itertools.count()


@pytest.fixture
def broker(start_broker):
    """A broker that must still serve after the test, without a panic and without having grown."""
    broker = start_broker(anonymous=False, create_flags=["--no-fsync"], configure=core_settings(max_disk_usage=100))
    before = broker.memory_kib("VmHWM")
    yield broker
    Site(broker).send("bystander", "still served")
    assert "panicked" not in broker.log_text()
    assert broker.memory_kib("VmHWM") - before < GROWTH_MAX_KIB


def core_frame(kind, body):
    return raw_core.FRAME_HEAD.pack(raw_core.FRAME_HEAD.size - 4 + len(body), kind, raw_core.CHANNEL) + body


def core(broker):
    """A client that has logged in, and its input: a map message with properties, and a large message."""
    client = RawCore(broker.port("core"))
    client.ask_for_session(f"s{next(NUMBERS)}", USER, PASSWORD)
    client.read(raw_core.CREATE_SESSION_RESPONSE)
    entries = struct.pack(">?i", True, 2) + simple_string("t") + b"\x0a" + simple_string("v") + simple_string("b") + b"\4" + block(b"v")
    head = struct.pack(">q?", 0, True) + simple_string("q") + struct.pack(">?b?qqb", False, CORE_MAP, False, 0, 0, 4) + entries
    send = core_frame(raw_core.SEND, struct.pack(">i", raw_core.FRAME_HEAD.size + len(entries)) + entries + head + b"\1")
    large = core_frame(SEND_LARGE, head) + core_frame(SEND_CONTINUATION, block(entries) + struct.pack(">?q?", False, len(entries), True))
    return client, send + large + core_frame(COMMIT, b"")


def compressed(client, content):
    fields = bytearray(client.message("q", content))
    fields[-AFTER_FLAG - 1] = True
    return bytes(fields)


def openwire(broker):
    """The same: a map message with properties, and a compressed message."""
    client = RawOpenWire(broker.port("core"), name=f"{next(NUMBERS):04}").open()
    entries = struct.pack(">i", 2) + b"\0\1t\x0d" + block(b"v") + b"\0\1b\x0a" + block(b"v")
    nested = struct.pack(">i", 2) + b"\0\1m\x0b" + entries + b"\0\1l\x0c" + struct.pack(">ib", 1, 0)
    first = client.command(OPENWIRE_MAP, client.message("q", entries, nested))
    return client, first + client.command(raw_openwire.BYTES_MESSAGE, compressed(client, struct.pack(">i", 1) + zlib.compress(b"v")))


def mqtt(broker):
    """The same: two publications with a user property and correlation data, and a subscription."""
    client, text = RawMqtt(broker.port("mqtt")), raw_mqtt.text
    assert client.connect("").reason == 0
    properties = b"\x26" + text("k") + text("v") + b"\x09" + text("c")
    publish = raw_mqtt.packet(raw_mqtt.PUBLISH, text("q") + raw_mqtt.variable(len(properties)) + properties + b"body")
    return client, publish * 2 + raw_mqtt.packet(raw_mqtt.SUBSCRIBE, b"\0\1\0" + text("other") + b"\0", 2)


def amqp(broker):
    """The same: a message with properties and a map, and one with data."""
    client, text = RawAmqp(broker.port("amqp")).log_in(), raw_amqp.text
    ends = described(raw_amqp.SOURCE), described(raw_amqp.TARGET, text("q"))
    client.say(raw_amqp.ATTACH, text("in"), uint(0), truth(False), None, None, *ends, None, None, uint(0))
    client.answer(raw_amqp.ATTACH)
    client.expect_credit()
    entries = b"\xd1" + block(struct.pack(">i", 2) + text("k") + b"\xb1" + block(b"v"))
    payloads = [b"\0\x53\x74" + entries + b"\0\x53\x77" + entries, b"\0\x53\x75" + raw_amqp.binary(b"v")]
    return client, b"".join(raw_amqp.encoded(raw_amqp.TRANSFER, uint(0), uint(number), raw_amqp.binary(b"t"), uint(0), truth(True), payload=it)
                            for number, it in enumerate(payloads))


def discard(client):
    with suppress(ConnectionError):
        while client.socket.recv(MIB):
            pass


@contextmanager
def discarding(client):
    """Reads the connection in the background, and then ends it."""
    with ThreadPoolExecutor(1) as pool:
        pool.submit(discard, client)
        try:
            yield
        finally:
            client.socket.shutdown(socket.SHUT_RDWR)


def send_and_end(client, data):
    """Returns when the broker has read it all, or has closed the connection."""
    with client, suppress(ConnectionError):
        client.socket.sendall(data)
        with suppress(OSError):
            client.socket.shutdown(socket.SHUT_WR)
        discard(client)


def convert_all(site, name):
    """Delivers the queue's messages over AMQP and OpenWire, because only a conversion reads the lengths inside a body."""
    def await_deliveries():
        site.await_consumers(name, 1)
        wait_until(lambda: site.manage(f"queue.{name}", "getDeliveringCount") == site.count(name), 30, "the deliveries", 0.05)

    with RawAmqp(site.broker.port("amqp")).log_in() as client:
        source = described(raw_amqp.SOURCE, raw_amqp.text(f"q::{name}"))
        client.say(raw_amqp.ATTACH, raw_amqp.text("out"), uint(0), truth(True), None, None, source, described(raw_amqp.TARGET))
        client.say(raw_amqp.FLOW, uint(0), uint(MIB), uint(0), uint(MIB), uint(0), uint(0), uint(PREFETCH))
        with discarding(client):
            await_deliveries()
    site.await_consumers(name, 0)
    with RawOpenWire(site.broker.port("core")).open() as client:
        fields = client.consumer + b"\0" + raw_openwire.queue(f"q::{name}") + struct.pack(">i", PREFETCH) + bytes(18)
        assert accepted(client.request(raw_openwire.CONSUMER_INFO, fields))
        with discarding(client):
            await_deliveries()


@pytest.mark.parametrize("protocol", [core, openwire, mqtt, amqp])
def test_a_huge_length_at_any_offset_takes_no_memory(broker, protocol):
    site = Site(broker)
    site.manage("broker", "createQueue", "q", "q", "MULTICAST")
    site.manage("broker", "createQueue", "q", "anycast", "ANYCAST")
    client, valid = protocol(broker)
    with client:
        client.socket.sendall(valid)
        wait_until(lambda: 2 in (site.count("q"), site.count("anycast")), 30, "the valid messages", 0.05)
    for offset in range(len(valid)):
        for length in LENGTHS:
            client, data = protocol(broker)
            send_and_end(client, data[:offset] + length + data[offset + len(length):])
    for name in ("q", "anycast"):
        convert_all(site, name)


def test_a_huge_content_length_of_stomp_takes_no_memory(broker):
    for command in ("SEND", "SUBSCRIBE", "ACK", "BEGIN"):
        for length in (96 * MIB, 2**31 - 1, 2**31, 2**32, 2**63 - 1, 2**64 - 1, 2**64, -1):
            client = RawStomp(broker.port("stomp"))
            client.connect()
            send_and_end(client, raw_stomp.encode(command, "destination:q", "destination-type:ANYCAST", f"content-length:{length}", body=b"short"))
    assert not Site(broker).count("q")


def test_a_compressed_openwire_body_is_not_inflated_into_memory(broker):
    deflater = zlib.compressobj()
    content = b"".join(deflater.compress(bytes(MIB)) for _ in range(128)) + deflater.flush()
    with RawOpenWire(broker.port("core")) as client:
        assert accepted(client.open().request(raw_openwire.BYTES_MESSAGE, compressed(client, struct.pack(">i", 128 * MIB) + content)))


def test_a_forged_count_of_mqtt_user_properties_is_ignored(broker):
    with RawMqtt(broker.port("mqtt")) as subscriber, RawStomp(broker.port("stomp")) as sender:
        subscriber.connect("subscriber")
        subscriber.subscribe("news", 0)
        sender.connect()
        for number in (2**31 - 1, -1):
            forged = f"mqtt.user.property.exists:{number}", f"mqtt.ordered.user.property.{number}.key:value"
            sender.confirm("SEND", "destination:news", "destination-type:MULTICAST", *forged, body=b"body")
            publication = subscriber.expect(raw_mqtt.PUBLISH)
            assert publication.payload == b"body" and len(publication.body) < 200
