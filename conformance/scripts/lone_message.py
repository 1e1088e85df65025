#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Counts what one message that arrives alone makes the broker do in user space, with its acknowledgement, and prints Markdown.

The broker runs under callgrind. A line has 64 bytes. The lines of code are those that most messages of a series execute. For the lines
of data, the simulated caches are emptied before a single message, so that each miss of the last level is a distinct line. It counts for
the function that touched it first, unless only timers run that function. The rate is too low for acknowledgements to be read in batches.
"""

import argparse
import contextlib
import re
import subprocess
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

from instructions import SECONDS, WARM_UP, Counted
from measure import jms
from measure.process import Running
from measure.report import header, row

from support.raw_mqtt import PUBACK, PUBLISH, RawMqtt

SERIES, SAMPLES = 200, 3
INSTRUCTIONS, CODE, DATA = "Instructions", "Lines of code", "Lines of data"
CALLS = {"Polls": "^epoll_wait", "Turns": r"NodeInterface>::handle", "Allocations": r"__rust_(alloc|alloc_zeroed|realloc)"}
COLUMNS = [*CALLS, INSTRUCTIONS, CODE, DATA]

# By function, then by column.
Profile = dict[str, Counter[str]]


class Flushed(Counted):
    valgrind = ("valgrind", "--tool=callgrind", "--trace-children=yes", "--cache-sim=yes", "--LL=33554432,16,64", "--instr-atstart=no",
                "--compress-strings=no", "--compress-pos=no", "--dump-instr=yes", "--dump-line=no", "--separate-recs=1", "--quiet")

    def monitor(self, *commands: str) -> None:
        words = [word for command in commands for word in ("-c", command)]
        subprocess.run(["vgdb", f"--pid={self.process.pid}", "--max-invoke-ms=5", *words], check=True, capture_output=True)

    def sample(self, exchange: Callable[[], object], messages: int) -> Profile:
        running = Running(self.process.pid, self.offset)
        running.settle()
        self.monitor("instrumentation on", "zero")
        for _ in range(messages):
            exchange()
            time.sleep(0.003)
        running.settle()
        self.monitor("dump", "instrumentation off")
        return parse(self.last_dump(), messages)


def parse(path: Path, messages: int) -> Profile:
    """The counts for all `messages` together."""
    runs: Counter[tuple[str, int]] = Counter()
    profile: Profile = defaultdict(Counter)
    events, function, callee, lines = [], "", "", iter(path.read_text(errors="replace").splitlines())
    for line in lines:
        key, _, value = line.partition("=")
        if line.startswith("events:"):
            events = line.split()[1:]
        elif key == "fn":
            function = value
        elif key == "cfn":
            callee = value
        elif key == "calls":
            profile[function].update({name: int(value.split()[0]) for name, pattern in CALLS.items() if re.search(pattern + "$", callee)})
            next(lines)  # the cost within the callee
        elif line.startswith("0x"):
            address, *numbers = line.split()
            costs = Counter(dict(zip(events, map(int, numbers), strict=False)))
            profile[function].update({INSTRUCTIONS: costs["Ir"], DATA: costs["DLmr"] + costs["DLmw"]})
            runs[function, int(address, 16)] += costs["Ir"]
    for function in {at // 64: name for (name, at), count in runs.items() if 2 * count > messages}.values():
        profile[function][CODE] += messages
    return profile


def measure(broker: Flushed, exchange: Callable[[], object]) -> Profile:
    """The counts for a series, in the functions of the message path."""
    profile = {function: counts for function, counts in broker.sample(exchange, SERIES).items() if counts[CODE] or counts[INSTRUCTIONS] >= SERIES}
    singles = [broker.sample(exchange, 1) for _ in range(SAMPLES)]
    for function, counts in profile.items():
        counts[DATA] = SERIES * min(it[function][DATA] for it in singles) if counts[CODE] else 0
    return profile


def cells(counts: Counter[str]) -> list[str]:
    return [f"{counts[it] / SERIES:,.{int(it in CALLS)}f}" for it in COLUMNS]


@contextlib.contextmanager
def mqtt_clients(broker: Flushed, session: str) -> Iterator[Callable[[], None]]:
    with RawMqtt(broker.port("mqtt"), 4, SECONDS) as publisher, RawMqtt(broker.port("mqtt"), 4, SECONDS) as subscriber:
        def exchange() -> None:
            publisher.publish(f"counted/{session}", b"x" * 1024)
            publisher.expect(PUBACK)
            subscriber.answer(PUBACK, subscriber.expect(PUBLISH).id)

        publisher.connect("publisher", keepalive=0)
        subscriber.connect(session, clean=session == "clean", keepalive=0)
        subscriber.subscribe(f"counted/{session}")
        for _ in range(WARM_UP):
            exchange()
        yield exchange


def exchanges(broker: Flushed, artemis: str, only: str) -> Iterator[tuple[str, Callable[[], object]]]:
    """The title of each row, with a function that passes one message between its connected clients."""
    for session in ("clean", "persistent"):
        if re.search(only, title := f"MQTT QoS 1, {session} session"):
            with mqtt_clients(broker, session) as exchange:
                yield title, exchange
    with jms.started_clients(artemis, 1) as clients:
        for scenario in (jms.JmsScenario("lone", it, protocol, 1, 500, it == "persistent") for protocol in jms.CLIENTS for it in ("non-persistent", "persistent")):
            if re.search(only, scenario.title):
                clients.prepare(Running(broker.process.pid, broker.offset), scenario, 1)
                yield scenario.title, lambda: clients.ask("start")
                clients.ask("close")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--artemis", required=True, metavar="PATH", help="its distribution has the Java clients")
    parser.add_argument("--only", default="", metavar="REGEX", help="of the rows' titles")
    parser.add_argument("--functions", type=int, default=0, metavar="N", help="lists the N functions with the most lines for each row")
    options = parser.parse_args()
    profiles = {}
    header("For one message", *COLUMNS)
    with Flushed(options.hind, ["--no-autotune", "--no-web"], start_seconds=SECONDS) as broker:
        for title, exchange in exchanges(broker, options.artemis, options.only):
            profiles[title] = measure(broker, exchange)
            row(title, *cells(sum(profiles[title].values(), Counter())))
    for title, profile in profiles.items() if options.functions else ():
        header(title, *COLUMNS)
        for function, counts in sorted(profile.items(), key=lambda it: -it[1][CODE] - it[1][DATA])[:options.functions]:
            row(f"`{function}`", *cells(counts))


if __name__ == "__main__":
    main()
