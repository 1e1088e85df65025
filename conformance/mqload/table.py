#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the load generator's results as a Markdown table, with a row for each protocol, scenario and broker.

    table.py FILE.jsonl...

Warm-ups and incomplete runs are left out.
"""

import fileinput
import json
import statistics
from collections import defaultdict
from typing import Any

Run = dict[str, Any]
COLUMNS = ["proto", "scenario", "broker", "runs", "msgs/s (min/med/max)", "broker CPU us/msg (min/med/max)", "p50 ms (med)",
           "p99 ms (med)", "p99.9 ms (med)", "peak RSS MB", "client CPU us/msg"]


def is_idle(run: Run) -> bool:
    return str(run["scenario"]).startswith("e-")


def counts(run: Run) -> bool:
    if run["scenario"].startswith(("warmup", "startup")) or not run["delivered"]:
        return False
    # The figures of idle connections are per connection, so they hold even if some were refused.
    return is_idle(run) or (run["delivered"] >= run["expected"] and not run.get("error"))


def cells(runs: list[Run]) -> list[str]:
    def values(field: str) -> list[float]:
        # The load generator omits some fields when they are zero.
        return [run.get(field, 0) for run in runs]

    def median(field: str, digits: int) -> str:
        return f"{statistics.median(values(field)):.{digits}f}"

    def spread(field: str, digits: int) -> str:
        if len(runs) == 1:
            return median(field, digits)
        return f"{min(values(field)):.{digits}f}/{median(field, digits)}/{max(values(field)):.{digits}f}"

    rest = [median("p50_ms", 2), median("p99_ms", 2), median("p999_ms", 2), f"{max(values('broker_peak_rss_mb')):.0f}"]
    if is_idle(runs[0]):
        cost = f"us/conn {spread('broker_cpu_us_per_conn', 0)}; KiB RSS/conn {spread('rss_kb_per_conn', 1)}"
        return [f"conn/s {spread('conn_per_s', 0)}", cost, *rest, ""]
    return [spread("msgs_per_s", 0), spread("broker_cpu_us_per_msg", 1), *rest, median("client_cpu_us_per_msg", 1)]


def main() -> None:
    groups: dict[tuple[str, str, str], list[Run]] = defaultdict(list)
    with fileinput.input(encoding="utf-8") as lines:
        for run in filter(counts, map(json.loads, lines)):
            groups[run["protocol"], run["scenario"], run.get("label", "")].append(run)
    print(f"| {' | '.join(COLUMNS)} |\n|{'---|' * len(COLUMNS)}")
    for key, runs in sorted(groups.items()):
        print(f"| {' | '.join([*key, str(len(runs)), *cells(runs)])} |")


if __name__ == "__main__":
    main()
