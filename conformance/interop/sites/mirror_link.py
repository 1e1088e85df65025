# SPDX-License-Identifier: Apache-2.0
"""The source's end of a mirror's link, for tests that write its events themselves."""

import struct
from typing import Any, Self

from support.raw_amqp import ACCEPTED, ATTACH, DETACH, DISPOSITION, SOURCE, TARGET, TRANSFER, RawAmqp, described, symbol, text, truth, uint

ADDRESS = "$ACTIVEMQ_ARTEMIS_MIRROR_test"
DURABLE = described(0x70, truth(True))


class LinkClosed(Exception):
    """The target has closed the link, with a condition and a description."""


class MirrorLink(RawAmqp):
    def attach(self, node: str | None = "elsewhere", address: str = ADDRESS, capability: str = "amq.mirror") -> Self:
        self.log_in()
        self.sent = 0
        properties = symbol_map({"x-opt-amq-bkr-id": text(node)}) if node else None
        self.say(ATTACH, text("mirror"), uint(0), truth(False), None, None, described(SOURCE, text(address)), described(TARGET, text(address)),
                 None, None, uint(0), None, None, symbol(capability), properties)
        if not any(self.answer(ATTACH).fields[6:7]):
            raise closed(self.expect(DETACH))
        self.expect_credit()
        return self

    def event(self, payload: bytes) -> None:
        """Sends an event, and waits until it is accepted."""
        self.say(TRANSFER, uint(0), uint(self.sent), b"\xa0\x01t", uint(0), truth(False), payload=payload)
        self.sent += 1
        while (frame := self.frame()).code != DISPOSITION:
            if frame.code == DETACH:
                raise closed(frame.fields)
        assert frame.fields[4][0] == ACCEPTED, frame.fields


def closed(detach: list[Any]) -> LinkClosed:
    condition, description = detach[2][1][:2]
    return LinkClosed(f"{condition.decode()}: {description.decode()}")


def symbol_map(entries: dict[str, bytes]) -> bytes:
    inside = b"".join(symbol(key) + value for key, value in entries.items())
    return struct.pack(">BII", 0xD1, len(inside) + 4, 2 * len(entries)) + inside


def long(number: int) -> bytes:
    return struct.pack(">Bq", 0x81, number)


def command(kind: str, body: bytes, queue: str | None = None) -> bytes:
    annotations = {"x-opt-amq-mr-ev-type": symbol(kind)} | ({"x-opt-amq-mr-qu": text(queue)} if queue else {})
    return DURABLE + b"\0\x53\x72" + symbol_map(annotations) + b"\0\x53\x77" + body


def message(address: str, number: int | None) -> bytes:
    annotations = {"x-opt-amq-mr-dst": text(address)} | ({} if number is None else {"x-opt-amq-mr-id": long(number)})
    return DURABLE + b"\0\x53\x71" + symbol_map(annotations) + b"\0\x53\x77" + text(f"m{number}")
