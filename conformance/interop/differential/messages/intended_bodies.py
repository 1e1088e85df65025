# SPDX-License-Identifier: Apache-2.0
"""Where Hind delivers another body than Artemis on purpose."""

from dataclasses import replace
from typing import Any

from differential.messages.cell import Cell, modified_utf8
from differential.messages.intended_headers import HEADER_DIFFERENCES
from differential.part import ABSENT, Answer, Difference, Observed


def cell_of(observed: Observed) -> Cell:
    route, protocols, size, body = observed.cell.split("/")
    sender, receiver = protocols.split(">")
    return Cell(0, route, sender, receiver, size, body)


def block(data: bytes) -> bytes:
    return len(data).to_bytes(4) + data


def simple_string(text: str) -> bytes:
    return block(text.encode("utf-16-le"))


def core_body(cell: Cell) -> bytes:
    """The cell's body as Core encodes it."""
    seven, modified = b"\x06\0\0\0\x07", modified_utf8(cell.text)
    is_short = cell.size == "small"
    match cell.body:
        case "text" | "string" | "json" if cell.sender != "mqtt":
            return b"\x01" + simple_string(cell.text)
        case "text":
            return cell.text.encode()
        case "map":
            return b"\x01\0\0\0\x02" + simple_string("text") + b"\x0a" + simple_string(cell.text) + simple_string("int") + seven
        case "stream" | "list":
            return seven + b"\x04" + block(cell.binary)
        case "sequence":
            units = len(cell.text.encode("utf-16-le")) // 2
            return seven + b"\x0a\x01" + units.to_bytes(4) + (len(modified).to_bytes(2) + modified if is_short else simple_string(cell.text))
        case "object":
            length = b"\x74" + len(modified).to_bytes(2) if is_short else b"\x7c" + len(modified).to_bytes(8)
            # ActiveMQ Classic's client resets its object stream.
            return block(b"\xac\xed\0\x05" + length + modified + (b"\x79" if cell.sender == "openwire" else b""))
    return cell.binary


def as_bytes(cell: Cell) -> str:
    """The body that a STOMP or MQTT consumer receives."""
    if cell.body in ("null", "null-text"):
        return cell.describe(b"")
    return cell.describe(cell.text.encode() if cell.body == "text" else core_body(cell))


def body_fields(cell: Cell) -> Answer:
    """The fields that describe the body, in a cell in which Artemis delivers nothing."""
    size = len(core_body(cell)) if cell.sender == "core" and cell.size != "small" else None
    match cell.receiver:
        case "amqp":
            return {"kind": "amqp-value", "body": "[int32 7, binary <bytes>]", "annotation x-opt-jms-msg-type": "byte 4",
                    "property _AMQ_LARGE_SIZE": f"long {size}" if size else ABSENT}
        case "core" | "openwire":
            return {"kind": "StreamMessage", "body": "Integer 7, binary <bytes>, MessageEOFException",
                    "property JMS_AMQP_ORIGINAL_ENCODING": "Short 8"}
        case "stomp":
            return {"kind": "with content-length", "body": as_bytes(cell), "header _AMQ_LARGE_SIZE": str(size) if size else ABSENT,
                    "header JMS_AMQP_ORIGINAL_ENCODING": "8" if cell.sender == "amqp" else ABSENT}
    return {"body": as_bytes(cell)}


def delivered(observed: Observed) -> Any:
    """A field of a message that Artemis fails to deliver. Its headers are those of a small text on the same route."""
    cell = cell_of(observed)
    fields = body_fields(cell)
    if observed.field in fields:
        return fields[observed.field]
    in_text = replace(observed, cell=replace(cell, size="small", body="string" if cell.sender == "amqp" else "text").name)
    return observed.hind if any(it.explains(in_text) for it in HEADER_DIFFERENCES) else in_text.artemis


def core_size(observed: Observed) -> str:
    return f"Long {len(core_body(cell_of(observed)))}"


LISTS = "A stream or list that holds a byte array is delivered"
NULL = "A null text reaches an MQTT consumer as an empty payload"
INFLATED = "A compressed body is inflated for AMQP, MQTT and STOMP consumers"
CORE_LAYOUT = "A STOMP consumer receives a map, stream or object in Core's encoding"
ALL_SECTIONS = "All `data` sections of an AMQP message"
SCALAR = "An `amqp-value` that is a single number"
LARGE_SIZE = "`_AMQ_LARGE_SIZE` is added only for a Core consumer"
SUPPLEMENTARY = "Characters above U+FFFF in a map or a property"

BODY_DIFFERENCES = [
    Difference(LISTS, "*>amqp/*/stream|*/amqp>core/*/list|*/amqp>stomp/*/list|*/amqp>mqtt/*/list|*/amqp>openwire/*/list", "*", delivered),
    Difference(NULL, "*>mqtt/*/null-text|*/amqp>mqtt/*/null", "*", delivered),
    Difference(INFLATED, "|".join(f"*/core>stomp/compressed*/{body}" for body in ("text", "map", "stream", "object")), "*", delivered),
    Difference(INFLATED, "*/core>amqp/compressed*/bytes|*/core>stomp/compressed*/bytes", "body", "binary <bytes>"),
    Difference(INFLATED, "*/core>amqp/compressed*|*/core>stomp/compressed*", "* _AMQ_LARGE_COMPRESSED", ABSENT),
    Difference(CORE_LAYOUT, "*>stomp/*/map|*>stomp/*/stream|*>stomp/*/sequence|*>stomp/*/object", "body", lambda it: as_bytes(cell_of(it))),
    Difference(CORE_LAYOUT, "*>stomp/*/object", "kind", "with content-length"),
    Difference(ALL_SECTIONS, "*/data-in-parts", "body", "binary <bytes>"),
    Difference(SCALAR, "*/amqp>core/*/number|*/amqp>openwire/*/number", "kind", "TextMessage"),
    Difference(SCALAR, "*/amqp>core/*/number|*/amqp>openwire/*/number", "body", "string 7"),
    Difference(SCALAR, "*/amqp>stomp/*/number|*/amqp>mqtt/*/number", "body", f"binary {b'7'.hex()}"),
    Difference(LARGE_SIZE, "*/amqp>core/large/*|*/mqtt>core/large/*|*/openwire>core/*", "property _AMQ_LARGE_SIZE", core_size),
    Difference(LARGE_SIZE, "*/stomp>amqp/large/*|*/stomp>stomp/large/*", "* _AMQ_LARGE_SIZE", ABSENT),
    Difference("content that compression does not shrink", "*/openwire>openwire/compressed-large/bytes", "compressed", False),
    Difference(SUPPLEMENTARY, "*>openwire/*/map|*/openwire>core/*/map", "body", "int: Integer 7, text: string <text>"),
    Difference(SUPPLEMENTARY, "*/openwire>amqp/*/map", "body", "{int: int32 7, text: string <text>}"),
    Difference(SUPPLEMENTARY, "*/openwire>mqtt/*/map", "body", lambda it: as_bytes(cell_of(it))),
]
