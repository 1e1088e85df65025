# SPDX-License-Identifier: Apache-2.0
"""OpenWire written byte by byte (version 12, loose encoding), for what no client library would send."""

import socket
import ssl
import struct
import uuid
from contextlib import suppress
from typing import Self

WIRE_FORMAT_INFO, BROKER_INFO, CONNECTION_INFO, SESSION_INFO, CONSUMER_INFO, PRODUCER_INFO = range(1, 7)
DESTINATION_INFO, KEEP_ALIVE, CONNECTION_CONTROL, DISPATCH, ACK, BYTES_MESSAGE, OBJECT_MESSAGE = 8, 10, 18, 21, 22, 24, 26
RESPONSE, EXCEPTION_RESPONSE, INTEGER_RESPONSE = 30, 31, 34
NULL = b"\0"


def sized(frame: bytes) -> bytes:
    return struct.pack(">i", len(frame)) + frame


def string(text: str) -> bytes:
    return b"\1" + struct.pack(">H", len(text)) + text.encode("ascii")


def binary(data: bytes | None) -> bytes:
    return NULL if data is None else b"\1" + sized(data)


def nested(kind: int, fields: bytes) -> bytes:
    return bytes([1, kind]) + fields


def queue(name: str) -> bytes:
    return nested(100, string(name))


def wire_format_info(**options: int) -> bytes:
    entries = b"".join(string(name)[1:] + (bytes([1, value]) if isinstance(value, bool) else struct.pack(">bq", 6, value))
                       for name, value in options.items())
    return sized(b"\1ActiveMQ" + struct.pack(">i", 12) + binary(struct.pack(">i", len(options)) + entries))


class RawOpenWire:
    """A connection that has negotiated its wire format. It has at most one session, producer and consumer."""

    def __init__(self, port: int, tls: ssl.SSLContext | None = None, name: str = "", **options: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.input = self.socket.makefile("rb")
        self.name = name or f"ID:{uuid.uuid4()}"
        self.connection = nested(120, string(self.name))
        self.producer = nested(123, string(self.name) + struct.pack(">qq", 1, 1))
        self.consumer = nested(122, string(self.name) + struct.pack(">qq", 1, 1))
        self.commands = 0
        self.unasked: list[bytes] = []
        self.write(wire_format_info(**options))
        first = self.read()
        assert first and first[0] == WIRE_FORMAT_INFO, first

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.input.close()
        self.socket.close()

    def write(self, data: bytes) -> None:
        with suppress(ConnectionError):  # The broker may close before all is sent.
            self.socket.sendall(data)

    def read(self) -> bytes | None:
        """The next frame without its size; `None` once the broker has closed the connection."""
        with suppress(ConnectionError):
            if len(size := self.input.read(4)) == 4:
                return self.input.read(struct.unpack(">i", size)[0])
        return None

    def until_closed(self) -> list[bytes]:
        """All frames that were no response. Raises TimeoutError if the broker keeps the connection open."""
        return [*self.unasked, *iter(self.read, None)]

    def command(self, kind: int, fields: bytes) -> bytes:
        """A frame with the next command id, which asks for a response."""
        self.commands += 1
        return sized(struct.pack(">Bi?", kind, self.commands, True) + fields)

    def request(self, kind: int, fields: bytes) -> bytes | None:
        """The response to a command; `None` if the connection is closed instead."""
        self.write(self.command(kind, fields))
        while frame := self.read():
            if RESPONSE <= frame[0] <= INTEGER_RESPONSE and struct.unpack_from(">i", frame, 6)[0] == self.commands:
                return frame
            self.unasked.append(frame)
        return None

    def log_in(self, user: str = "a", password: str = "a", failover: bool = False) -> bytes | None:
        flags = bytes([False, True, True, failover, False])
        return self.request(CONNECTION_INFO, self.connection + string(self.name) + string(password) + string(user) + NULL + flags + NULL)

    def open(self, user: str = "a", password: str = "a", failover: bool = False) -> Self:
        """Logs in, and opens the session and an anonymous producer."""
        assert accepted(self.log_in(user, password, failover))
        assert accepted(self.request(SESSION_INFO, nested(121, string(self.name) + struct.pack(">q", 1))))
        assert accepted(self.request(PRODUCER_INFO, self.producer + bytes(7)))
        return self

    def message_id(self, number: int) -> bytes:
        return nested(110, NULL + self.producer + struct.pack(">qq", number, number))

    def message(self, destination: str, content: bytes | None, properties: bytes | None = None, subject: bytes = NULL, number: int = 0) -> bytes:
        """The fields of a persistent message."""
        head = self.producer + queue(destination) + bytes(2) + self.message_id(number or self.commands) + bytes(7)
        return head + struct.pack(">?qbxqx", True, 0, 4, 0) + binary(content) + binary(properties) + subject + bytes(36)

    def send(self, destination: str, content: bytes, number: int = 0) -> bytes | None:
        return self.request(BYTES_MESSAGE, self.message(destination, content, number=number))

    def subscription(self, destination: str) -> bytes:
        """The fields of a ConsumerInfo."""
        return self.consumer + NULL + queue(destination) + struct.pack(">i", 100) + bytes(18)

    def acknowledgement(self, destination: str, number: int, kind: int = 2) -> bytes:
        """The fields of a MessageAck."""
        return queue(destination) + NULL + self.consumer + bytes([kind]) + self.message_id(number) * 2 + struct.pack(">ix", 1)

    def dispatch(self) -> bytes:
        """The next MessageDispatch."""
        while True:
            frame = self.unasked.pop(0) if self.unasked else self.read()
            assert frame, "the connection was closed"
            if frame[0] == DISPATCH:
                return frame


def accepted(response: bytes | None) -> bool:
    return response is not None and response[0] == RESPONSE


def refused(response: bytes | None, exception: bytes = b"") -> bool:
    return response is not None and response[0] == EXCEPTION_RESPONSE and exception in response
