# SPDX-License-Identifier: Apache-2.0
"""A proxy for one trial, which passes whole packets and stops after a chosen one."""

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable, Sequence
from typing import NamedTuple, Self

from protocols.jms.sweep.packets import HEAD, Framing

UP, DOWN = "up", "down"


class Cut(NamedTuple):
    """The last packet that passes: the client's (`UP`) or the broker's (`DOWN`), counted from 1 in that direction."""

    direction: str
    ordinal: int


class Proxy:
    """Applies each of `cuts` to one connection, in order, and leaves later connections alone.

    After its cut, a connection drops all packets until `sever`. `on_cut` is called at that moment.
    """

    def __init__(self, framing: Framing, target: Callable[[], int], cuts: Sequence[Cut], note: Callable[[str], None]) -> None:
        self.framing, self.target, self.cuts, self.note = framing, target, cuts, note
        self.on_cut: Callable[[], object] = self.sever
        self.passed: list[Counter[str]] = []  # the packets of each connection
        self.cuts_made = 0
        self.silent: list[asyncio.StreamWriter] = []
        self.open: list[asyncio.StreamWriter] = []

    async def __aenter__(self) -> Self:
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", 0)
        self.port: int = self.server.sockets[0].getsockname()[1]
        return self

    async def __aexit__(self, *_: object) -> None:
        self.server.close()
        for end in self.open:
            end.close()

    def sever(self) -> None:
        """Closes the connections that have reached their cut."""
        while self.silent:
            self.silent.pop().close()

    async def serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        self.open.append(to_client)
        try:
            from_broker, to_broker = await asyncio.open_connection("127.0.0.1", self.target())
        except OSError:
            to_client.close()
            return
        self.open.append(to_broker)
        number = len(self.passed)
        self.passed.append(Counter())
        ends = [to_client, to_broker]
        await asyncio.gather(self.pump(number, UP, from_client, to_broker, ends), self.pump(number, DOWN, from_broker, to_client, ends))

    async def pump(self, number: int, direction: str, source: asyncio.StreamReader, sink: asyncio.StreamWriter,
                   ends: list[asyncio.StreamWriter]) -> None:
        data = b""
        with contextlib.suppress(OSError):
            while more := await source.read(65536):
                data += more
                while len(data) >= HEAD and (packet := self.framing(data)).size <= len(data):
                    whole, data = data[:packet.size], data[packet.size:]
                    if sink in self.silent or sink.is_closing():
                        self.note(f"packet {number} {direction} {packet.kind} dropped")
                        continue
                    sink.write(whole)
                    self.passed[number][direction] += 1
                    self.note(f"packet {number} {direction} {packet.kind}")
                    if (direction, self.passed[number][direction]) in self.cuts[number:number + 1]:
                        self.note("cut")
                        self.cuts_made += 1
                        self.silent += ends
                        self.on_cut()
        if sink not in self.silent:
            sink.close()
