# SPDX-License-Identifier: Apache-2.0
"""Runs bad input against a broker while a well-behaved client uses it, and checks that client and the broker's memory."""

import random
import resource
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Self

import pytest

from support.broker import Broker, Change, wait_until
from support.raw_amqp import RawAmqp
from support.raw_mqtt import RawMqtt
from support.raw_stomp import RawStomp

SILENT = 10_000
SPARE_FILES = 500
HANDSHAKE_SECONDS = 10  # the acceptor's default
SILENT_KIB_MAX = 8  # resident memory per connection that says nothing
GROWTH_KIB_MAX = 64 * 1024  # that may stay, and that may be there for a moment, over what was resident before
BODY_KIB_MAX = 100 * 1024  # a client that is let in may send one body of this size (and be refused beyond it)
WARM_UP_TRIPS = 40  # so that the memory of ordinary traffic is not counted as growth
WITNESS_SECONDS_MAX = 3.0  # on a shared machine; undisturbed it is milliseconds

# Sends bad input and returns a summary. Its attributes `keeps_kib` and `peak_kib`, if any, raise the limits of memory.
Phase = Callable[[Broker, random.Random], str]


class Witness(threading.Thread):
    """A polite client: one message there and back at a time, each timed."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.client = RawStomp(port, seconds=30)
        self.client.connect()
        self.client.send("SUBSCRIBE\nid:0\ndestination:abuse.witness\nsubscription-type:ANYCAST\nack:auto\n\n\0")
        self.trips = 0
        self.slowest = 0.0
        self.failure: BaseException | None = None
        self.ending = threading.Event()

    def run(self) -> None:
        try:
            while not self.ending.wait(0.01):
                began = time.monotonic()
                body = str(self.trips)
                self.client.send(f"SEND\ndestination:abuse.witness\ndestination-type:ANYCAST\n\n{body}\0")
                frame = self.client.expect("MESSAGE")
                assert frame.body.decode() == body, (frame, body)
                self.slowest = max(self.slowest, time.monotonic() - began)
                self.trips += 1
        except BaseException as failure:  # noqa: BLE001 - the test's thread reports it
            self.failure = failure

    def judge(self) -> tuple[int, float]:
        """What it saw since it was last asked."""
        if self.failure:
            raise AssertionError(f"the witness was disturbed: {self.failure!r}")
        trips, slowest, self.trips, self.slowest = self.trips, self.slowest, 0, 0.0
        assert trips > 0, "the witness got nothing through"
        assert slowest <= WITNESS_SECONDS_MAX, f"the witness waited {slowest:.2f} s"
        return trips, slowest

    def end(self) -> None:
        self.ending.set()
        self.join(35)
        self.client.close()


def mutated(original: bytes, randomness: random.Random) -> bytes:
    """The same with a few bytes changed, removed or doubled."""
    data = bytearray(original)
    for _ in range(randomness.randrange(1, 6)):
        at = randomness.randrange(len(data))
        change = randomness.randrange(3)
        if change == 0:
            data[at] = randomness.randrange(256)
        elif change == 1:
            del data[at:at + randomness.randrange(1, 20)]
        else:
            data[at:at] = data[at:at + randomness.randrange(1, 20)]
        data = data or bytearray(b"\0")
    return bytes(data)


def noise(randomness: random.Random) -> bytes:
    """Random bytes, from one to several TCP segments."""
    return randomness.randbytes(randomness.choice([1, 7, 100, 2000, 20_000]))


def throw(client: RawAmqp | RawMqtt | RawStomp, data: bytes, randomness: random.Random) -> None:
    """Sends and closes the client: at once, or after an answer or a short wait. The broker may close first, or stay silent."""
    with client, suppress(OSError):
        client.send(data)
        if randomness.random() < 0.2:
            client.socket.settimeout(0.05)
            client.socket.recv(4096)


def silent_count() -> int:
    """How many connections a phase holds at once. Skips the test if this process may not open so many."""
    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] - SPARE_FILES < SILENT:
        pytest.skip(f"{SILENT} connections need more open files than the system allows")
    return SILENT


@contextmanager
def held_connections(broker: Broker, protocol: str, sent: Callable[[int], bytes] | None = None) -> Iterator[tuple[list[socket.socket], str]]:
    """Holds `SILENT` connections that each send `sent(number)` or nothing, and checks their memory. Yields them and a summary."""
    count = silent_count()
    before = broker.memory_kib()
    held = []
    with ExitStack() as stack:
        for number in range(count):
            # Loopback has 28,000 ports for one pair of addresses; several addresses leave no port in TIME_WAIT behind us.
            one = socket.create_connection(("127.0.0.1", broker.port(protocol)), 10, (f"127.0.0.{2 + number % 8}", 0))
            held.append(stack.enter_context(one))
            if sent:
                one.sendall(sent(number))
        per_connection = (broker.memory_kib() - before) / count
        assert per_connection <= SILENT_KIB_MAX, f"{per_connection:.1f} KiB resident per connection without a login"
        yield held, f"{count} connections, {per_connection:.2f} KiB each"


def unfinished_logins(broker: Broker, protocol: str, login: Callable[[int], bytes]) -> str:
    """Holds connections that each send only a part of `login(number)`, until the broker has closed them all."""

    def part(number: int) -> bytes:
        whole = login(number)
        return whole[:1 + number % (len(whole) - 1)]

    with held_connections(broker, protocol, part) as (held, summary):
        end = time.monotonic() + 3 * HANDSHAKE_SECONDS
        for one in held:
            one.settimeout(max(0.01, end - time.monotonic()))
            with suppress(ConnectionError):
                while one.recv(1000):
                    pass
        return f"{summary}, all closed by the broker"


class Watch:
    """One broker and its witness, for all phases of a module. Growth is measured from before the first phase."""

    def __init__(self, start: Callable[..., Broker], seed: int, configure: Change | None = None) -> None:
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.seed = seed
        self.broker = start(configure=configure)
        self.witness = Witness(self.broker.port("stomp"))
        self.witness.start()
        wait_until(lambda: self.witness.trips >= WARM_UP_TRIPS, 30, "the witness's first trips")
        self.before = self.broker.memory_kib()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.witness.end()

    def run(self, phase: Phase) -> None:
        print(f"seed {self.seed}")
        broker, before = self.broker, self.before
        exact = broker.reset_peak()
        outcome = phase(broker, random.Random(f"{self.seed} {phase.__name__}"))
        broker.assert_alive()
        trips, slowest = self.witness.judge()
        peak = broker.memory_kib("VmHWM" if exact else "VmRSS")
        line = (f"{outcome}; witness {trips} trips, slowest {slowest * 1000:.0f} ms; "
                f"resident {before >> 10} MiB before, {peak >> 10} MiB at most")
        kept = GROWTH_KIB_MAX + getattr(phase, "keeps_kib", 0)
        assert peak - before <= kept + getattr(phase, "peak_kib", 0), f"memory is not flat: {line}"
        wait_until(lambda: broker.memory_kib() - before <= kept, 5, f"giving back memory: {line}")
        print(line)
