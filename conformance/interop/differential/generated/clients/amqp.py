# SPDX-License-Identifier: Apache-2.0
"""AMQP frames by hand, with the links that Qpid JMS attaches. Proton encodes and decodes the messages."""

import socket
import struct
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any
from uuid import UUID

import proton

from differential.generated.clients.client import SUBSCRIPTION, TIMEOUT_SECONDS, WORDS, Client, Refused, bytes_of, text_of, text_properties
from differential.generated.history import Step
from differential.messages import amqp as sections
from differential.messages.cell import now_ms
from differential.part import Answer
from support import raw_amqp as raw
from support.broker import USER
from support.raw_amqp import binary, described, symbol, text, truth, uint

REJECTED, RELEASED, MODIFIED = 0x25, 0x26, 0x27
COORDINATOR, DECLARE, DISCHARGE, DECLARED, IN_TRANSACTION = range(0x30, 0x35)
LINK, CONTROL = 0, 1
# A full address withholds credit, and says nothing.
CREDIT_SECONDS = 1
WINDOW = uint(1 << 30)
OUTCOMES = {"release": described(RELEASED), "reject": described(REJECTED), "fail": described(MODIFIED, truth(True)),
            "elsewhere": described(MODIFIED, truth(True), truth(True))}
TYPES: dict[str, Callable[[Any], Any]] = {
    "int": proton.int32, "float": lambda it: proton.float32(float(it)), "double": float, "uuid": UUID, "binary": bytes.fromhex,
    "decimal128": lambda it: proton.decimal128(bytes.fromhex(it)), "decimal32": proton.decimal32, "decimal64": proton.decimal64,
    **{name: getattr(proton, name) for name in ("byte", "short", "ubyte", "ushort", "uint", "ulong", "timestamp", "symbol", "char")}}


