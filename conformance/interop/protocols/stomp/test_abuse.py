# SPDX-License-Identifier: Apache-2.0
"""Bad input against a running broker: its memory stays flat and another client is not disturbed.

Connections that say nothing, connections that say one byte at a time, random bytes, broken and oversized frames.
Through all of it a witness sends and receives; every one of its messages must come back, and soon.
"""

import queue
import threading
import time

import pytest

from support.abuse import BODY_KIB_MAX, Watch, held_connections, mutated, noise, throw
from support.broker import wait_until
from support.raw_stomp import RawStomp, login

CONNECT = login()


def silent(broker, randomness):
    """10,000 connections that say nothing, all held at once; the broker closes them in its own time."""
    with held_connections(broker, "stomp") as (_, summary):
        return summary


def slow(broker, randomness):
    """200 connections that each bring a frame one byte at a time, and never to its end."""
    endless = b"SEND\ndestination:abuse.slow\n" + b"header:" + b"x" * 10_000
    loris = [RawStomp(broker.port("stomp")) for _ in range(200)]
    closed = 0
    try:
        for step in range(50):
            for client in list(loris):
                try:
                    client.send(CONNECT if step == 0 and randomness.random() < 0.5 else endless[step:step + 1])
                except OSError:
                    loris.remove(client)
                    closed += 1
            time.sleep(0.1)  # the pace is the attack
        return f"200 connections for 5 s, {closed} closed by the broker"
    finally:
        for client in loris:
            client.close()


def random_bytes(broker, randomness):
    """2,000 connections with random bytes, half of them after a good CONNECT."""
    for number in range(2000):
        data = noise(randomness)
        throw(RawStomp(broker.port("stomp"), seconds=5), (CONNECT if number % 2 else b"") + data, randomness)
    return "2000 connections"


def mutations(broker, randomness):
    """2,000 good conversations with a few bytes changed, removed or doubled."""
    good = (CONNECT + b"SUBSCRIBE\nid:1\ndestination:abuse.mutated\nack:client\nselector:a = 'b'\n\n\0"
            b"BEGIN\ntransaction:t\n\n\0SEND\ndestination:abuse.mutated\ntransaction:t\ncontent-length:3\n\nabc\0"
            b"COMMIT\ntransaction:t\n\n\0ACK\nid:1\n\n\0UNSUBSCRIBE\nid:1\n\n\0DISCONNECT\nreceipt:r\n\n\0")
    for _ in range(2000):
        throw(RawStomp(broker.port("stomp"), seconds=5), mutated(good, randomness), randomness)
    return "2000 conversations"


def refused(broker, data, allowed_seconds=20):
    """Sends `data` after a good CONNECT, without end if it is a generator, and wants an ERROR or a closed socket."""
    with RawStomp(broker.port("stomp"), seconds=allowed_seconds) as client:
        client.connect()
        answers = queue.Queue()

        def listen():
            try:
                while (frame := client.frame(allowed_seconds)) is not None:
                    answers.put(frame[0])
                    if frame[0] == "ERROR":
                        return
                answers.put("closed")
            except OSError as failure:
                answers.put(f"{failure!r}")

        listener = threading.Thread(target=listen, daemon=True)
        listener.start()
        end = time.monotonic() + allowed_seconds
        try:
            for piece in data:
                if not listener.is_alive() or time.monotonic() > end:
                    break
                client.socket.sendall(piece)
        except OSError:
            pass  # the broker has closed: the listener saw why
        listener.join(max(0.0, end - time.monotonic()))
        seen = list(answers.queue)
        assert "ERROR" in seen or "closed" in seen, f"neither ERROR nor a closed socket, but {seen}"
        return "ERROR" if "ERROR" in seen else "closed"


def oversized(broker, randomness):
    """What no broker should gather in memory: each is refused with an ERROR or a closed socket."""
    megabyte = b"x" * (1 << 20)
    depth = 100_000
    send = b"SEND\ndestination:abuse.big\n"

    def subscribe(selector):
        return [b"SUBSCRIBE\nid:1\ndestination:abuse.selector\nselector:" + selector + b"\n\n\0"]

    def headers():
        yield send
        for block in range(1000):
            yield b"".join(b"h%d:x\n" % (block * 1000 + number) for number in range(1000))

    def endless(start, piece, count):
        yield start
        for _ in range(count):
            yield piece

    cases = [
        ("a million headers", headers()),
        ("a header of 64 MiB", endless(send + b"long:", megabyte, 64)),
        ("a command of 64 MiB", endless(b"SEND", megabyte, 64)),
        ("a content-length that is no number", [send + b"content-length:many\n\nx\0"]),
        ("a negative content-length", [send + b"content-length:-5\n\nx\0"]),
        ("a content-length shorter than the body", [send + b"content-length:2\n\nabcdef\0"]),
        ("a content-length beyond 64 bits", [send + b"content-length:99999999999999999999999\n\nx\0"]),
        ("an undefined escape", [send + b"bad:a\\tb\n\nx\0"]),
        ("an unknown command", [b"EXPLODE\n\n\0"]),
        ("a lower-case command", [b"send\ndestination:a\n\nx\0"]),
        ("NULs instead of a frame's end", [b"SEND\0\0\0\n\n\0"]),
        (f"a selector of {depth} brackets", subscribe(b"(" * depth + b"a = 1" + b")" * depth)),
        (f"a selector of {depth} NOTs", subscribe(b"NOT " * depth + b"TRUE")),
        (f"a selector of {depth} minus signs", subscribe(b"- " * depth + b"1 = 1")),
        (f"a selector of {depth} ORs in brackets", subscribe(b"(a = 1 OR " * depth + b"TRUE" + b")" * depth)),
        ("a second CONNECT", [CONNECT]),
    ]
    failures = []
    for name, data in cases:
        try:
            print(f"        {refused(broker, data):6}  {name}", flush=True)
        except (AssertionError, OSError) as failure:
            failures.append(f"{name}: {failure}")
            if len(failures) > 3:
                break
    assert not failures, "; ".join(failures)
    return f"{len(cases)} cases"


oversized.peak_kib = BODY_KIB_MAX


def abandoned(broker, randomness):
    """Bodies that are announced, or just begun, and left in the middle: they stream to the disk, and nothing stays."""
    megabyte = b"x" * (1 << 20)
    folder = broker.instance / "data" / "large-messages"
    for head in (b"content-length:1073741824\n\n", b"\n"):
        with RawStomp(broker.port("stomp"), seconds=20) as client:
            client.connect()
            client.socket.sendall(b"SEND\ndestination:abuse.big\n" + head)
            for _ in range(192):
                client.socket.sendall(megabyte)
    wait_until(lambda: not folder.exists() or not any(folder.glob("hind-*")), seconds=60, what="an empty large-messages folder")
    return "2 bodies of 192 MiB"


@pytest.fixture(scope="module")
def watch(share_broker, first_seed):
    with Watch(share_broker, first_seed) as watch:
        yield watch


@pytest.mark.exclusive
@pytest.mark.hind_only
@pytest.mark.parametrize("phase", [silent, slow, random_bytes, mutations, oversized, abandoned])
def test_memory_stays_flat_and_the_witness_is_served(watch, phase):
    watch.run(phase)
