# SPDX-License-Identifier: Apache-2.0
"""The outcomes as a dated Markdown table: a line for each scenario, and the gaps event by event."""

import datetime
import os
import statistics
from collections import defaultdict
from collections.abc import Iterable, Mapping

from ha.run import Outcome


def report(version: str, outcomes: Mapping[str, list[Outcome]]) -> str:
    """`outcomes` is scenario's title → its outcomes; the answer is the document's text."""
    protocols = sorted({protocol for runs in outcomes.values() for outcome in runs for _, protocol in outcome.gaps})
    lines = [
        f"{version}, {datetime.date.today().isoformat()}, {os.cpu_count()} processors, load {os.getloadavg()[1]:.0f}", "",
        row(["scenario", "runs", "acknowledged", "lost", "twice", "late answers", "programs restarted", "sends that waited out a call timeout",
             *(f"gap {protocol}, median / worst" for protocol in protocols)]),
        row(["---"] * (8 + len(protocols)))]
    lines += [row(scenario(title, runs, protocols)) for title, runs in outcomes.items()]
    lines += ["", ("Longest time between two answers to one producer, by what caused it, median and worst; "
                   "without those in which a send waited out its client's call timeout:"), "",
              row(["scenario", "event", *protocols]), row(["---"] * (2 + len(protocols)))]
    for title, runs in outcomes.items():
        lines += [row([title, event, *(figures(gaps.get(protocol, [])) for protocol in protocols)]) for event, gaps in by_event(runs).items()]
    remarks = [f"- {title}, run {number}: {remark}" for title, runs in outcomes.items()
               for number, outcome in enumerate(runs, 1) for remark in [*lost_streams(outcome), *outcome.remarks]]
    return "\n".join([*lines, *(["", "Remarks:", "", *remarks] if remarks else []), ""])


def row(cells: Iterable[object]) -> str:
    return f"| {' | '.join(map(str, cells))} |"


def scenario(title: str, runs: list[Outcome], protocols: list[str]) -> list[object]:
    def longest(outcome: Outcome, protocol: str) -> float:
        return max((gap for (_, owner), gap in outcome.gaps.items() if owner == protocol), default=0)
    worst = [[longest(outcome, protocol) for outcome in runs] for protocol in protocols]
    counts = [(one.acknowledged, lost(one), one.twice, one.late, one.restarts, one.call_timeouts) for one in runs]
    return [title, len(runs), *map(sum, zip(*counts, strict=True)), *map(figures, worst)]


def lost(outcome: Outcome) -> int:
    return sum(outcome.lost.values())


def lost_streams(outcome: Outcome) -> list[str]:
    return [f"lost {count} of {stream}" for stream, count in outcome.lost.items()]


def by_event(runs: list[Outcome]) -> Mapping[str, Mapping[str, list[float]]]:
    """Event → protocol → its gap in each run, events in their order."""
    events: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for outcome in runs:
        for (event, protocol), gap in outcome.gaps.items():
            events[event][protocol].append(gap)
    return events


def figures(seconds: list[float]) -> str:
    return f"{statistics.median(seconds):.2f} / {max(seconds):.2f} s" if seconds else ""
