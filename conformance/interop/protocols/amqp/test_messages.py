# SPDX-License-Identifier: Apache-2.0
"""What a message consists of, and that it arrives as it was sent."""

import time

from proton import Delivery, Message, symbol

from support.broker import wait_until
from support.qpid_proton import Capability, Client

QUEUE = Capability("queue")
HEADER = bytes.fromhex("005370 c00201 41")  # durable
DATA, SEQUENCE, VALUE, FOOTER = (bytes.fromhex(f"0053{code}") for code in ("75", "76", "77", "78"))
PROPERTIES = bytes.fromhex("005373 c00a01 a107") + b"an-id-7"
APPLICATION_PROPERTIES = bytes.fromhex("005374")
SIZE = 10 * 1024 * 1024

# Every encoding of every primitive type, and a described value.
VALUES = {
    "null": "40", "boolean": "5601", "true": "41", "false": "42", "ubyte": "50ff", "ushort": "60fffe",
    "uint": "70000000ff", "smalluint": "52ff", "uint0": "43", "ulong": "80ffffffffffffffff", "smallulong": "53ff", "ulong0": "44",
    "byte": "5180", "short": "618000", "int": "7180000000", "smallint": "5480", "long": "818000000000000000", "smalllong": "5580",
    "float": "727fc00000", "double": "82fff0000000000000", "decimal32": "7422500001", "decimal64": "842238000000000001",
    "decimal128": "9422080000000000000000000000000001", "char": "730001f600", "timestamp": "83ffffffffffffffff",
    "uuid": "98000102030405060708090a0b0c0d0e0f", "binary8": "a003000102", "binary32": "b000000003000102", "string8": "a104f09f9880",
    "string32": "b100000002c3a9", "symbol8": "a303616263", "symbol32": "b300000003616263", "list0": "45", "list8": "c0040254ff41",
    "list32": "d0000000070000000254 0141", "map8": "c10602a1016b5401", "map32": "d10000000900000002a1016b5401",
    "array8": "e00402540102", "array32": "f00000000700000002540102", "described": "00a3036f6464c0030154 07",
}


def there_and_back(client, queue, sections):
    """Sends these sections behind a header; what comes must end with them, byte for byte."""
    sender, receiver = client.sender(queue, QUEUE), client.receiver(queue, QUEUE)
    for name, section in sections.items():
        outcome = sender.send(HEADER + section)
        assert outcome.state == Delivery.ACCEPTED, f"{name}: expected accepted, came {outcome}"
        received = receiver.accept()
        assert received.encoded.endswith(section), f"{name}: expected {section[-100:].hex()}, came {received.encoded[-100:].hex()}"


def test_values(broker):
    """a value of every type, in every encoding → the same bytes"""
    with Client(broker) as client:
        there_and_back(client, "values", {name: VALUE + bytes.fromhex(value) for name, value in VALUES.items()})


def test_sections(broker):
    """data, several data sections, sequences, a footer → the same bytes"""
    small, binary = bytes.fromhex("a003000102"), bytes.fromhex("b000000100") + bytes(range(256))
    sequence = bytes.fromhex("c0040254ff41")
    footer = FOOTER + bytes.fromhex("c10a02a305782d63726354 07")
    with Client(broker) as client:
        there_and_back(client, "sections", {
            "data": DATA + small, "two data": DATA + small + DATA + binary, "sequence": SEQUENCE + sequence,
            "two sequences": SEQUENCE + sequence + SEQUENCE + bytes.fromhex("45"), "empty data": DATA + bytes.fromhex("a000"),
            "footer": DATA + small + footer, "properties and footer": PROPERTIES + DATA + small + footer})


def test_application_properties(broker):
    """application properties of every simple type → the same bytes"""
    compound = ("list", "map", "array", "described")
    entries = [b"\xa1" + bytes([len(name)]) + name.encode() + bytes.fromhex(value)
               for name, value in VALUES.items() if not name.startswith(compound)]
    inside = (2 * len(entries)).to_bytes(4, "big") + b"".join(entries)
    encoded = APPLICATION_PROPERTIES + b"\xd1" + len(inside).to_bytes(4, "big") + inside
    with Client(broker) as client:
        there_and_back(client, "application-properties", {"all": encoded + VALUE + bytes.fromhex("40")})


