# SPDX-License-Identifier: Apache-2.0
"""One message of the suite, and the words for what arrives of it."""

import base64
import hashlib
import random
import re
import time
from dataclasses import dataclass
from functools import cache
from typing import Any, Protocol

from differential.part import Answer

HOUR_MS = 3_600_000
# How long the receivers of a batch wait. Only a message that never arrives costs this time.
WAIT_SECONDS = 20
# The ids of the OpenWire clients begin with this word.
OPENWIRE_ID = "classic"
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


@dataclass(frozen=True)
class Cell:
    """A message from one protocol to another. It has its own addresses, so no cell disturbs another."""

    number: int
    route: str
    sender: str
    receiver: str
    size: str
    # The type of the body; `bare` is a text without any optional header.
    body: str

    @property
    def name(self) -> str:
        return f"{self.route}/{self.sender}>{self.receiver}/{self.size}/{self.body}"

    @property
    def is_topic(self) -> bool:
        """MQTT has only topics."""
        return "mqtt" in (self.sender, self.receiver)

    @property
    def target(self) -> str:
        """The address at which the message is received."""
        return f"out.{self.number}"

    @property
    def source(self) -> str:
        """The address to which the message is sent."""
        return self.target if self.route in ("plain", "paged", "scheduled", "expiry-capped") else f"in.{self.number}"

    @property
    def ttl_ms(self) -> int:
        return 1 if self.route == "expired" else 2 * HOUR_MS

    @property
    def delay_ms(self) -> int:
        return HOUR_MS if self.route == "scheduled" else 0

    @property
    def text(self) -> str:
        return payload(self.size)[0]

    @property
    def binary(self) -> bytes:
        return payload(self.size)[1]

    def describe(self, value: str | bytes) -> str:
        """A text or byte string, with the payload in it replaced by its name."""
        if isinstance(value, str):
            rest = value.replace(self.text, "<text>")
            return f"string {rest}" if len(rest) < 200 else f"string, {digest(value.encode(errors='replace'))}"
        known = {self.text.encode(): "<text in UTF-8>", self.text.encode("utf-16-le"): "<text in UTF-16>",
                 modified_utf8(self.text): "<text in modified UTF-8>", self.binary: "<bytes>"}
        for encoded, name in known.items():
            before, found, after = value.partition(encoded)
            if found and len(before + after) < 100:
                return f"binary {before.hex()}{name}{after.hex()}"
        return f"binary {value.hex()}" if len(value) < 100 else f"binary, {digest(value)}"


class Subscription(Protocol):
    """A consumer with a connection of its own."""

    def receive(self, seconds: int) -> Answer: ...

    def close(self) -> None: ...


class Client(Protocol):
    """The sender and the receivers of one protocol."""

    def send(self, cell: Cell) -> str | None:
        """Sends the message with every header that the protocol has, and returns its id, without `ID:`, if it has one."""

    def subscribe(self, cell: Cell) -> Subscription: ...

    def close(self) -> None: ...


@cache
def payload(size: str) -> tuple[str, bytes]:
    """A text with characters of one to four bytes in UTF-8, and bytes that are no text. Messages are large from 100 KiB."""
    noise = random.Random(1).randbytes
    filler = {"small": b"", "large": noise(110_000), "compressed": bytes(120_000), "compressed-large": noise(130_000)}[size]
    return f"héllo ☃ {base64.b64encode(filler).decode()} 𝄞", b"\xff\x00\xfe" + filler + b"\x80"


@cache
def modified_utf8(text: str) -> bytes:
    """The encoding of strings in Java's serialisation."""
    units = text.encode("utf-16-be")
    return "".join(chr(int.from_bytes(units[at:at + 2])) for at in range(0, len(units), 2)).encode(errors="surrogatepass")


def digest(data: bytes) -> str:
    return f"{len(data)} bytes with the SHA-256 {hashlib.sha256(data).hexdigest()[:12]}"


def now_ms() -> int:
    return int(time.time() * 1000)


def stable(value: Any, sent_id: str | None) -> Any:
    """A value with words in place of what differs from run to run: times, ids and the cell's number."""
    if not isinstance(value, str):
        return value

    def number(found: re.Match[str]) -> str:
        hours = (int(found[0]) - now_ms()) / HOUR_MS
        if -0.4 < hours < 2.4:
            return f"<now + {round(hours)} h>"
        left = int(found[0]) / HOUR_MS
        return f"<{round(left)} h in ms>" if 0.6 < left <= 2 else found[0]

    value = UUID.sub("<UUID>", value.replace(sent_id, "<sent id>") if sent_id else value)
    # STOMP escapes a colon as `\c`.
    value = re.sub(rf"{OPENWIRE_ID}([-:\d]|\\c)+", "<OpenWire id>", value)
    value = re.sub(r"ID:[^:]+:-1:-1:\d+:\d+", "<id of the broker>", value)
    value = re.sub(r"\[B@[0-9a-f]+", "<address of a Java array>", value)
    value = re.sub(r"\b(in|out)([./])\d+", r"\1\2N", value)
    return re.sub(r"\b(\d{7}|\d{13})\b", number, value)
