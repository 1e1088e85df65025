# SPDX-License-Identifier: Apache-2.0
"""Core by bytes, for what no client sends, and for scripts that need a prepared XA branch and no JVM."""

import socket
import struct
from typing import Self

EXCEPTION, NULL_RESPONSE, CREATE_SESSION, CREATE_SESSION_RESPONSE, CREATE_CONSUMER = 20, 21, 30, 31, 40
XA_START, XA_END, XA_COMMIT, XA_PREPARE, XA_RESPONSE = 51, 52, 53, 54, 55
START_SESSION, CONSUMER_CREDITS, SEND, CLOSE_CONSUMER, RECEIVE, ACKNOWLEDGE_ONE = 67, 70, 71, 74, 75, 81
# The newest version whose packets have no correlation ids.
VERSION = 129
CHANNEL = 10
# Length, type and channel. The offsets in a message count these bytes.
FRAME_HEAD = struct.Struct(">ibq")
TEXT_MESSAGE = 3


def block(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def simple_string(text: str) -> bytes:
    return block(text.encode("utf-16-le"))


def java_string(text: str) -> bytes:
    """Core's other string encoding, for ASCII."""
    encoded = text.encode("utf-16-be") if len(text) <= 8 else struct.pack(">h", len(text)) + text.encode("ascii")
    return struct.pack(">i", len(text)) + encoded


def xid(format_id: int, global_id: bytes, qualifier: bytes) -> bytes:
    return struct.pack(">i", format_id) + block(qualifier) + block(global_id)


class RawCore:
    """One connection, on which any packet may be sent."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        self.reader = self.socket.makefile("rb")
        self.socket.sendall(b"ARTEMIS")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def write(self, kind: int, body: bytes, channel: int = CHANNEL) -> None:
        self.socket.sendall(FRAME_HEAD.pack(FRAME_HEAD.size - 4 + len(body), kind, channel) + body)

    def packet(self) -> tuple[int, bytes]:
        """The kind and the body of the next packet. Raises `ConnectionError` when the broker has closed."""
        if len(head := self.reader.read(FRAME_HEAD.size)) < FRAME_HEAD.size:
            raise ConnectionError("the broker closed the connection")
        length, kind, _ = FRAME_HEAD.unpack(head)
        return kind, self.reader.read(length + 4 - FRAME_HEAD.size)

    def read(self, wanted: int) -> bytes:
        """The body of the next packet of this kind."""
        while True:
            kind, body = self.packet()
            assert kind != EXCEPTION, body
            if kind == wanted:
                return body

    def ask_for_session(self, name: str, user: str, password: str, is_xa: bool = False, window: int = -1) -> None:
        """`window` is the confirmation window."""
        login = b"\1" + java_string(user) + b"\1" + java_string(password)
        # Large message size, XA, no automatic commits, the window, no pre-acknowledgement, no default address.
        options = struct.pack(">i???i??", 102400, is_xa, False, False, window, False, False)
        self.write(CREATE_SESSION, java_string(name) + struct.pack(">qi", CHANNEL, VERSION) + login + options, channel=1)


class XaSession(RawCore):
    """One connection with one XA session. Every method waits for the broker's answer."""

    def __init__(self, port: int, user: str, password: str) -> None:
        super().__init__(port)
        self.ask_for_session("xa", user, password, is_xa=True)
        self.read(CREATE_SESSION_RESPONSE)
        self.write(START_SESSION, b"")

    def xa(self, kind: int, body: bytes) -> None:
        self.write(kind, body)
        answer = self.read(XA_RESPONSE)
        assert answer[0] == 0, f"XA packet {kind} failed: {answer!r}"

    def start(self, branch: bytes) -> None:
        self.xa(XA_START, branch)

    def prepare(self, branch: bytes) -> None:
        self.xa(XA_END, branch + b"\0")
        self.xa(XA_PREPARE, branch)

    def commit(self, branch: bytes) -> None:
        self.xa(XA_COMMIT, branch + b"\0")

    def send(self, address: str, text: str) -> None:
        """Sends a durable text message without properties."""
        body = b"\1" + simple_string(text)
        head = struct.pack(">q?", 0, True) + simple_string(address) + struct.pack(">?b?qqb?", False, TEXT_MESSAGE, True, 0, 0, 4, False)
        self.write(SEND, struct.pack(">i", FRAME_HEAD.size + len(body)) + body + head + b"\1")
        self.read(NULL_RESPONSE)

    def consume_one(self, queue: str) -> None:
        """Acknowledges the first message of the queue."""
        consumer = struct.pack(">q", 0)
        self.write(CREATE_CONSUMER, consumer + simple_string(queue) + b"\0\0\0")
        self.write(CONSUMER_CREDITS, consumer + struct.pack(">i", 1))
        message = self.read(RECEIVE)
        head = 4 + int.from_bytes(message[:4], "big") - FRAME_HEAD.size
        self.write(ACKNOWLEDGE_ONE, consumer + message[head:head + 8] + b"\1")
        self.read(NULL_RESPONSE)
        self.write(CLOSE_CONSUMER, consumer)
        self.read(NULL_RESPONSE)
