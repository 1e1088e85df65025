#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how Hind's stalls, costs and memory grow from N to 10 N items, and prints Markdown tables. Each such figure has a fresh broker.

A stall is the broker's CPU time during one round trip of another client.
"""

import argparse
import contextlib
import re
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from measure.bystander import observe
from measure.costs import COSTS
from measure.load import TOTAL_SECONDS, Load, Scenario, build_mqload, raise_file_limit
from measure.process import Running, cpu_seconds
from measure.report import header, row
from measure.stalls import STALLS
from measure.subject import QUEUE, Subject, fresh
from measure.web import REQUESTS, fetch, longest_turn, turn_buckets
from measure.wire import TIMEOUT, subscription

MIB, BODY = 1 << 20, 100
DRAINED, BACKLOG, DRAINED_AIM, DRAINED_SECONDS = "memory-drained", 300_000, 40 * MIB, 60
WEB_QUEUES, WEB_REPEATS = 100_000, 5

# It returns the resident bytes when the broker was full, if that is not now.
Fill = Callable[[Subject, int], int | None]


def sessions(subject: Subject, count: int) -> None:
    subject.add_sessions(count, own_filter=True)


def retained(subject: Subject, count: int) -> None:
    publisher = subject.mqtt("publisher")
    for first in range(0, count, 500):
        publisher.publish([f"state/{number}" for number in range(first, min(first + 500, count))], BODY, retain=True)
        publisher.confirm()


def backlog(protocol: str) -> Fill:
    def fill(subject: Subject, count: int) -> int:
        scenario = Scenario("", "", protocol, count, 0, f"--backlog --window 200 --size {BODY}")
        with tempfile.TemporaryDirectory(prefix="hind-mqload.") as folder:
            result = Load(build_mqload(Path(folder)), 1).messages(Running(subject.pid, subject.broker.offset), scenario, TOTAL_SECONDS / 2)
        if "error" in result or result["delivered"] != count:
            sys.exit(f"the backlog over {protocol} is incomplete: {result}")
        return int(result["broker_peak_rss_mb"] * MIB)

    return fill


# Name, title, 10 N, how to fill, bytes per item that are not counted.
FOOTPRINTS: list[tuple[str, str, int, Fill, int]] = [
    ("memory-session", "An offline MQTT session with two filters", 100_000, sessions, 0),
    ("memory-queue", "An empty queue with its address", 100_000, Subject.add_queues, 0),
    ("memory-retained", "A retained message with its topic, beside its payload", 100_000, retained, BODY),
    ("memory-message", "A queued persistent message, beside its body", 1_000_000, lambda to, n: to.add_messages(n, size=BODY), BODY),
    ("memory-core", "The same from a Core producer", 500_000, backlog("core"), BODY),
    ("memory-openwire", "The same from an OpenWire producer", 500_000, backlog("openwire"), BODY),
]
MILLIONS: list[tuple[str, str, Fill]] = [
    ("million-sessions", "Offline MQTT sessions with two filters", sessions),
    ("million-queues", "Empty queues", Subject.add_queues),
]


def sizes(largest: int, scale: float) -> tuple[int, int]:
    small = max(1, round(largest * scale / 10))
    return small, 10 * small


def mib(size: int) -> str:
    return f"{size / MIB:,.0f} MiB"


def stall_table(hind: str, only: str, scale: float) -> None:
    if chosen := [each for each in STALLS if re.search(only, each[0])]:
        header("Operation", "N", "CPU at N", "CPU at 10 N", "Stall at N", "Stall at 10 N")
    for _, title, largest, prepare in chosen:
        counts, figures = sizes(largest, scale), []
        for count in counts:
            with fresh(hind) as subject:
                figures.append(observe(subject, prepare(subject, count)))
        row(title, f"{counts[0]:,}", *(f"{cpu * 1000:,.0f} ms" for cpu, _ in figures), *(f"{stall * 1000:,.1f} ms" for _, stall in figures))


def cost_table(hind: str, only: str, scale: float) -> None:
    """The first pieces of work are not counted, because they may build an index."""
    if chosen := [each for each in COSTS if re.search(only, each[0])]:
        header("CPU for each", "N", "At N", "At 10 N")
        raise_file_limit()
    for _, title, largest, times, prepare in chosen:
        counts, cells = sizes(largest, scale), []
        for count in counts:
            with fresh(hind, expiry_scan_ms=1000) as subject:
                work, uncounted = prepare(subject, count), 1 + times // 3
                for number in range(uncounted):
                    work(number)
                before = cpu_seconds(subject.pid)
                for number in range(uncounted, uncounted + times):
                    work(number)
                cells.append(f"{1e6 * (cpu_seconds(subject.pid) - before) / times:,.0f} µs")
        row(title, f"{counts[0]:,}", *cells)


def web_table(hind: str, only: str, scale: float) -> None:
    """The requests share one broker. The longest turn is a bound from the broker's own histogram, in elapsed time, and
    includes the turns of the scrape that reads it.
    """
    chosen = [each for each in REQUESTS if re.search(only, each[0])]
    if not chosen:
        return
    header("Request", "Queues", "Size", f"Median of {WEB_REPEATS}", "Slowest", "Longest turn")
    count = sizes(WEB_QUEUES, scale)[1]
    with fresh(hind) as subject:
        subject.add_queues(count)
        for _, title, path, prepare in chosen:
            headers, before = prepare(subject), turn_buckets(subject)
            seconds, lengths = zip(*(fetch(subject, path, headers) for _ in range(WEB_REPEATS)), strict=True)
            turn = longest_turn(before, turn_buckets(subject))
            times = (f"{each * 1000:,.0f} ms" for each in (statistics.median(seconds), max(seconds)))
            row(title, f"{count:,}", f"{lengths[-1] / 1024:,.0f} KiB", *times, f"≤ {turn * 1000:g} ms")


def memory_table(hind: str, only: str, scale: float) -> None:
    chosen = [each for each in FOOTPRINTS if re.search(only, each[0])]
    if chosen or re.search(only, DRAINED):
        header("Resident memory", "N", "At N", "At 10 N")
    for _, title, largest, fill, payload in chosen:
        counts, cells = sizes(largest, scale), []
        for count in counts:
            with fresh(hind) as subject:
                before = subject.resident()
                full = fill(subject, count) or subject.resident()
                cells.append(f"{(full - before) / count - payload:,.0f} B")
        row(title, f"{counts[0]:,}", *cells)
    if re.search(only, DRAINED):
        counts = sizes(BACKLOG, scale)
        row("The broker after a backlog of N × 1 KiB is drained", f"{counts[0]:,}", *drained(hind, counts))


def drained(hind: str, counts: tuple[int, int]) -> list[str]:
    """The two brokers wait side by side for their memory to be returned."""
    with contextlib.ExitStack() as stack:
        emptied = []
        for count in counts:
            subject = stack.enter_context(fresh(hind))
            emptied.append((subject, fill_and_drain(subject, count), time.monotonic()))
        cells: dict[int, str] = {}
        while len(cells) < len(emptied):
            for index, (subject, full, since) in enumerate(emptied):
                resident, seconds = subject.resident(), time.monotonic() - since
                if index not in cells and (resident < DRAINED_AIM or seconds >= DRAINED_SECONDS):
                    cells[index] = f"{mib(resident)} after {seconds:.0f} s, from {mib(full)}"
            time.sleep(0.1)
        return [cells[index] for index in sorted(cells)]


def fill_and_drain(subject: Subject, count: int) -> int:
    """Returns the resident memory with the full backlog."""
    subject.add_messages(count, size=1024)
    full, consumer = subject.resident(), subject.stomp()
    consumer.socket.sendall(subscription(QUEUE))
    consumer.read(b"MESSAGE", count)
    subject.wait("the queue is empty", lambda: subject.message_count() == 0)
    consumer.close()
    return full


def million_table(hind: str, only: str, scale: float) -> None:
    if chosen := [each for each in MILLIONS if re.search(only, each[0])]:
        header("Contents", "Count", "Resident", "Restart until active", "Resident after it")
    count = sizes(1_000_000, scale)[1]
    for _, title, fill in chosen:
        with fresh(hind) as subject:
            fill(subject, count)
            queues, before = subject.queue_count(), subject.resident()
            subject.broker.stop(TIMEOUT)
            seconds = subject.broker.start()
            after, restarted = subject.resident(), Subject(subject.broker)
            with restarted.links:
                if (found := restarted.queue_count()) != queues:
                    raise AssertionError(f"{queues} queues before the restart, {found} after it")
            row(title, f"{count:,}", mib(before), f"{seconds:.1f} s", mib(after))


def main() -> None:
    # Ended from outside, the program still stops its brokers and removes their folders.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    names = [*(each[0] for table in (STALLS, COSTS, REQUESTS, FOOTPRINTS) for each in table), DRAINED]
    millions = [each[0] for each in MILLIONS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--only", default="", metavar="REGEX", help="of " + ", ".join(names + millions))
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies every N")
    parser.add_argument("--million", action="store_true", help="instead of the other tables: restarts with a million sessions or queues")
    options = parser.parse_args()
    if not any(re.search(options.only, name) for name in (millions if options.million else names)):
        sys.exit(f"no row matches {options.only}")
    for table in [million_table] if options.million else [stall_table, cost_table, web_table, memory_table]:
        table(options.hind, options.only, options.scale)


if __name__ == "__main__":
    main()
