# SPDX-License-Identifier: Apache-2.0
"""Bad AMQP against a running broker: what is wrong ends with the right word, its memory stays flat, another client is not disturbed.

Half-finished logins by the thousand, slow ones, random bytes, mutated conversations, values that announce gigabytes or are
nested 100,000 deep, sessions and links without number, clients that read nothing or say nothing.
"""

import struct
import time
from contextlib import suppress

import pytest

from support.abuse import BODY_KIB_MAX, GROWTH_KIB_MAX, HANDSHAKE_SECONDS, Watch, mutated, noise, throw, unfinished_logins
from support.broker import acceptor_parameters
from support.raw_amqp import (
    ACCEPTED,
    AMQP,
    ATTACH,
    BEGIN,
    CLOSE,
    DETACH,
    DISPOSITION,
    END,
    ERROR,
    FLOW,
    INIT,
    OPEN,
    OUTCOME,
    SASL,
    SOURCE,
    TARGET,
    TRANSFER,
    RawAmqp,
    described,
    encoded,
    plain,
    symbol,
    text,
    truth,
    uint,
)
from support.raw_stomp import RawStomp

IDLE_MILLIS = 1000  # on the shared port
CONVERSATIONS = 2000
DEPTH = 100_000
SESSIONS = 10_000  # that a connection may have
LINKS = 5000
BEGUN, BEGUN_MIB = 16, 32
ENDS = {DETACH: "detach", END: "end", CLOSE: "close", OUTCOME: "outcome"}
HUGE = b"\xff\xff\xff\xff"


def begin(channel=0, properties=None):
    return encoded(BEGIN, None, uint(0), uint(1 << 30), uint(1 << 30), None, None, None, properties, channel=channel)


def producer(handle=0, address="abuse.amqp", kind="queue"):
    node = described(TARGET, text(address), None, None, None, None, None, symbol(kind))
    return encoded(ATTACH, text(f"in{handle}"), uint(handle), truth(False), None, None, described(SOURCE), node, None, None, uint(0))


def consumer(handle=1, address="abuse.amqp", kind="queue", filters=None):
    node = described(SOURCE, text(address), None, None, None, None, None, None, filters, None, None, symbol(kind))
    return encoded(ATTACH, text(f"out{handle}"), uint(handle), truth(True), None, None, node, described(TARGET))


def transfer(payload, handle=0, number=0, more=False):
    return encoded(TRANSFER, uint(handle), uint(number), b"\xA0\x01t", uint(0), truth(False), truth(more), payload=payload)


def credit(count, handle=1):
    return encoded(FLOW, uint(0), uint(1 << 30), uint(0), uint(1 << 30), uint(handle), uint(0), uint(count))


LOGIN = SASL + plain("a", "a") + AMQP
UNTIL_LOGIN = LOGIN.removesuffix(AMQP)  # the handshake timeout ends with its last byte
HELLO = LOGIN + encoded(OPEN, text("abuse"))
CONVERSATION = (
    HELLO + begin() + producer() + consumer() + credit(10) + transfer(b"\0\x53\x77\xa1\3one") + transfer(b"\0\x53\x75\xa0\3two", number=1)
    + encoded(DISPOSITION, truth(True), uint(0), uint(1), truth(True), described(ACCEPTED))
    + encoded(DETACH, uint(1), truth(True)) + encoded(END) + encoded(CLOSE))


def nested(depth):
    """A list in a list in a list …"""
    return b"".join(struct.pack(">BII", 0xD0, 5 + 9 * (depth - level - 1), 1) for level in range(depth)) + b"\x45"


def half_finished(broker, randomness):
    """10,000 logins that stop in the middle, all held at once; the broker closes them in its own time."""
    return unfinished_logins(broker, "amqp", lambda _: UNTIL_LOGIN)


def slow(broker, randomness):
    """200 clients that log in one byte at a time: whoever takes too long for it is closed."""
    loris = [RawAmqp(broker.port("amqp")) for _ in range(200)]
    try:
        began, step = time.monotonic(), 0
        while loris and time.monotonic() < began + 3 * HANDSHAKE_SECONDS:
            for client in list(loris):
                try:
                    client.send(UNTIL_LOGIN[step:step + 1])
                except OSError:
                    loris.remove(client)
                    client.close()
            step = min(step + 1, len(UNTIL_LOGIN) - 2)
            time.sleep(0.5)  # the pace is the attack
        assert not loris, f"{len(loris)} may take as long as they want"
        return f"200 connections, closed after {time.monotonic() - began:.0f} s"
    finally:
        for client in loris:
            client.close()