class Amqp(Client):
    def connect(self) -> None:
        self.arrived: list[Answer] = []
        self.held: list[int] = []
        self.partial, self.sent, self.has_coordinator = b"", 0, False
        self.credited: set[int] = set()
        self.wire = raw.RawAmqp(self.port, TIMEOUT_SECONDS)
        self.wire.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.wire.begin_sasl()
        self.wire.send(raw.plain(USER, self.password))
        if code := self.expect(raw.OUTCOME)[0]:
            self.wire.close()
            raise Refused(f"SASL outcome {code}")
        self.wire.send(raw.AMQP + raw.encoded(raw.OPEN, text(self.client_id), None, uint(raw.FRAME)) + begin(0))
        self.expect(raw.BEGIN)

    def expect(self, wanted: int) -> list[Any]:
        """The fields of the next frame of this kind. Deliveries and credit that come before it are kept."""
        while (frame := self.wire.said()) is not None:
            fields = frame.fields + [None] * 14
            if frame.code == raw.TRANSFER:
                self.take(fields, bytes(frame.payload))
            elif frame.code == raw.FLOW and fields[6]:
                self.credited.add(fields[4])
            elif frame.code in (raw.DETACH, raw.END, raw.CLOSE):
                error = fields[2 if frame.code == raw.DETACH else 0]
                if error or frame.code != wanted:
                    if frame.code == raw.CLOSE:
                        self.wire.close()
                    raise Refused(f"{('detach', 'end', 'close')[frame.code - raw.DETACH]} {condition(error)}")
            if frame.code == wanted:
                return fields
        raise Refused("disconnected")

    def take(self, fields: list[Any], payload: bytes) -> None:
        if not self.partial and self.mode != "pre":
            self.held.append(fields[1])
        self.partial += payload
        if not fields[5]:
            self.arrived.append(sections.decode(WORDS, self.partial))
            self.partial = b""

    def attach_sender(self, handle: int, target: bytes) -> None:
        source = described(raw.SOURCE, *[None] * 9, symbols(["amqp:accepted:list", "amqp:rejected:list"]))
        self.wire.say(raw.ATTACH, text(f"sender{handle}"), uint(handle), truth(False), None, None, source, target, None, None, uint(0))
        if self.expect(raw.ATTACH)[6] is None:
            self.expect(raw.DETACH)
        deadline = time.monotonic() + CREDIT_SECONDS
        while handle not in self.credited:
            if time.monotonic() > deadline:
                raise Refused("no credit")
            self.round_trip()
            time.sleep(0 if handle in self.credited else 0.05)

    def transfer(self, handle: int, payload: bytes, state: bytes | None = None) -> list[Any]:
        """The fields of the delivery's outcome."""
        size = raw.FRAME - 200
        for at in range(0, len(payload), size):
            self.wire.say(raw.TRANSFER, uint(handle), uint(self.sent), binary(b"%d" % self.sent), uint(0), truth(False),
                          truth(at + size < len(payload)), None, state, payload=payload[at:at + size])
        self.sent += 1
        while not (disposition := self.expect(raw.DISPOSITION))[0]:
            pass
        code, fields = disposition[4]
        if code == IN_TRANSACTION:
            code, fields = fields[1]
        if code not in (raw.ACCEPTED, DECLARED):
            raise Refused(f"rejected {condition(fields[0])}" if code == REJECTED else f"outcome {code:#x}")
        return list(fields)

    def declare(self) -> bytes:
        if not self.has_coordinator:
            self.attach_sender(CONTROL, described(COORDINATOR, symbols(["amqp:local-transactions"])))
            self.has_coordinator = True
        return binary(self.transfer(CONTROL, b"\0\x53\x77" + described(DECLARE))[0])

    def discharge(self, transaction: bytes, how: str) -> None:
        self.transfer(CONTROL, b"\0\x53\x77" + described(DISCHARGE, transaction, truth(how == "rollback")))

    def capabilities(self) -> bytes | None:
        names = [self.step["kind"]] if "kind" in self.step else []
        return symbols(names + ["shared", "global"] * self.step.get("shared", 0)) if names else None

    def send(self) -> None:
        self.attach_sender(LINK, described(raw.TARGET, text(self.step["name"]), *[None] * 5, self.capabilities()))
        transaction = self.declare() if "transaction" in self.step else None
        for message in self.step["messages"]:
            self.transfer(LINK, encode(message, self.step["name"]), transaction and described(IN_TRANSACTION, transaction))
        if transaction:
            self.discharge(transaction, self.step["transaction"])

    def subscribe(self) -> None:
        step, filters = self.step, None
        if "selector" in step:
            entry = symbol("jms-selector") + b"\0" + symbol("apache.org:selector-filter:string") + text(step["selector"])
            filters = struct.pack(">BII", 0xD1, len(entry) + 4, 2) + entry
        lifetime = (uint(2), symbol("never")) if step.get("durable") else (uint(0), symbol("link-detach"))
        source = described(raw.SOURCE, text(step["name"]), *lifetime, None, None, None, symbol("copy") if step["do"] == "browse" else None,
                           filters, OUTCOMES["fail"], None, self.capabilities())
        name = f"{self.prefix}-{SUBSCRIPTION}|global" if step.get("shared") else SUBSCRIPTION
        self.wire.say(raw.ATTACH, text(name), uint(LINK), truth(True), bytes([0x50, self.mode == "pre"]), None, source,
                      described(raw.TARGET))
        if self.expect(raw.ATTACH)[5] is None:
            self.expect(raw.DETACH)
        self.wire.say(raw.FLOW, None, WINDOW, uint(0), WINDOW, uint(LINK), uint(0), uint(500))

    def round_trip(self) -> None:
        # Artemis does not answer the `echo` of a flow.
        self.wire.send(begin(1))
        self.expect(raw.BEGIN)
        self.wire.send(raw.encoded(raw.END, channel=1))
        self.expect(raw.END)

    def receive(self) -> list[Answer]:
        self.round_trip()
        if self.mode == "auto":
            self.settle("all")
        arrived, self.arrived = self.arrived, []
        return arrived

    def settle(self, how: str) -> None:
        transaction = self.declare() if how in ("commit", "rollback") else None
        state = OUTCOMES.get(how, described(raw.ACCEPTED))
        # Several messages that return one by one would race with their redeliveries.
        first = -1 if how == "last" or how in OUTCOMES else 0
        chosen, self.held = self.held[first:], self.held[:first]
        for delivery in chosen:
            self.wire.say(raw.DISPOSITION, truth(True), uint(delivery), None, truth(True),
                          described(IN_TRANSACTION, transaction, state) if transaction else state)
        if transaction:
            self.discharge(transaction, how)

    def leave(self, unsubscribe: bool) -> None:
        self.wire.say(raw.DETACH, uint(LINK), truth(unsubscribe or not self.step.get("durable")))
        self.expect(raw.DETACH)

    def close(self) -> None:
        with suppress(OSError, AssertionError):
            self.wire.say(raw.CLOSE)
            self.wire.expect(raw.CLOSE)
        self.wire.close()


def begin(channel: int) -> bytes:
    return raw.encoded(raw.BEGIN, None, uint(0), WINDOW, WINDOW, channel=channel)


def condition(error: Any) -> str:
    return str(error[1][0].decode()) if error else "without an error"


def symbols(names: list[str]) -> bytes:
    inside = b"\xa3" + b"".join(symbol(name)[1:] for name in names)
    return bytes([0xE0, len(inside) + 1, len(names)]) + inside


def encode(message: Step, address: str) -> bytes:
    now, ttl, sequence = now_ms(), message.get("ttl"), message.get("sequence")
    parts: list[tuple[int, Any]] = [
        (sections.HEADER, [message.get("durable", True), proton.ubyte(message.get("priority", 4)), ttl and proton.uint(ttl)])]
    if "delay" in message:
        parts.append((sections.ANNOTATIONS, {proton.symbol("x-opt-delivery-time"): now + message["delay"]}))
    parts.append((sections.PROPERTIES, [
        f"ID:{sections.SENT_ID}", None, address, message.get("type"), message.get("reply"), message.get("correlation"), None, None,
        ttl and proton.timestamp(now + ttl), proton.timestamp(now), message.get("group"), sequence and proton.uint(sequence % 2**32)]))
    typed = {f"a_{kind}": TYPES[kind](value) if kind in TYPES else value for kind, value in message.get("properties", {}).items()}
    parts.append((sections.APPLICATION, text_properties(message) | typed))
    parts.append((sections.DATA, bytes_of(message)) if message.get("binary") else (sections.VALUE, text_of(message)))
    return b"".join(sections.encode(*part) for part in parts)
