# SPDX-License-Identifier: Apache-2.0
"""The hand-written AMQP 1.0 client, for what no library does: malformed input, resumed links, and bodies too large to hold."""

import hashlib
import socket
import struct
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple, Self

from support.broker import PASSWORD, USER

FRAME = 65536
AMQP, SASL = b"AMQP\0\1\0\0", b"AMQP\3\1\0\0"
OPEN, BEGIN, ATTACH, FLOW, TRANSFER, DISPOSITION, DETACH, END, CLOSE = range(0x10, 0x19)
ERROR, INIT, CHALLENGE, RESPONSE, OUTCOME = 0x1D, 0x41, 0x42, 0x43, 0x44
SOURCE, TARGET, ACCEPTED, DATA = 0x28, 0x29, 0x24, 0x75


def text(value: str, code: int = 0xA1) -> bytes:
    encoded = value.encode()
    return bytes([code, len(encoded)]) + encoded


def symbol(value: str) -> bytes:
    return text(value, 0xA3)


def binary(value: bytes) -> bytes:
    return struct.pack(">BI", 0xB0, len(value)) + value


def uint(number: int) -> bytes:
    return struct.pack(">BI", 0x70, number)


def truth(value: bool) -> bytes:
    return b"\x41" if value else b"\x42"


def described(code: int, *fields: bytes | None) -> bytes:
    """A list of fields; None is null."""
    inside = b"".join(b"\x40" if field is None else field for field in fields)
    return b"\0\x53" + bytes([code]) + struct.pack(">BII", 0xD0, len(inside) + 4, len(fields)) + inside


def encoded(code: int, *fields: bytes | None, payload: bytes = b"", kind: int = 0, channel: int = 0) -> bytes:
    """A frame."""
    body = described(code, *fields) + payload
    return struct.pack(">IBBH", len(body) + 8, 2, kind, channel) + body


def plain(user: str, password: str) -> bytes:
    """The frame by which a client logs in."""
    response = f"\0{user}\0{password}".encode()
    return encoded(INIT, symbol("PLAIN"), bytes([0xA0, len(response)]) + response, kind=1)


def read(data: bytes | memoryview, at: int) -> tuple[Any, int]:
    """The value there, and where the next one is. Lists and maps are Python lists, described values pairs."""
    code = data[at]
    at += 1
    if code == 0:
        descriptor, at = read(data, at)
        value, at = read(data, at)
        return (descriptor, value), at
    width = {4: 0, 5: 1, 6: 2, 7: 4, 8: 8, 9: 16}.get(code >> 4)
    if width is not None:
        single: dict[int, object] = {0x41: True, 0x42: False, 0x40: None, 0x43: 0, 0x44: 0, 0x45: []}
        return single.get(code, int.from_bytes(data[at:at + width], "big")), at + width
    size = 1 if code >> 4 in (0xA, 0xC, 0xE) else 4
    length = int.from_bytes(data[at:at + size], "big")
    at += size
    if code >> 4 not in (0xC, 0xD):
        return bytes(data[at:at + length]), at + length
    count, inside, found = int.from_bytes(data[at:at + size], "big"), at + size, []
    for _ in range(count):
        value, inside = read(data, inside)
        found.append(value)
    return found, at + length


class Frame(NamedTuple):
    code: int
    fields: list[Any]
    payload: memoryview


