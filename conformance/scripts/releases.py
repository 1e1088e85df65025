#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares builds of Hind where two brokers handle each message: a pair, a hop in a cluster, and a mirror. Prints Markdown.

The figure is the CPU time of both brokers for a message of 1 KiB, with 100 in flight. The builds run in turns, with the `perf client` of the
last one. Each figure is the median of the rounds.
"""

import argparse
import contextlib
import statistics
import subprocess
from collections.abc import Callable, Iterator

import forwarding
import mirroring
from measure.report import header, row

from support.broker import Broker, Standby, free_offsets
from support.replicated_pair import half

# Gets the client's program, the brokers and the number of messages.
Measure = Callable[[str, list[Broker], int], float]


@contextlib.contextmanager
def pair(program: str) -> Iterator[list[Broker]]:
    first, second = free_offsets(2)
    with half(Broker, program, first, second) as primary, half(Standby, program, second, first, "--backup") as backup:
        yield [primary, backup]


def through_pair(client: str, brokers: list[Broker], messages: int) -> float:
    before = forwarding.cpu_seconds(brokers)
    subprocess.run([client, "perf", "client", "--url", f"tcp://127.0.0.1:{brokers[0].port('core')}", *mirroring.LOGIN, "--persistent",
                    "--message-count", str(messages), "--max-pending", "100", "queue://load"], check=True, stdout=subprocess.DEVNULL, timeout=300)
    return (forwarding.cpu_seconds(brokers) - before) / messages * 1e6


def over_hop(*flags: str) -> Measure:
    return lambda client, brokers, messages: forwarding.microseconds_per_message(client, brokers, list(flags), messages)


SET_UPS: list[tuple[str, Callable[[str], contextlib.AbstractContextManager[list[Broker]]], Measure]] = [
    ("A replicated pair", pair, through_pair),
    ("A hop in a cluster, persistent", forwarding.cluster, over_hop("--persistent")),
    ("A hop in a cluster, non-persistent", forwarding.cluster, over_hop()),
    ("A mirror", mirroring.mirrored, mirroring.microseconds_per_message),
]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", action="append", required=True, metavar="LABEL=PATH", help="repeat it, with the oldest build first")
    parser.add_argument("--messages", type=int, default=60_000, help="in each run (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    options = parser.parse_args()
    labels, _, programs = zip(*(it.rpartition("=") for it in options.hind), strict=True)
    header("CPU per message, µs", *labels, f"{labels[-1]} ÷ {labels[0]}")
    for title, start, measure in SET_UPS:
        with contextlib.ExitStack() as stack:
            started = [stack.enter_context(start(it)) for it in programs]
            rounds = [[measure(programs[-1], brokers, options.messages) for brokers in started] for _ in range(options.rounds)]
        figures = [statistics.median(column) for column in zip(*rounds, strict=True)]
        row(title, *(f"{it:.1f}" for it in figures), f"{figures[-1] / figures[0]:.2f}")


if __name__ == "__main__":
    main()
