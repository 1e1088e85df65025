# SPDX-License-Identifier: Apache-2.0
"""Divides the collected tests into the steps of CI. Each test has exactly one step, so none is forgotten or run twice."""

from collections.abc import Iterable

import pytest


def mode_of(item: pytest.Item) -> str:
    return next((mode for mode in ["exclusive", "fixed_ports"] if item.get_closest_marker(mode)), "pooled")


def name_of(item: pytest.Item) -> str:
    """The test's file, then the name in its `step` marker, then its mode unless that is the usual one."""
    mark, mode = item.get_closest_marker("step"), mode_of(item)
    return ", ".join([item.nodeid.partition("::")[0], *(mark.args if mark else ()), *[mode] * (mode != "pooled")])


def table(items: Iterable[pytest.Item]) -> str:
    """One line for each step: mode, file and name, separated by tabs."""
    return "".join(dict.fromkeys(f"{mode_of(item)}\t{item.path}\t{name_of(item)}\n" for item in items))
