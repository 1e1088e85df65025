# SPDX-License-Identifier: Apache-2.0
"""The packet boundaries of Core, AMQP and OpenWire."""

from collections.abc import Callable
from typing import NamedTuple


class Packet(NamedTuple):
    size: int
    kind: str  # the protocol's number for it, in decimal


# Takes at least `HEAD` bytes. The packet that they begin may be incomplete.
Framing = Callable[[bytes], Packet]
HEAD = 4


def openwire(data: bytes) -> Packet:
    return Packet(HEAD + int.from_bytes(data[:HEAD]), str(int.from_bytes(data[4:5])))


def core(data: bytes) -> Packet:
    if data.startswith(b"ARTE"):
        return Packet(len("ARTEMIS"), "header")
    return Packet(HEAD + int.from_bytes(data[:HEAD]), str(int.from_bytes(data[4:5], signed=True)))


def amqp(data: bytes) -> Packet:
    if data.startswith(b"AMQP"):
        return Packet(8, "header")
    size = int.from_bytes(data[:HEAD])
    return Packet(size, str(int.from_bytes(data[10:11])) if size > 8 else "empty")