def random_bytes(broker, randomness):
    """Random bytes from the first one on, instead of the login, behind it, and in frames."""
    for number in range(CONVERSATIONS):
        data = noise(randomness)
        if number % 2:
            data = struct.pack(">IBBH", len(data) + 8, 2, number % 4 // 2, 0) + data
        throw(RawAmqp(broker.port("amqp"), seconds=5), (b"", SASL, LOGIN, HELLO, HELLO + begin())[number % 5] + data, randomness)
    return f"{CONVERSATIONS} connections"


def mutations(broker, randomness):
    """Good conversations with a few bytes changed, removed or doubled."""
    for number in range(2 * CONVERSATIONS):
        # Half of them wrong only behind the login.
        kept = len(HELLO) * (number % 2)
        throw(RawAmqp(broker.port("amqp"), seconds=5), CONVERSATION[:kept] + mutated(CONVERSATION[kept:], randomness), randomness)
    return f"{2 * CONVERSATIONS} conversations"


def end_of(broker, data):
    """How the broker ends what this is about: `detach`, `end` or `close` with the condition, or `closed` without a word. What is around
    a link or session has to go on."""
    with RawAmqp(broker.port("amqp"), seconds=20) as client:
        with suppress(OSError):  # closed on us: why can still be read
            client.send(data)
        while (said := client.said()) is not None:
            code, fields, _ = said
            if code == OUTCOME and fields[0]:
                return f"outcome {fields[0]}"
            error = next((field[1] for field in fields if isinstance(field, tuple) and field[0] == ERROR), None)
            if code not in ENDS or error is None:
                continue
            if code == CLOSE:
                client.send(encoded(CLOSE))
                assert client.said() is None, "closed by both, the connection is still there"
            else:
                client.send(begin(9))
                client.expect(BEGIN)
            return f"{ENDS[code]} {error[0].decode()}"
        return "closed"


def selector(expression):
    """A filter by an expression of JMS."""
    described_ = b"\0" + text("apache.org:selector-filter:string", 0xA3) + b"\xb1" + struct.pack(">I", len(expression)) + expression
    inside = symbol("selector") + described_
    return struct.pack(">BII", 0xD1, len(inside) + 4, 2) + inside


DECODE, FRAMING = "close amqp:decode-error", "close amqp:connection:framing-error"
SESSION = HELLO + begin()
# What is said, and how that has to end.
CASES = {
    "another protocol": (b"GET / HTTP/1.1\r\n\r\n", "closed"),
    "AMQP 0-9-1": (b"AMQP\0\0\x09\x01", "closed"),
    "no SASL, and no frame of AMQP behind the header": (AMQP + b"\0\0\0\x01????", FRAMING),
    "an unknown mechanism": (SASL + encoded(INIT, symbol("GUESS"), kind=1), "outcome 1"),
    "4 GiB announced in the login": (SASL + HUGE + b"\2\1\0\0", "closed"),
    "4 GiB announced before open": (LOGIN + HUGE + b"\2\0\0\0", FRAMING),
    "a container id of 64 KiB": (LOGIN + encoded(OPEN, b"\xb1\0\1\0\0" + b"x" * 65536), FRAMING),
    "begin before open": (LOGIN + begin(), "close amqp:illegal-state"),
    "open twice": (HELLO + encoded(OPEN, text("abuse")), "close amqp:illegal-state"),
    "a frame of 4 GiB": (HELLO + HUGE + b"\2\0\0\0", FRAMING),
    "a frame shorter than its head": (HELLO + b"\0\0\0\7\2\0\0\0", FRAMING),
    "a frame whose body begins in its head": (HELLO + b"\0\0\0\x08\1\0\0\0", FRAMING),
    "a frame of SASL after the login": (HELLO + plain("a", "a"), FRAMING),
    "an unknown performative": (HELLO + encoded(0x2F), FRAMING),
    "a text of 4 GiB in 5 bytes": (HELLO + begin(0, b"\xb1" + HUGE), DECODE),
    "a list of 4 GiB in 5 bytes": (HELLO + begin(0, b"\xd0" + HUGE), DECODE),
    "a list of 4 billion values in 9 bytes": (HELLO + begin(0, b"\xd0\0\0\0\4" + HUGE), DECODE),
    "an array of 4 billion nulls in 10 bytes": (HELLO + begin(0, b"\xf0\0\0\0\5" + HUGE + b"\x40"), DECODE),
    f"{DEPTH} descriptors of descriptors": (HELLO + struct.pack(">IBBH", DEPTH + 8, 2, 0, 0) + b"\0" * DEPTH, DECODE),
    "a list 10,000 deep instead of a map": (HELLO + begin(0, nested(10_000)), "close amqp:invalid-field"),
    "flow on a channel without session": (HELLO + credit(1), "close amqp:illegal-state"),
    "begin twice on a channel": (SESSION + begin(), "close amqp:illegal-state"),
    "a handle above handle-max": (SESSION + producer(1 << 20), FRAMING),
    "an unknown handle, transfer": (SESSION + transfer(b"x", 7), "end amqp:session:unattached-handle"),
    "an unknown handle, flow": (SESSION + credit(1, 7), "end amqp:session:unattached-handle"),
    "an unknown handle, detach": (SESSION + encoded(DETACH, uint(7), truth(True)), "end amqp:session:unattached-handle"),
    "a handle twice": (SESSION + producer() + producer(), "end amqp:session:handle-in-use"),
    "a transfer to a consumer": (SESSION + consumer() + transfer(b"x", 1), "detach amqp:link:transfer-limit-exceeded"),
    "a selector of 50,000 brackets": (
        SESSION + consumer(filters=selector(b"(" * 50_000 + b"a = 1" + b")" * 50_000)), "detach amqp:invalid-field"),
}


def refused(broker, randomness):
    """Each with the word that the specification has for it."""
    failures = []
    for name, (data, expected) in CASES.items():
        try:
            found = end_of(broker, data)
        except (AssertionError, OSError) as failure:
            found = f"{failure!r}"
        print(f"        {found:42} {name}", flush=True)
        if found != expected:
            failures.append(f"{name}: expected {expected}, came {found}")
    assert not failures, "; ".join(failures)
    return f"{len(CASES)} cases"


def deep(broker, randomness):
    """Lists 100,000 deep as messages, on their way to a client of another protocol; what is no message is rejected."""
    body, properties = b"\0\x53\x77", b"\0\x53\x74"
    inside = text("k") + nested(5000)
    with_property = properties + struct.pack(">BII", 0xD1, len(inside) + 4, 2) + inside + body + b"\x40"
    good = [body + nested(5000), body + nested(DEPTH), with_property]
    bad = [body + b"\0\x53\1" * DEPTH + b"\x40", b"\xff" * 1000, b"\0\x53\x75\xb0" + HUGE, properties + b"\xd1\0\0\0\4" + HUGE]
    with RawAmqp(broker.port("amqp"), seconds=30) as client, RawStomp(broker.port("stomp"), seconds=30) as reader:
        client.send(SESSION + producer(address="abuse.deep"))
        client.expect(FLOW)
        for number, message in enumerate(good + bad):
            for at in range(0, len(message), 60_000):
                client.send(transfer(message[at:at + 60_000], number=number, more=at + 60_000 < len(message)))
            outcome, fields = client.expect(DISPOSITION)[4]
            if message in good:
                assert outcome == ACCEPTED, fields
            else:
                assert fields[0][1][0] == b"amqp:decode-error", fields
        reader.connect()
        reader.send("SUBSCRIBE\nid:0\ndestination:abuse.deep\nsubscription-type:ANYCAST\nack:auto\n\n\0")
        for _ in good:
            reader.expect("MESSAGE")
    return f"{len(good)} accepted, {len(bad)} rejected"


def many(broker, randomness):
    """As many sessions as a client may have, and one more; thousands of links in one session."""
    with RawAmqp(broker.port("amqp"), seconds=60) as client:
        client.send(HELLO)
        for start in range(0, SESSIONS, 100):
            client.send(b"".join(begin(channel) for channel in range(start, start + 100)))
            for _ in range(100):
                client.expect(BEGIN)
        client.send(begin(SESSIONS))
        error = client.expect(CLOSE)[0][1]
        assert error[0] == b"amqp:not-allowed", error
    with RawAmqp(broker.port("amqp"), seconds=60) as client:
        client.send(SESSION)
        for start in range(0, LINKS, 100):
            client.send(b"".join((producer, consumer)[handle % 2](handle) for handle in range(start, start + 100)))
            for _ in range(100):
                client.expect(ATTACH)
    return f"{SESSIONS} sessions, {LINKS} links"


def begun(broker, randomness):
    """Messages that cannot go to a file, begun on many links and never ended: together they take no more than one may."""
    part = bytes(60_000)
    with RawAmqp(broker.port("amqp"), seconds=30) as client:
        client.send(SESSION + b"".join(producer(handle) for handle in range(BEGUN)))
        for _ in range(BEGUN):
            client.expect(FLOW)
        for handle in range(BEGUN):
            client.send(transfer(b"\0\x53\x77\xd0\x0f\0\0\0\0\0\0\1", handle, handle, more=True))
        ended = 0
        for _ in range(BEGUN_MIB << 20 >> 16):
            client.send(b"".join(transfer(part, handle, handle, more=True) for handle in range(BEGUN)))
        client.send(begin(1))
        while (said := client.said())[0] != BEGIN:
            ended += said[0] == DETACH
        assert ended, "all of them were held"
    return f"{BEGUN} messages of {BEGUN_MIB} MiB, {ended} refused"


begun.peak_kib = BODY_KIB_MAX
# The allocator keeps some of what was freed for the next long message.
begun.keeps_kib = GROWTH_KIB_MAX


def never_reading(broker, randomness):
    """16 MiB for a client that gives credit without end and reads nothing."""
    with RawAmqp(broker.port("amqp"), seconds=30) as deaf, RawAmqp(broker.port("amqp"), seconds=30) as writer:
        deaf.send(SESSION + consumer(address="abuse.deaf", kind="topic"))
        deaf.expect(ATTACH)
        deaf.send(credit(1 << 30))
        writer.send(SESSION + producer(address="abuse.deaf", kind="topic"))
        writer.expect(FLOW)
        body = b"\0\x53\x75\xb0" + struct.pack(">I", 32 * 1024) + bytes(32 * 1024)
        for number in range(512):
            writer.send(transfer(body, number=number))
            writer.expect(DISPOSITION)
    return "512 messages of 32 KiB"


def unheard(broker, randomness):
    """A client that asks without end and reads no answer: after a while nobody reads it, either."""
    ask = encoded(FLOW, uint(0), uint(1 << 30), uint(0), uint(1 << 30), None, None, None, None, None, truth(True)) * 10_000
    with RawAmqp(broker.port("amqp"), seconds=2) as client:
        client.send(SESSION)
        asked = 0
        try:
            while asked < 1 << 28:
                client.send(ask)
                asked += len(ask)
        except TimeoutError:
            return f"{asked >> 20} MiB of questions"
    raise AssertionError("256 MiB of questions were read")


def silent(broker, randomness):
    """500 clients that fall silent once they are in: each is told so, and closed."""
    held = [RawAmqp(broker.port("core"), seconds=20) for _ in range(500)]
    try:
        for client in held:
            client.send(SESSION)
        for client in held:
            error = client.expect(CLOSE)[0][1]
            assert error[0] == b"amqp:resource-limit-exceeded", error
            assert client.said() is None, "the connection is still there"
        with RawAmqp(broker.port("core")) as polite:
            polite.send(SESSION)
            for _ in range(10):
                time.sleep(IDLE_MILLIS / 4000)
                polite.send(b"\0\0\0\x08\2\0\0\0")
            polite.send(begin(1))
            polite.expect(BEGIN)
            polite.expect(BEGIN)
        return "500 connections"
    finally:
        for client in held:
            client.close()


@pytest.fixture(scope="module")
def watch(share_broker, first_seed):
    with Watch(share_broker, first_seed, acceptor_parameters("artemis", amqpIdleTimeout=IDLE_MILLIS)) as watch:
        yield watch


@pytest.mark.exclusive
@pytest.mark.hind_only
@pytest.mark.parametrize("phase", [half_finished, slow, random_bytes, mutations, refused, deep, many, unheard, silent, never_reading, begun])
def test_memory_stays_flat_and_the_witness_is_served(watch, phase):
    watch.run(phase)