def test_described(broker):
    """header, properties and message annotations → arrive as they were sent; delivery annotations are for the broker only"""
    sent = Message(
        body="all", durable=True, priority=7, ttl=60, id="id-1", user_id=b"somebody", subject="subject", reply_to="answers",
        correlation_id=b"\x01\x02", content_type="text/plain", content_encoding="identity", group_id="group", group_sequence=3,
        reply_to_group_id="other", properties={"colour": "red"},
        annotations={symbol("x-opt-mine"): "kept", symbol("x-opt-number"): 7}, instructions={symbol("x-opt-hop"): "one"})
    with Client(broker) as client:
        queue = "described"
        client.send(queue, sent, options=[QUEUE])
        found = client.receiver(queue, QUEUE).accept().message
        for name in ("durable", "priority", "ttl", "id", "user_id", "subject", "reply_to", "correlation_id", "content_type",
                     "content_encoding", "group_id", "group_sequence", "reply_to_group_id", "properties", "body"):
            expected, came = getattr(sent, name), getattr(found, name)
            assert came == expected or name == "ttl" and 0 < came <= expected, f"{name}: expected {expected!r}, came {came!r}"
        kept = {name: found.annotations.get(name) for name in sent.annotations}
        assert kept == sent.annotations, f"expected {sent.annotations}, came {found.annotations}"
        assert symbol("x-opt-hop") not in (found.instructions or {}), f"expected no x-opt-hop, came {found.instructions}"


def test_large(broker):
    """10 MiB, and frames of 1 KiB → the same bytes"""
    queue = "large"
    body = bytes(number * 31 % 251 for number in range(1024)) * (SIZE // 1024)
    with Client(broker) as client:
        there_and_back(client, queue, {"10 MiB": DATA + b"\xb0" + SIZE.to_bytes(4, "big") + body})
    with Client(broker, max_frame_size=1024) as client:
        there_and_back(client, queue, {"300 KB": DATA + b"\xb0" + (300 * 1024).to_bytes(4, "big") + body[:300 * 1024]})


def test_aborted(broker):
    """a delivery is aborted → nothing of it arrives, the link goes on"""
    with Client(broker) as client:
        queue = "aborted"
        sender = client.sender(queue, QUEUE)
        delivery = sender.start(HEADER + DATA + b"\xb0" + SIZE.to_bytes(4, "big") + bytes(200_000))
        client.wait(lambda: client.session.outgoing_bytes == 0, "the first part to be sent")
        delivery.abort()
        assert sender.send("whole").state == Delivery.ACCEPTED
        assert client.take(queue) == ["whole"]


def test_in_turns(broker):
    """two links send their frames in turns → each message is whole"""
    with Client(broker) as client:
        queues = ["turns-a", "turns-b"]
        senders = [client.sender(queue, QUEUE) for queue in queues]
        start = HEADER + DATA + b"\xb0" + (200_000).to_bytes(4, "big")
        deliveries = [sender.start(start + letter * 100_000) for sender, letter in zip(senders, (b"a", b"b"), strict=True)]
        client.wait(lambda: client.session.outgoing_bytes == 0, "the first halves to be sent")
        for sender, delivery, letter in zip(senders, deliveries, (b"a", b"b"), strict=True):
            outcome = sender.finish(delivery, letter * 100_000)
            assert outcome.state == Delivery.ACCEPTED, outcome
        for queue, letter in zip(queues, (b"a", b"b"), strict=True):
            assert client.receiver(queue, QUEUE).accept().encoded.endswith(start[len(HEADER):] + letter * 200_000), f"{letter} has changed"


def test_duplicate(broker):
    """a duplicate id again → accepted and dropped"""
    with Client(broker) as client:
        queue = "duplicate"
        client.send(queue, *(Message(body=body, durable=True, properties={"_AMQ_DUPL_ID": identity})
                             for body, identity in (("first", "1"), ("again", "1"), ("second", "2"))), options=[QUEUE])
        assert client.take(queue) == ["first", "second"]


def test_scheduled(broker):
    """x-opt-delivery-delay and x-opt-delivery-time → the message comes when it is time"""
    with Client(broker) as client:
        queue = "scheduled"
        receiver = client.receiver(queue, QUEUE)
        began = time.time()
        client.send(queue, Message(body="delay", annotations={symbol("x-opt-delivery-delay"): 600}),
                    Message(body="time", annotations={symbol("x-opt-delivery-time"): int((began + 0.3) * 1000)}), "now", options=[QUEUE])
        assert receiver.bodies(3) == ["now", "time", "delay"]
        assert time.time() - began >= 0.6, f"expected after 0.6 s, came after {time.time() - began:.2f} s"


def test_expired(broker):
    """a time to live is over → in the expiry queue, saying where it was"""
    with Client(broker) as client:
        queue = "expired"
        client.send(queue, Message(body="late", ttl=0.05, durable=True), options=[QUEUE])
        over = time.time() + 0.05
        wait_until(lambda: time.time() > over, what="the end of its time")
        assert client.take(queue) == []
        expired_messages = client.receiver("ExpiryQueue", QUEUE)
        while (found := expired_messages.accept().message).annotations.get("x-opt-ORIG-QUEUE") != queue:
            pass
        assert found.body == "late" and found.annotations.get("x-opt-ACTUAL-EXPIRY"), found


def test_durability(broker):
    """a message that names no durability → is not durable, one that does is"""
    with Client(broker) as client:
        queue = "durability"
        client.send(queue, Message(body="a"), Message(body="b", durable=True), options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        assert [receiver.accept().message.durable for _ in range(2)] == [False, True]
