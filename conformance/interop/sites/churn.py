# SPDX-License-Identifier: Apache-2.0
"""The load of the soak. A cycle uses new connections and new names, and leaves nothing behind but its stragglers."""

import time

from sites.linked import addresses
from support import qpid_proton
from support.broker import PASSWORD, USER, Broker, address_setting, changes, core_settings
from support.raw_core import XaSession, xid
from support.raw_mqtt import DISCONNECT, PUBACK, PUBLISH, RawMqtt, packet
from support.raw_openwire import RawOpenWire, accepted
from support.raw_stomp import RawStomp, encode

SECONDS = 60
PARKED = "parked"
# A cycle has so many bursts of passing messages. One straggler can follow each.
BURSTS, BURST = 10, 20
# The caches and files are small, so that they reach their limits early.
SETTINGS = changes(
    addresses(f"orders paged branches {PARKED}"),
    address_setting("paged", max_size_messages=10, page_size_bytes=20_000, address_full_policy="PAGE"),
    address_setting("late.#", expiry_address=""),
    core_settings(max_disk_usage=99, journal_file_size="1M", id_cache_size=100, address_queue_scan_period=200, message_expiry_scan_period=200),
    lambda xml: xml.replace("<auto-delete-queues>false", "<auto-delete-queues>true").replace("<auto-delete-addresses>false", "<auto-delete-addresses>true"),
)


def send(queue: str, size: int, *headers: str) -> bytes:
    return encode("SEND", f"destination:{queue}", "destination-type:ANYCAST", "persistent:true", f"content-length:{size}", *headers, body=b"x" * size)


def produce(broker: Broker, *frames: bytes) -> None:
    with RawStomp(broker.port("stomp"), SECONDS) as client:
        client.connect()
        client.send(b"".join(frames))
        client.confirm("DISCONNECT")


def consume(broker: Broker, queue: str, count: int) -> None:
    """Fails unless the queue has exactly so many messages."""
    with RawStomp(broker.port("stomp"), SECONDS) as client:
        client.connect()
        client.send(encode("SUBSCRIBE", "id:0", f"destination:{queue}", "subscription-type:ANYCAST", "ack:client-individual", "consumer-window-size:-1"))
        for _ in range(count):
            client.send(encode("ACK", f"id:{client.expect('MESSAGE').headers['ack']}"))
        client.confirm("DISCONNECT")


def traffic(broker: Broker, stragglers: int) -> None:
    produce(broker, *(send("orders", 2_000) * BURST + send(PARKED, 300) * (it < stragglers) for it in range(BURSTS)))
    consume(broker, "orders", BURSTS * BURST)


def files(broker: Broker, _name: str) -> None:
    """Pages and a large message."""
    produce(broker, send("paged", 1_000) * 50, send("paged", 150_000))
    consume(broker, "paged", 51)


def transactions(broker: Broker, name: str) -> None:
    """A commit with duplicate ids, a rollback, and two XA branches."""
    for end in ("COMMIT", "ABORT"):
        sends = (send("orders", 100, "transaction:t", f"_AMQ_DUPL_ID:{name}-{end}-{it}") for it in range(10))
        produce(broker, encode("BEGIN", "transaction:t"), *sends, encode(end, "transaction:t"))
    consume(broker, "orders", 10)
    with XaSession(broker.port("core"), USER, PASSWORD) as session:
        for is_send in (True, False):
            branch = xid(1, name.encode(), bytes([is_send]))
            session.start(branch)
            if is_send:
                session.send("branches", name)
            else:
                session.consume_one("branches")
            session.prepare(branch)
            session.commit(branch)


def queues(broker: Broker, name: str) -> None:
    """A temporary queue, and an auto-created one that a consumer empties."""
    with qpid_proton.Client(broker) as client:
        replies = client.receiver(None, qpid_proton.Shape(qpid_proton.dynamic))
        client.send(replies.address, name)
        assert replies.accept().body == name
    with RawOpenWire(broker.port("core"), name=name) as producer:
        assert accepted(producer.open().send(f"jobs.{name}", b"job"))
    consume(broker, f"jobs.{name}", 1)


def sessions(broker: Broker, name: str) -> None:
    """An MQTT session that gets a message while it is away, and then ends."""
    with RawMqtt(broker.port("mqtt"), seconds=SECONDS) as device:
        device.connect(name, p17=600)
        device.subscribe(f"commands/{name}")
        device.send(packet(DISCONNECT))
        assert device.closed()
    publish(broker, f"commands/{name}")
    with RawMqtt(broker.port("mqtt"), seconds=SECONDS) as device:
        assert device.connect(name, clean=False).present
        device.answer(PUBACK, device.expect(PUBLISH).id)
        device.send(packet(DISCONNECT))
        assert device.closed()


def unused(broker: Broker, name: str) -> None:
    """A topic without subscribers, and a queue whose only message expires."""
    publish(broker, f"readings/{name}")
    produce(broker, send(f"late.{name}", 100, f"expires:{int(time.time() * 1000) + 200}"))


def publish(broker: Broker, topic: str) -> None:
    with RawMqtt(broker.port("mqtt"), seconds=SECONDS) as client:
        client.connect("")
        client.publish(topic, "1")
        client.expect(PUBACK)


KINDS = {it.__name__: it for it in (files, transactions, queues, sessions, unused)}
