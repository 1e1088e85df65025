# SPDX-License-Identifier: Apache-2.0
"""Many numbered messages over STOMP as fast as Python can: sent in blocks with a receipt each, read back and checked.

A stream is what one producer sends to one queue; its messages count up from 0. A receipt speaks for every message of
its connection before it.
"""

import multiprocessing
import re
import time
from collections.abc import Callable, Mapping, Sequence
from multiprocessing.connection import Connection
from multiprocessing.synchronize import Event
from typing import Any

from support.raw_stomp import RawStomp, encode

FILLER = bytes(range(32, 127)) * 1200
RECEIPT = re.compile(rb"\nreceipt-id:([^\n]+)\n")
ACK = re.compile(rb"\nack:([^\n]+)\n")
STALL_SECONDS = 60
fork = multiprocessing.get_context("fork")


def connect(port: int) -> RawStomp:
    connection = RawStomp(port, STALL_SECONDS)
    connection.connect()
    return connection


def subscribe(connection: RawStomp, queue: str, *headers: str, ack: str = "client", window: int = 1 << 20) -> None:
    connection.send(encode("SUBSCRIBE", f"id:{queue}", f"destination:{queue}", "subscription-type:ANYCAST", f"ack:{ack}",
                           f"consumer-window-size:{window}", *headers))


def acknowledgement(message: bytes, *headers: str) -> bytes:
    return encode("ACK", f"id:{ACK.findall(message)[0].decode()}", *headers)


def head_of(queue: str) -> bytes:
    return f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\npersistent:true\n".encode()


class Blocks:
    """Blocks of messages, not more than a few without their receipt."""

    def __init__(self, connection: RawStomp, ahead: int = 8) -> None:
        self.connection = connection
        self.ahead = ahead
        self.waiting: list[Any] = []

    def send(self, data: bytes, mark: Any) -> list[Any]:
        """Sends a block whose last message wants a receipt; returns the marks of the blocks whose receipts came."""
        self.connection.send(data)
        self.waiting.append(mark)
        return self.receipts(self.ahead - 1)

    def receipts(self, left: int = 0) -> list[Any]:
        """Waits until no more than `left` blocks are without receipt."""
        done = []
        while len(self.waiting) > left:
            for frame in self.connection.frames():
                if RECEIPT.search(frame):
                    done.append(self.waiting.pop(0))
        return done


class Pace:
    """So many a second and no more; as fast as it goes without a rate."""

    def __init__(self, a_second: float | None) -> None:
        self.a_second = a_second
        self.began = time.monotonic()
        self.count = 0

    def wait_for(self, count: int) -> None:
        """Until it is time for so many more."""
        if self.a_second:
            time.sleep(max(0, self.began + self.count / self.a_second - time.monotonic()))
        self.count += count


def fill(port: int, queue: str, count: int, body: bytes = b"x" * 1024, block: int = 1000, last_headers: str = "", more: bytes = b"",
         a_second: float | None = None) -> float:
    """Sends `count` equal messages; the last may have headers of its own. The seconds that took."""
    connection = connect(port)
    head = head_of(queue) + more
    plain = head + b"\n" + body + b"\0"
    marked = head + b"receipt:block\n\n" + body + b"\0"
    last = head + b"receipt:block\n" + last_headers.encode() + b"\n" + body + b"\0"
    whole = plain * (block - 1) + marked
    blocks = Blocks(connection)
    pace = Pace(a_second)
    began = time.monotonic()
    left = count
    while left > block:
        pace.wait_for(block)
        blocks.send(whole, None)
        left -= block
    blocks.send(plain * (left - 1) + last, None)
    blocks.receipts()
    connection.close()
    return time.monotonic() - began


def drain(port: int, queue: str, count: int, seconds: float = STALL_SECONDS, a_second: float | None = None) -> tuple[float, float]:
    """Reads and acknowledges `count` messages. The seconds that took, and those until the first message."""
    connection = connect(port)
    began = time.monotonic()
    subscribe(connection, queue, window=1 << 17 if a_second else 1 << 20)
    pace = Pace(a_second)
    got, first = 0, 0.0
    while got < count:
        frames = connection.frames(seconds)
        messages = [frame for frame in frames if frame.startswith(b"MESSAGE")]
        if messages:
            first = first or time.monotonic() - began
            got += len(messages)
            pace.wait_for(len(messages))
            connection.send(acknowledgement(messages[-1], *["receipt:last"] * (got >= count)))
    while not any(RECEIPT.search(frame) for frame in connection.frames(seconds)):
        pass
    connection.close()
    return time.monotonic() - began, first


class Sent:
    """What one producer has sent to one queue: numbers that are safe, and numbers nobody knows about."""

    def __init__(self) -> None:
        self.next = 0
        self.safe = 0
        self.unknown: list[tuple[int, int]] = []

    def broken(self) -> None:
        """The broker was killed: what had no receipt may be there or not."""
        if self.safe < self.next:
            self.unknown.append((self.safe, self.next))
        self.safe = self.next

    def may_miss(self, low: int, high: int) -> bool:
        """Whether none of the numbers from `low` to below `high` is known to be safe."""
        for begin, end in self.unknown:
            if begin <= low < end:
                low = end
        return low >= high


