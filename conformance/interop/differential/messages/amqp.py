# SPDX-License-Identifier: Apache-2.0
"""Qpid Proton, with each section of a message written and read separately."""

from contextlib import suppress
from typing import Any

import proton._reactor
from proton import Data, Delivery, Described, ProtonException, Timeout, byte, float32, int32, short, symbol, timestamp, ubyte, uint, ulong

from differential.messages.cell import Cell, modified_utf8, now_ms
from differential.part import Answer, Run
from support.qpid_proton import Capability, Client

BODIES = ("string", "data", "data-in-parts", "json", "object", "binary", "map", "list", "sequence", "null", "number", "none", "bare",
          "jms-text")
HEADER, DELIVERY_ANNOTATIONS, ANNOTATIONS, PROPERTIES, APPLICATION, DATA, SEQUENCE, VALUE, FOOTER = range(0x70, 0x79)
LISTS = {
    HEADER: ("durable", "priority", "ttl", "first-acquirer", "delivery-count"),
    PROPERTIES: ("message-id", "user-id", "to", "subject", "reply-to", "correlation-id", "content-type", "content-encoding",
                 "absolute-expiry-time", "creation-time", "group-id", "group-sequence", "reply-to-group-id"),
}
# A field with its default value means the same as a missing one.
DEFAULTS = {"durable": False, "priority": 4, "first-acquirer": False, "delivery-count": 0}
MAPS = {DELIVERY_ANNOTATIONS: "delivery-annotation", ANNOTATIONS: "annotation", APPLICATION: "property", FOOTER: "footer"}
CONTENT_TYPES = {"json": "application/json", "object": "application/x-java-serialized-object", "data": "image/png"}
SENT_ID = "0a1b2c3d-0000-4000-8000-000000000001"
# Proton would load the system's certificates for each connection, which takes longer than all else in a cell.
vars(proton._reactor)["SSLConfig"] = lambda: None


class Amqp:
    def __init__(self, run: Run) -> None:
        self.run, self.client = run, Client(run.broker)

    def send(self, cell: Cell) -> str:
        now = now_ms()
        annotations: dict[Any, object] = {symbol("x-opt-colour"): "red"}
        if cell.body == "jms-text":
            # As Qpid JMS annotates a text message whose reply goes to a topic.
            annotations |= {symbol("x-opt-jms-msg-type"): byte(5), symbol("x-opt-jms-dest"): byte(int(cell.is_topic)),
                            symbol("x-opt-jms-reply-to"): byte(1)}
        if cell.delay_ms:
            annotations[symbol("x-opt-delivery-time")] = now + cell.delay_ms
        content_type = symbol(CONTENT_TYPES[cell.body]) if cell.body in CONTENT_TYPES else None
        properties = [f"ID:{SENT_ID}", None, cell.source, "invoice", "replies", "order-7", content_type, None,
                      timestamp(now + cell.ttl_ms), timestamp(now), "group", uint(3), "reply-group"]
        application = {"string": "grün", "boolean": True, "byte": byte(-7), "short": short(-7), "int": int32(-7), "long": -7,
                       "float": float32(1.5), "double": 1.5, "uint": uint(7), "binary": b"\x01\x02"}
        headers = [(HEADER, [True, ubyte(6), uint(cell.ttl_ms)]), (ANNOTATIONS, annotations), (PROPERTIES, properties),
                   (APPLICATION, application)]
        sections = [*([] if cell.body == "bare" else headers), *body_sections(cell)]
        self.client.send(cell.source, b"".join(encode(*section) for section in sections), options=[capability(cell)])
        return SENT_ID

    def fill(self, cell: Cell) -> None:
        """Takes the cell's address over its limit with messages for its queue of fillers."""
        filler = encode(APPLICATION, {"filler": True}) + encode(VALUE, "filler")
        self.client.send(f"{cell.target}::{cell.target}.filler", filler, filler, options=[capability(cell)])

    def reject_next(self, address: str, queue: str) -> None:
        receiver = self.client.receiver(f"{address}::{queue}")
        receiver.message().settle(Delivery.REJECTED)
        receiver.close()

    def subscribe(self, cell: Cell) -> Receiver:
        return Receiver(self.run, cell)

    def close(self) -> None:
        self.client.blocking.close()


