#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the CPU time of a message that is forwarded over one hop, on both brokers together, for Hind and Artemis in turns.

`hind perf client` sends over Core to one node of a cluster of two, and receives from the other.
"""

import argparse
import contextlib
import os
import statistics
import subprocess
from collections.abc import Iterator
from pathlib import Path

from measure.report import header, row

from support.broker import DEFAULT_PORTS, PASSWORD, USER, Broker, address_setting, free_offset, wait_until

SCENARIOS = {"persistent": ["--persistent"], "non-persistent": []}
BRIDGE_CONNECTED = "AMQ221027"


@contextlib.contextmanager
def cluster(program: str) -> Iterator[list[Broker]]:
    offsets = [free_offset(), free_offset()]
    # The first messages can arrive before their node has heard of the other node's consumer, and would stay in its queue.
    redistribution = address_setting("hop", redistribution_delay=0)
    with contextlib.ExitStack() as stack:
        brokers = []
        for offset, other in zip(offsets, reversed(offsets), strict=True):
            flags = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret", "--no-web", "--no-autotune"]
            flags += ["--static-cluster", f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + other}", "--queues", "hop"]
            brokers.append(stack.enter_context(Broker(program, flags, start_seconds=120, offset=offset, configure=redistribution)))
        wait_until(lambda: all(BRIDGE_CONNECTED in broker.log_text() for broker in brokers), 60, "both cluster bridges")
        yield brokers


def cpu_seconds(brokers: list[Broker]) -> float:
    pids = [broker.process.pid for broker in brokers if broker.process]
    stats = [Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split() for pid in pids]
    return sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def microseconds_per_message(client: str, brokers: list[Broker], flags: list[str], messages: int) -> float:
    producer, consumer = (f"tcp://127.0.0.1:{broker.port('core')}" for broker in brokers)
    command = [client, "perf", "client", "--url", producer, "--consumer-url", consumer, "--user", USER, "--password", PASSWORD]
    command += ["--message-count", str(messages), "--max-pending", "100", *flags, "queue://hop"]
    before = cpu_seconds(brokers)
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=300)
    return (cpu_seconds(brokers) - before) / messages * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--artemis", required=True, metavar="PATH", help="bin/artemis of a distribution")
    parser.add_argument("--messages", type=int, default=50_000, help="of 1 KiB, in each run (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="after one that warms the JVMs up (default: %(default)s)")
    options = parser.parse_args()
    with cluster(options.hind) as hind, cluster(options.artemis) as artemis:
        header("µs of CPU per message", "Hind", "Artemis", "ratio")
        for name, flags in SCENARIOS.items():
            rounds = [
                [microseconds_per_message(options.hind, brokers, flags, options.messages) for brokers in (hind, artemis)]
                for _ in range(options.rounds + 1)
            ]
            ours, theirs = (statistics.median(column) for column in zip(*rounds[1:], strict=True))
            row(name, f"{ours:.1f}", f"{theirs:.1f}", f"{ours / theirs:.2f}")


if __name__ == "__main__":
    main()
