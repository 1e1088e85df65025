# SPDX-License-Identifier: Apache-2.0
"""Prints each failure when it happens, and the counts and the groups of failures at the end."""

import os
import re
import shlex
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

from storage.sweep.fault import Ending, Error, Extent
from storage.sweep.trial import Outcome, Trial
from support.paths import INTEROP

COMPLAINTS_MAX = 6


def replay_command(hind: Path, trial: Trial) -> str:
    words = [sys.executable, "-m", "storage.sweep", "--hind", str(hind), "--replay", str(trial)]
    return f"PYTHONPATH={shlex.quote(os.path.relpath(INTEROP))} {shlex.join(words)}"


def describe(hind: Path, outcome: Outcome) -> str:
    lines = [f"{outcome.cause}: {outcome.detail}", f"failed operation: {outcome.failed_call or 'none'}"]
    lines += [line[:300] for line in outcome.complaints[:COMPLAINTS_MAX]]
    return "\n    ".join([*lines, replay_command(hind, outcome.trial)])


def group_of(outcome: Outcome) -> str:
    """The kind of violation, and the operation that has led to it."""
    fault = outcome.trial.fault
    if outcome.cause in ("panic", "stopped", "stopped on a full disk"):
        return f"{outcome.cause}: " + re.sub(r"^\w+ ended with status \d+: |(?<![A-Z\d])\d+", "", outcome.detail)[:150]
    if fault is None or outcome.failed_call is None:
        return f"{outcome.cause} without a fault"
    where = f"{fault.operation.kind} of {fault.operation.file}" if fault.error.number else fault.operation.directory
    return f"{outcome.cause} after {fault.error} at {where}"


class Report:
    def __init__(self, hind: Path) -> None:
        self.hind = hind
        # By workload and column.
        self.counts: dict[str, Counter[str]] = defaultdict(Counter)
        self.groups: dict[str, list[Outcome]] = defaultdict(list)
        self.skipped: Counter[str] = Counter()
        self.cpu_seconds = 0.0
        self.log_folder: Path | None = None

    def add(self, outcome: Outcome) -> None:
        self.cpu_seconds += outcome.cpu_seconds
        counts, fault = self.counts[outcome.trial.workload], outcome.trial.fault
        if outcome.skipped:
            self.skipped[outcome.skipped] += 1
        elif fault is None:
            counts["N"] = len(outcome.operations)
        elif outcome.failed_call is None:
            counts["missed"] += 1
        else:
            counts.update(["trials", fault.error, fault.extent, fault.ending])
        if outcome.cause:
            counts["failed"] += 1
            print(f"FAILED {describe(self.hind, outcome)}\n    logs: {self.keep_logs(outcome)}", flush=True)
            self.groups[group_of(outcome)].append(outcome)

    def keep_logs(self, outcome: Outcome) -> Path:
        self.log_folder = self.log_folder or Path(tempfile.mkdtemp(prefix="hind-sweep-logs."))
        file = self.log_folder / (re.sub("[:/]", "_", str(outcome.trial)) + ".log")
        file.write_text(all_logs(outcome))
        return file

    def print_summary(self) -> None:
        total = sum(self.counts.values(), Counter[str]())
        self.print_table(["N", "trials", "missed", "failed", *Error], total)
        self.print_table([*Extent, *Ending], total)
        for group, outcomes in sorted(self.groups.items(), key=lambda item: -len(item[1])):
            workloads = ", ".join(sorted({outcome.trial.workload for outcome in outcomes}))
            print(f"\n{len(outcomes)} x {group} ({workloads})\n    {replay_command(self.hind, outcomes[0].trial)}")
        for reason, count in self.skipped.items():
            print(f"skipped: {count} trials: {reason}")
        print(f"\n{total['trials']} trials, {total['failed']} failed, {self.cpu_seconds:.0f} CPU seconds")

    def print_table(self, columns: Sequence[str], total: Counter[str]) -> None:
        widths = {column: max(len(column), 5) + 2 for column in columns}
        print("\n" + " " * 15 + "".join(column.rjust(width) for column, width in widths.items()))
        for name, counts in [*sorted(self.counts.items()), ("total", total)]:
            print(name.ljust(15) + "".join(str(counts[column]).rjust(width) for column, width in widths.items()))


def all_logs(outcome: Outcome) -> str:
    return "".join(f"=== {node}\n{log}" for node, log in outcome.logs.items())
