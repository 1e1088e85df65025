#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a replicated pair costs, beside one broker alone, in the same minutes on this machine, over loopback.

    python3 conformance/scripts/pair_cost.py --hind target/dist/hind
    python3 conformance/scripts/pair_cost.py --hind … --rounds 3 --load-seconds 20 --stored 1024

The load is our own `perf client`: persistent messages of 1 KiB, 200 of them under way. Both are measured in turns. Then the
primary alone is given so many MiB, and the backup joins it.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
from pathlib import Path

import measure  # noqa: F401 - it puts the interop suite on the path

# isort: split
from support.broker import PASSWORD, USER, Broker, Standby, free_offsets
from support.replicated_pair import half

CPU_MAX = {"primary": 1.6, "replica": 1.0}
THROUGHPUT_MIN, CATCH_UP_MIN = 0.5, 100
# µs of CPU per message of each broker, and messages per second.
Load = tuple[list[float], float]
TICKS = os.sysconf("SC_CLK_TCK")


def cpu(broker: Broker) -> float:
    """What the process has used so far, in µs."""
    fields = Path(f"/proc/{broker.process.pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * 1_000_000 / TICKS


def client(hind: str, broker: Broker, *words: str | Path) -> None:
    subprocess.run([hind, *words, "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD],
                   check=True, stdout=subprocess.DEVNULL, timeout=600)


def load(hind: str, brokers: list[Broker], seconds: int) -> Load:
    """The first broker serves."""
    report = brokers[0].home / "report.json"
    before = [cpu(broker) for broker in brokers]
    client(hind, brokers[0], "perf", "client", "--persistent", "--max-pending", "200", "--message-size", "1024",
           "--duration", str(seconds), "--json", report, "queue://load")
    sent = json.loads(report.read_text(encoding="utf-8"))[-1]["totalSent"]
    return [(cpu(broker) - used) / sent for broker, used in zip(brokers, before, strict=True)], sent / seconds


def catch_up(hind: str, primary: Broker, backup: Broker, mib: int) -> float:
    """MiB per second from the start of a backup that has nothing until it counts."""
    backup.stop()
    shutil.rmtree(backup.instance / "data")
    client(hind, primary, "producer", "--message-size", "10240", "--message-count", str(mib * 102), "--destination", "queue://stored")
    return mib / backup.start()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--hind", default="target/release/hind", help="the program to measure (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--load-seconds", type=int, default=10, help="how long each load lasts")
    parser.add_argument("--stored", type=int, default=1024, help="what the backup has to catch up with, in MiB")
    options = parser.parse_args()
    hind = options.hind
    own, first, second = free_offsets(3)
    with (Broker(hind, offset=own) as alone, half(Broker, hind, first, second) as primary,
          half(Standby, hind, second, first, "--backup") as backup):
        singles, doubles = [], []
        for _ in range(options.rounds):
            singles.append(load(hind, [alone], options.load_seconds))
            doubles.append(load(hind, [primary, backup], options.load_seconds))
        speed = catch_up(hind, primary, backup, options.stored)
    show(singles, doubles, speed)


def show(singles: list[Load], doubles: list[Load], speed: float) -> None:
    single = statistics.median(cpu[0] for cpu, _ in singles)
    print("| | CPU µs/msg | over one alone | bar |\n|---|---|---|---|")
    print(f"| one alone | {single:.1f} | | |")
    for index, name in enumerate(CPU_MAX):
        cpu = statistics.median(cpu[index] for cpu, _ in doubles)
        print(f"| {name} | {cpu:.1f} | {cpu / single:.2f} | ≤ {CPU_MAX[name]} |")
    rates = [statistics.median(rate for _, rate in runs) for runs in (singles, doubles)]
    print(f"\nmessages per second: alone {rates[0]:.0f}, pair {rates[1]:.0f}: {rates[1] / rates[0]:.2f} (bar ≥ {THROUGHPUT_MIN})")
    print(f"a backup catches up with {speed:.0f} MiB/s (bar ≥ {CATCH_UP_MIN})")


if __name__ == "__main__":
    main()