def body_of(producer: int, number: int, sizes: Sequence[int]) -> bytes:
    head = b"%d %d " % (producer, number)
    return head + FILLER[:sizes[number % len(sizes)] - len(head)]


def produce(port: int, producer: int, sent: Mapping[str, Sent], sizes: Sequence[int], block: int, stopping: Event, bytes_sent: Any,
            a_second: float | None = None) -> bool:
    """Sends blocks to the queues in turn, so many bytes a second or as fast as it goes, until told to stop or the broker is
    gone. Whether it was told to."""
    pace = Pace(a_second)
    try:
        connection = connect(port)
        blocks = Blocks(connection)
        while not stopping.is_set():
            for queue, stream in sent.items():
                head = head_of(queue)
                numbers = range(stream.next, stream.next + block)
                bodies = [body_of(producer, number, sizes) for number in numbers]
                data = b"".join([b"%b\n%b\0" % (head, body) for body in bodies[:-1]])
                data += b"%breceipt:r\n\n%b\0" % (head, bodies[-1])
                pace.wait_for(len(data))
                stream.next += block
                for done, until in blocks.send(data, (stream, stream.next)):
                    done.safe = until
                with bytes_sent.get_lock():
                    bytes_sent.value += len(data)
        for done, until in blocks.receipts():
            done.safe = until
        connection.close()
        return True
    except ConnectionError:
        for stream in sent.values():
            stream.broken()
        return False


class Read:
    """What has come out of one stream.

    Everything before `acknowledged` must not come again; what came later may, once the connection is lost.
    """

    def __init__(self) -> None:
        self.next = 0
        self.acknowledged = 0
        self.again = True

    def begin(self) -> None:
        """A new subscription: what was not acknowledged for certain may come again."""
        self.again = True

    def came(self, number: int, sent: Sent) -> None:
        if self.again and self.acknowledged <= number <= self.next:
            # What lies before it was acknowledged, if not for certain.
            self.next = number
        self.again = False
        assert number >= self.next, f"message {number} came twice, or out of order: {self.next} was next"
        if number > self.next:
            assert sent.may_miss(self.next, number), f"messages {self.next} to {number - 1} are lost"
        self.next = number + 1


def consume(port: int, queue: str, sent: Sequence[Sent], read: Sequence[Read], sizes: Sequence[int], stopping: Event | None,
            a_second: float | None = None) -> int:
    """Reads a queue, checks every message, acknowledges with receipts. Ends when told to, when the broker is gone, or
    (without `stopping`) when every stream is at its end."""
    for stream in read:
        stream.begin()
    count = 0
    try:
        connection = connect(port)
        began = time.monotonic()
        subscribe(connection, queue, window=1 << 16 if a_second else 1 << 20)
        waiting: list[list[int]] = []
        while not (stopping and stopping.is_set()) and not (
                stopping is None and all(stream.next == of.next for stream, of in zip(read, sent, strict=True))):
            last = None
            try:
                frames = connection.frames(1 if stopping else STALL_SECONDS)
            except TimeoutError:
                assert stopping, f"nothing came for {STALL_SECONDS} s: {[(r.next, s.next) for r, s in zip(read, sent, strict=True)]}"
                continue
            for frame in frames:
                head, _, body = frame.partition(b"\n\n")
                if head.startswith(b"MESSAGE\n"):
                    producer, number = map(int, body.split(b" ", 2)[:2])
                    assert body == body_of(producer, number, sizes), f"{queue}: {producer} {number} was changed"
                    read[producer].came(number, sent[producer])
                    last = head + b"\n"
                    count += 1
                elif RECEIPT.search(frame):
                    for stream, until in zip(read, waiting.pop(0), strict=True):
                        stream.acknowledged = until
            if last:
                connection.send(acknowledgement(last, "receipt:a"))
                waiting.append([stream.next for stream in read])
            if a_second:
                time.sleep(max(0, began + count / a_second - time.monotonic()))
        while waiting:
            for frame in connection.frames():
                if RECEIPT.search(frame):
                    for stream, until in zip(read, waiting.pop(0), strict=True):
                        stream.acknowledged = until
        connection.close()
    except ConnectionError:
        assert stopping, "the broker closed the connection"
    return count


class Task:
    """A function in a process of its own; `result` is what it returned and what became of its arguments."""

    def __init__(self, function: Callable[..., object], *arguments: object) -> None:
        self.here, there = fork.Pipe(duplex=False)
        self.process = fork.Process(target=self.run, args=(there, function, arguments), daemon=True)
        self.process.start()
        there.close()

    @staticmethod
    def run(there: Connection, function: Callable[..., object], arguments: Sequence[object]) -> None:
        try:
            there.send((function(*arguments), [one for one in arguments if isinstance(one, (dict, list))], None))
        except BaseException as failure:  # noqa: BLE001 - the parent process reports it
            there.send((None, [], f"{type(failure).__name__}: {failure}"))

    def result(self) -> tuple[Any, list[Any]]:
        value, arguments, failure = self.here.recv()
        self.process.join()
        assert failure is None, failure
        return value, arguments
