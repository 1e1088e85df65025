# SPDX-License-Identifier: Apache-2.0
"""The client programs of a cluster's run, and what their records show."""

import json
import sys
import time
from collections import defaultdict
from pathlib import Path

from clustering.load import Stream
from ha.network import Network
from ha.programs import Programs
from support.broker import wait_until

LOAD = "streams"
SERVED_SECONDS = 90
RATE = 25


class Clients:
    """`clustering.load` for the streams, and the JMS programs of these protocols, which know only `jms_hosts` at first."""

    def __init__(self, network: Network, folder: Path, streams: list[Stream], jms: list[str], jms_hosts: list[str]) -> None:
        self.streams, self.jms = streams, jms
        self.programs = Programs(network, folder, jms_hosts, jms, RATE)
        self.ledger = self.programs.ledger
        self.ledger.read_so_far[self.programs.records(LOAD)] = 0

    def start(self) -> None:
        self.programs.start()
        self.programs.open(LOAD, [sys.executable, "-m", "clustering.load", self.programs.records(LOAD), json.dumps(self.streams)])
        wait_until(lambda: b"ready" in self.programs.output(LOAD).read_bytes(), SERVED_SECONDS, "a probe on each stream", pause=0.1)

    def wait_until_served(self, count: int = 5) -> float:
        """Waits until `count` new messages of each stream are answered and, unless it is held, have arrived. Returns the seconds."""
        since = time.monotonic()
        held = {stream.name: stream.is_held for stream in self.streams} | {f"{name}.flow": False for name in self.jms}

        def arrived(name: str) -> int:
            new = [number for number, answer in self.ledger.acked[name].items() if answer.sent_at >= since]
            return sum(held[name] or (name, number) in self.ledger.got for number in new)

        def waiting() -> list[str]:
            self.ledger.read()
            return [name for name in held if arrived(name) < count]

        try:
            wait_until(lambda: not waiting(), SERVED_SECONDS, pause=0.1)
        except AssertionError:
            raise AssertionError(f"no messages arrived within {SERVED_SECONDS} s on {', '.join(waiting())}") from None
        return time.monotonic() - since

    def finish(self) -> None:
        self.programs.finish()
        self.ledger.read()
        self.programs.print_outputs(set(self.programs.ended_early))

    def copied(self) -> list[tuple[str, str]]:
        """The messages that arrived under several ids. A redelivery keeps its id, and a second forwarded copy has a new one."""
        ids = defaultdict(set)
        for line in self.programs.records(LOAD).read_text(encoding="ascii").splitlines():
            kind, stream, number, *_, message_id = line.split(" ")
            if kind == "got":
                ids[stream, number].add(message_id)
        return sorted(message for message, seen in ids.items() if len(seen) > 1)