class RawAmqp:
    """One connection on which anything may be sent. It holds one frame at a time, never a whole body."""

    def __init__(self, port: int, seconds: float = 10) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=seconds)
        self.reader = self.socket.makefile("rb", buffering=1 << 16)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def say(self, code: int, *fields: bytes | None, payload: bytes = b"") -> None:
        self.send(encoded(code, *fields, payload=payload))

    def begin_sasl(self) -> None:
        """Exchanges the headers, and skips the mechanisms."""
        self.send(SASL)
        assert self.reader.read(8) == SASL
        self.frame()

    def log_in(self, init: bytes | None = None) -> Self:
        """SASL with this frame or as the usual user, open, and one session."""
        self.begin_sasl()
        self.send(init or plain(USER, PASSWORD))
        code, fields, _ = self.frame()
        assert (code, fields[0]) == (OUTCOME, 0), "not let in"
        self.send(AMQP)
        assert self.reader.read(8) == AMQP
        self.say(OPEN, text("by-hand"), None, uint(FRAME))
        self.say(BEGIN, None, uint(0), uint(1 << 30), uint(1 << 30))
        self.answer(OPEN)
        self.answer(BEGIN)
        return self

    def said(self) -> Frame | None:
        """The next frame, protocol headers and empty frames left out; None when the peer has closed."""
        end = time.monotonic() + (self.socket.gettimeout() or 0)
        with suppress(ConnectionError):
            while len(head := self.reader.read(8)) == 8:
                length = 0 if head.startswith(b"AMQP") else int.from_bytes(head[:4], "big") - 8
                body = self.reader.read(length)
                if len(body) < length:
                    break
                if body:
                    (code, fields), at = read(body, 0)
                    return Frame(code, fields, memoryview(body)[at:])
                if time.monotonic() > end:
                    raise TimeoutError("only empty frames arrive")
        return None

    def frame(self) -> Frame:
        frame = self.said()
        assert frame, "the broker closed the connection"
        return frame

    def expect(self, wanted: int) -> list[Any]:
        """The fields of the next performative of this kind, whatever comes before it."""
        while (frame := self.said()) is not None:
            if frame.code == wanted:
                return frame.fields
        raise AssertionError(f"wanted {wanted:#x}, the broker closed the connection")

    def answer(self, wanted: int) -> Frame:
        """The next frame of this kind. Only flow frames may come before it."""
        while (frame := self.frame()).code != wanted:
            assert frame.code == FLOW, f"wanted {wanted:#x}, came {frame.code:#x}: {frame.fields}"
        return frame

    def send_body(self, address: str, blocks: Iterable[bytes], size: int, section: int | None = None) -> None:
        """A durable message with that body, in one data section or in several of this length; waits until it is accepted."""
        self.say(ATTACH, text("in"), uint(0), truth(False), None, None, described(SOURCE),
                 described(TARGET, text(address), None, None, None, None, None, symbol("queue")), None, None, uint(0))
        self.answer(ATTACH)
        self.expect_credit()
        payload, sent = described(0x70, truth(True)), 0
        for block in blocks:
            at = 0
            while at < len(block):
                if section and sent % section == 0 or not section and sent == 0:
                    length = min(section, size - sent) if section else size
                    payload += b"\0\x53" + bytes([DATA]) + struct.pack(">BI", 0xB0, length)
                room = min(FRAME - 200 - len(payload), section - sent % section if section else len(block))
                part = block[at:at + room]
                at += len(part)
                sent += len(part)
                self.say(TRANSFER, uint(0), uint(0), b"\xA0\x01t", uint(0), truth(False), truth(sent < size), payload=payload + part)
                payload = b""
        fields = self.answer(DISPOSITION).fields
        assert fields[4][0] == ACCEPTED, fields

    def expect_credit(self) -> None:
        while True:
            code, fields, _ = self.frame()
            assert code == FLOW, f"wanted credit, came {code:#x}"
            if fields[6]:
                return

    def receive_body(self, address: str) -> tuple[str, int]:
        """The SHA-256 and the length of the body of the next message, which is then accepted."""
        self.say(ATTACH, text("out"), uint(1), truth(True), None, None,
                 described(SOURCE, text(address), None, None, None, None, None, None, None, None, None, symbol("queue")),
                 described(TARGET))
        self.answer(ATTACH)
        self.say(FLOW, uint(0), uint(1 << 30), uint(0), uint(1 << 30), uint(1), uint(0), uint(1))
        digest, length, left, before, more = hashlib.sha256(), 0, 0, b"", True
        while more:
            _, fields, payload = self.answer(TRANSFER)
            more = len(fields) > 5 and bool(fields[5])
            payload = memoryview(before + bytes(payload)) if before else payload
            before = b""
            while payload:
                if left:
                    part = payload[:left]
                    digest.update(part)
                    length += len(part)
                    left -= len(part)
                    payload = payload[len(part):]
                    continue
                if len(payload) < 8 and more:
                    before = bytes(payload)
                    break
                if payload[2] != DATA:
                    _, end = read(payload, 0)
                    payload = payload[end:]
                    continue
                wide = payload[3] == 0xB0
                left = int.from_bytes(payload[4:8] if wide else payload[4:5], "big")
                payload = payload[8 if wide else 5:]
        self.say(DISPOSITION, truth(True), uint(0), uint(0), truth(False), described(ACCEPTED))
        self.answer(DISPOSITION)
        return digest.hexdigest(), length
