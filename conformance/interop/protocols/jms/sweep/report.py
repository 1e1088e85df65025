# SPDX-License-Identifier: Apache-2.0
"""Counts the verdicts of a sweep, and prints each failure as it comes."""

import itertools
from collections import Counter, defaultdict

from protocols.jms.sweep.client_faults import client_fault
from protocols.jms.sweep.judge import faults
from protocols.jms.sweep.trial import History

EVENTS_MAX = 120


def story(history: History) -> str:
    """The events, with the packets between two others on one line: `>` is to the broker, and dropped ones are in brackets."""
    lines = []
    for is_packet, events in itertools.groupby(history.events, lambda event: event.startswith("packet ")):
        if is_packet:
            lines.append("  " + " ".join(packet(*event.split()[2:]) for event in events))
        else:
            lines += [event[:1500] for event in events]
    if len(lines) > EVENTS_MAX:
        lines[EVENTS_MAX - 10:-10] = ["…"]
    return "".join(f"    {line}\n" for line in lines)


def packet(direction: str, kind: str, dropped: str = "") -> str:
    text = (">" if direction == "up" else "<") + kind
    return f"[{text}]" if dropped else text


class Report:
    """With `tells_client_faults`, it prints the trials with those too."""

    def __init__(self, tells_client_faults: bool = False) -> None:
        self.tells_client_faults = tells_client_faults
        self.counts = defaultdict[str, Counter[str]](Counter)
        self.failed: list[str] = []

    def add(self, history: History) -> None:
        found = faults(history)
        known = client_fault(history, found) if found else None
        verdict = f"client: {known}" if known else "failed" if found else "missed" if history.is_missed else "passed"
        script = history.trial.script
        self.counts[f"{script.client}:{script.mode}"][verdict] += 1
        if verdict == "failed":
            self.failed.append(f"{history.trial} {found[0].cause}")
        if verdict == "failed" or (known and self.tells_client_faults):
            causes = "; ".join(f"{fault.cause}: {fault.detail}" for fault in found)
            print(f"{history.trial} {verdict} {causes}\n{story(history)}", flush=True)

    def total(self, verdict: str) -> int:
        return sum(counts[verdict] for counts in self.counts.values())

    def __str__(self) -> str:
        return "\n".join(f"{name}: {counts.total()} trials, {dict(sorted(counts.items()))}" for name, counts in sorted(self.counts.items()))
