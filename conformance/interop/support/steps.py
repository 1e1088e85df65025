# SPDX-License-Identifier: Apache-2.0
"""Divides the collected tests into the steps of CI. Each test has exactly one step, so none is forgotten or run twice."""

from collections.abc import Iterable

import pytest


def mode_of(item: pytest.Item) -> str:
    return "exclusive" if item.get_closest_marker("exclusive") else "pooled"


def name_of(item: pytest.Item) -> str:
    """The test's file, then the name in its `step` marker. A file's exclusive tests are a step apart."""
    mark = item.get_closest_marker("step")
    parts = [item.nodeid.partition("::")[0], *(mark.args if mark else ())]
    return ", ".join(parts + ["exclusive"] * (mode_of(item) == "exclusive"))


def table(items: Iterable[pytest.Item]) -> str:
    """One line for each step, the longest first: mode, file and name, separated by tabs."""
    seconds: dict[str, int] = {}
    for item in items:
        line = f"{mode_of(item)}\t{item.path}\t{name_of(item)}\n"
        mark = item.get_closest_marker("step")
        seconds[line] = max(seconds.get(line, 0), mark.kwargs.get("seconds", 0) if mark else 0)
    return "".join(sorted(seconds, key=lambda line: -seconds[line]))