class Receiver:
    def __init__(self, run: Run, cell: Cell) -> None:
        self.cell, self.client = cell, Client(run.broker)
        self.receiver = self.client.receiver(cell.target, capability(cell))

    def receive(self, seconds: int) -> Answer:
        self.client.blocking.timeout = seconds
        try:
            return decode(self.cell, bytes(self.receiver.accept().encoded))
        except Timeout:
            return {"failure": "no message"}
        except (ProtonException, UnicodeDecodeError) as error:
            return {"failure": type(error).__name__}

    def close(self) -> None:
        with suppress(ProtonException):
            self.client.blocking.close()


def capability(cell: Cell) -> Any:
    return Capability("topic" if cell.is_topic else "queue")


def body_sections(cell: Cell) -> list[tuple[int, Any]]:
    string = modified_utf8(cell.text)
    serialised = b"\xac\xed\x00\x05" + (b"\x74" + len(string).to_bytes(2) if len(string) < 65536 else b"\x7c" + len(string).to_bytes(8))
    sections: dict[str, list[tuple[int, Any]]] = {
        "string": [(VALUE, cell.text)],
        "bare": [(VALUE, cell.text)],
        "jms-text": [(VALUE, cell.text)],
        "data": [(DATA, cell.binary)],
        "data-in-parts": [(DATA, cell.binary[:2]), (DATA, cell.binary[2:])],
        "json": [(DATA, cell.text.encode())],
        "object": [(DATA, serialised + string)],
        "binary": [(VALUE, cell.binary)],
        "map": [(VALUE, {"text": cell.text, "int": int32(7)})],
        "list": [(VALUE, [int32(7), cell.binary])],
        "sequence": [(SEQUENCE, [int32(7), cell.text])],
        "null": [(VALUE, None)],
        "number": [(VALUE, int32(7))],
        "none": [],
    }
    return sections[cell.body]


def encode(code: int, value: Any) -> bytes:
    data = Data()
    data.put_object(Described(ulong(code), value))
    return bytes(data.encode())


def decode(cell: Cell, encoded: bytes) -> Answer:
    answer: Answer = {}
    body = []
    while encoded:
        # Binary values are views of this object's memory, so they are read while it lives.
        data = Data()
        encoded = encoded[data.decode(encoded):]
        data.rewind()
        data.next()
        section: Any = data.get_object()
        code, value = section.descriptor, section.value
        if code in LISTS:
            fields = zip(LISTS[code], value, strict=False)
            answer |= {name: typed(cell, field) for name, field in fields if field is not None and field != DEFAULTS.get(name)}
        elif code in MAPS:
            answer |= {f"{MAPS[code]} {name}": typed(cell, field) for name, field in (value or {}).items()}
        else:
            body.append((code, bytes(value) if code == DATA else typed(cell, value)))
    if body and all(code == DATA for code, _ in body):
        # Where a body is split means nothing.
        return answer | {"kind": "data", "body": cell.describe(b"".join(part for _, part in body if isinstance(part, bytes)))}
    kinds = {DATA: "data", SEQUENCE: "amqp-sequence", VALUE: "amqp-value"}
    return answer | {"kind": " ".join(kinds[code] for code, _ in body) or "none", "body": " ".join(str(part) for _, part in body)}


def typed(cell: Cell, value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {typed(cell, value[name])}" for name in sorted(value)) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(typed(cell, item) for item in value) + "]"
    if isinstance(value, bytes | memoryview):
        return cell.describe(bytes(value))
    if type(value) is str:
        return cell.describe(value)
    plain = next((base(value) for base in (bool, int, float, str) if isinstance(value, base)), value)
    return "null" if value is None else f"{'long' if type(value) is int else type(value).__name__} {plain}"
