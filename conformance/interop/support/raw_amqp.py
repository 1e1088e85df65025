# SPDX-License-Identifier: Apache-2.0
"""AMQP 1.0 by hand, for what no client does: messages that never are in memory as a whole, and bytes that are none of it."""

import hashlib
import socket
import struct
import time

FRAME = 65536
AMQP, SASL = b"AMQP\0\1\0\0", b"AMQP\3\1\0\0"
OPEN, BEGIN, ATTACH, FLOW, TRANSFER, DISPOSITION, DETACH, END, CLOSE = range(0x10, 0x19)
ERROR, INIT, OUTCOME = 0x1D, 0x41, 0x44
SOURCE, TARGET, ACCEPTED, DATA = 0x28, 0x29, 0x24, 0x75


def text(value, code=0xA1):
    encoded = value.encode()
    return bytes([code, len(encoded)]) + encoded


def symbol(value):
    return text(value, 0xA3)


def uint(number):
    return struct.pack(">BI", 0x70, number)


def truth(value):
    return b"\x41" if value else b"\x42"


def described(code, *fields):
    """A list of fields; None is null."""
    inside = b"".join(b"\x40" if field is None else field for field in fields)
    return b"\0\x53" + bytes([code]) + struct.pack(">BII", 0xD0, len(inside) + 4, len(fields)) + inside


def encoded(code, *fields, payload=b"", kind=0, channel=0):
    """A frame."""
    body = described(code, *fields) + payload
    return struct.pack(">IBBH", len(body) + 8, 2, kind, channel) + body


def plain(user, password):
    """The frame by which a client logs in."""
    response = f"\0{user}\0{password}".encode()
    return encoded(INIT, symbol("PLAIN"), bytes([0xA0, len(response)]) + response, kind=1)


def read(data, at):
    """The value there, and where the next one is. Lists and maps are Python lists, described values pairs."""
    code = data[at]
    at += 1
    if code == 0:
        descriptor, at = read(data, at)
        value, at = read(data, at)
        return (descriptor, value), at
    width = {4: 0, 5: 1, 6: 2, 7: 4, 8: 8, 9: 16}.get(code >> 4)
    if width is not None:
        single = {0x41: True, 0x42: False, 0x40: None, 0x43: 0, 0x44: 0, 0x45: []}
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


class RawAmqp:
    """One connection on which anything may be said; what arrives is kept until it is asked for."""

    def __init__(self, port, seconds=10):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=seconds)
        self.seconds = seconds
        self.buffer = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def said(self, seconds=None):
        """The next performative and its fields, headers and empty frames left out; None when the peer closed."""
        end = time.monotonic() + (seconds or self.seconds)
        while True:
            while len(self.buffer) >= 8:
                length = 8 if self.buffer.startswith(b"AMQP") else struct.unpack(">I", self.buffer[:4])[0]
                if len(self.buffer) < length:
                    break
                body, self.buffer = self.buffer[8:length], self.buffer[length:]
                if body:
                    return read(body, 0)[0]
            self.socket.settimeout(max(0.001, end - time.monotonic()))
            try:
                data = self.socket.recv(65536)
            except ConnectionError:
                return None
            if not data:
                return None
            self.buffer += data

    def expect(self, wanted, seconds=None):
        """The fields of the next performative of this kind."""
        while (said := self.said(seconds)) is not None:
            if said[0] == wanted:
                return said[1]
        raise AssertionError(f"wanted {wanted:#x}, the broker closed the connection")


class Link:
    """One connection with one session, which never holds a body."""

    def __init__(self, port, user="a", password="a"):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.reader = self.socket.makefile("rb", buffering=1 << 18)
        self.socket.sendall(SASL)
        assert self.reader.read(8) == SASL
        self.frame()
        self.socket.sendall(plain(user, password))
        code, fields, _ = self.frame()
        assert (code, fields[0]) == (OUTCOME, 0), "not let in"
        self.socket.sendall(AMQP)
        assert self.reader.read(8) == AMQP
        self.say(OPEN, text("by-hand"), None, uint(FRAME))
        self.say(BEGIN, None, uint(0), uint(1 << 30), uint(1 << 30))
        self.expect(OPEN)
        self.expect(BEGIN)
        self.delivery = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def say(self, code, *fields, payload=b""):
        self.socket.sendall(encoded(code, *fields, payload=payload))

    def frame(self):
        """What the next frame says, its fields, and its payload."""
        while True:
            head = self.reader.read(8)
            assert len(head) == 8, "the broker closed the connection"
            body = self.reader.read(struct.unpack(">I", head[:4])[0] - 8)
            if body:
                (code, fields), end = read(body, 0)
                return code, fields, memoryview(body)[end:]

    def expect(self, wanted):
        while True:
            code, fields, payload = self.frame()
            if code == wanted:
                return fields, payload
            assert code == FLOW, f"wanted {wanted:#x}, came {code:#x}: {fields}"

    def send(self, address, blocks, size, section=None):
        """A durable message with that body, in one data section or in several of this length; waits until it is accepted."""
        self.say(ATTACH, text("in"), uint(0), truth(False), None, None, described(SOURCE),
                 described(TARGET, text(address), None, None, None, None, None, symbol("queue")), None, None, uint(0))
        self.expect(ATTACH)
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
        fields, _ = self.expect(DISPOSITION)
        assert fields[4][0] == ACCEPTED, fields

    def expect_credit(self):
        while True:
            code, fields, _ = self.frame()
            assert code == FLOW, f"wanted credit, came {code:#x}"
            if fields[6]:
                return

    def receive(self, address):
        """The SHA-256 and the length of the body of the next message, which is then accepted."""
        self.say(ATTACH, text("out"), uint(1), truth(True), None, None,
                 described(SOURCE, text(address), None, None, None, None, None, None, None, None, None, symbol("queue")), described(TARGET))
        self.expect(ATTACH)
        self.say(FLOW, uint(0), uint(1 << 30), uint(0), uint(1 << 30), uint(1), uint(0), uint(1))
        digest, length, left, before, more = hashlib.sha256(), 0, 0, b"", True
        while more:
            fields, payload = self.expect(TRANSFER)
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
        self.expect(DISPOSITION)
        return digest.hexdigest(), length
