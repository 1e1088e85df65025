# SPDX-License-Identifier: Apache-2.0
"""Pipelined requests over the interop suite's STOMP and MQTT clients. They parse little, so that the broker is the slower side."""

import itertools
import json
import socket
import struct
import uuid
from collections.abc import Iterable, Iterator
from typing import Any

from support.broker import PASSWORD, USER
from support.raw_mqtt import CONNECT, PUBLISH, SUBACK, SUBSCRIBE, RawMqtt, packet, text
from support.raw_stomp import RawStomp, encode

TIMEOUT = 300


def batches(items: Iterable[bytes], size: int) -> Iterator[list[bytes]]:
    source = iter(items)
    while batch := list(itertools.islice(source, size)):
        yield batch


def reset_on_close(connection: socket.socket) -> None:
    """A million sockets in TIME_WAIT would use up the ports."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def message(queue: str, *headers: str, size: int = 100) -> bytes:
    return encode("SEND", f"destination:{queue}", "destination-type:ANYCAST", "persistent:true", *headers, body=b"m" * size)


def subscription(address: str, *headers: str, kind: str = "ANYCAST", name: str = "") -> bytes:
    return encode("SUBSCRIBE", f"id:{name or address}", f"destination:{address}", f"subscription-type:{kind}", *headers)


class Stomp(RawStomp):
    """Bodies must not contain NUL."""

    def __init__(self, port: int) -> None:
        super().__init__(port, TIMEOUT)
        reset_on_close(self.socket)
        self.replies = ""
        # Without a heart-beat of an hour, the broker would close a connection that is idle during a long measurement.
        self.connect("1.2", "heart-beat:3600000,0")

    def read(self, command: bytes, count: int = 1) -> bytes:
        """Reads `count` frames and returns the last, which must have that command."""
        while (whole := self.buffer.count(b"\0")) < count:
            done, _, rest = self.buffer.rpartition(b"\0")
            if done.rpartition(b"\0")[2].lstrip().startswith(b"ERROR"):
                raise ConnectionError(done.rpartition(b"\0")[2].decode())
            count -= whole
            self.buffer = rest
            self.receive(most=1 << 16)
        *_, last, self.buffer = self.buffer.split(b"\0", count)
        if not last.lstrip().startswith(command):
            raise ConnectionError(f"expected {command!r}, got {last[:300]!r}")
        return last

    def pipeline(self, frames: Iterable[bytes]) -> None:
        """Sends the frames, two batches at a time, and returns when the last has its receipt."""
        outstanding = False
        for batch in batches(frames, 1000):
            batch[-1] = batch[-1].replace(b"\n", b"\nreceipt:batch\n", 1)
            self.socket.sendall(b"".join(batch))
            if outstanding:
                self.read(b"RECEIPT")
            outstanding = True
        if outstanding:
            self.read(b"RECEIPT")

    def request(self, resource: str, operation: str, *parameters: object) -> bytes:
        if not self.replies:
            self.replies = f"replies.{uuid.uuid4().hex}"
            self.pipeline([subscription(self.replies, kind="MULTICAST")])
        headers = [f"reply-to:{self.replies}", f"_AMQ_ResourceName:{resource}", f"_AMQ_OperationName:{operation}"]
        return encode("SEND", "destination:activemq.management", *headers, body=json.dumps(parameters).encode())

    def manage(self, resource: str, operation: str, *parameters: object) -> Any:
        self.socket.sendall(self.request(resource, operation, *parameters))
        head, _, body = self.read(b"MESSAGE").partition(b"\n\n")
        if b"_AMQ_OperationSucceeded:true" not in head:
            raise ConnectionError(f"{operation} failed: {body.decode()}")
        return json.loads(body)[0]


class Mqtt:
    """MQTT 3.1.1 at QoS 1. The constructor does not wait for CONNACK: the first reply is read together with it."""

    def __init__(self, port: int, client: str, clean: bool) -> None:
        self.socket = RawMqtt(port, seconds=TIMEOUT).socket
        reset_on_close(self.socket)
        flags = bytes([4, 0xC2 if clean else 0xC0, 0, 0])
        self.socket.sendall(packet(CONNECT, text("MQTT") + flags + text(client) + text(USER) + text(PASSWORD)))
        self.expected = bytearray(b"\x20\2\0\0")

    def close(self) -> None:
        self.socket.close()

    def subscribe(self, filters: list[str]) -> None:
        self.socket.sendall(packet(SUBSCRIBE, b"\0\1" + b"".join(text(each) + b"\1" for each in filters), 2))
        self.expected += packet(SUBACK, b"\0\1" + b"\1" * len(filters))

    def publish(self, topics: list[str], size: int, retain: bool = False) -> None:
        ids = [number.to_bytes(2) for number in range(1, len(topics) + 1)]
        packets = (packet(PUBLISH, text(topic) + id + b"m" * size, 2 | retain) for topic, id in zip(topics, ids, strict=True))
        self.socket.sendall(b"".join(packets))
        self.expected += b"".join(b"\x40\2" + id for id in ids)

    def confirm(self) -> None:
        """Waits until everything sent so far has been granted."""
        while self.expected:
            data = self.socket.recv(len(self.expected))
            if not data or not self.expected.startswith(data):
                raise ConnectionError(f"expected {self.expected[:20].hex()}, got {data[:20].hex()}")
            del self.expected[: len(data)]
