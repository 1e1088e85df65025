# SPDX-License-Identifier: Apache-2.0
"""What a part of the suite provides: cells, and the differences from Artemis that are intended."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from support.broker import Broker

# What was observed in one cell: field → JSON value. It holds no ids, times or ports, so that every run gives the same.
Answer = dict[str, Any]
# The value of a field that an answer does not have.
ABSENT = "(absent)"


@dataclass(frozen=True)
class Observed:
    """One field in which Hind's answer is not Artemis's."""

    cell: str
    field: str
    # Artemis's answers, by cell.
    recorded: Mapping[str, Answer]
    # Hind's whole answer in this cell.
    answer: Answer

    @property
    def artemis(self) -> Any:
        return self.recorded[self.cell].get(self.field, ABSENT)

    @property
    def hind(self) -> Any:
        return self.answer.get(self.field, ABSENT)


@dataclass(frozen=True)
class Difference:
    """An intended difference. It states Hind's value, so a listed field is checked like any other."""

    # Words of its row in docs/reference/differences.md, or its key in harmless.py. Either gives the reason.
    words: str
    # Shell patterns, separated by `|`.
    cells: str
    fields: str
    # Hind's value, or a function that returns it.
    hind: Callable[[Observed], Any] | str | int | bool | Sequence[Any] | Mapping[str, Any] | None

    def explains(self, observed: Observed) -> bool:
        if not (matches(observed.cell, self.cells) and matches(observed.field, self.fields)):
            return False
        return bool(observed.hind == (self.hind(observed) if callable(self.hind) else self.hind))


@dataclass(frozen=True)
class Run:
    """What the cells of a part are run with."""

    broker: Broker
    # The folder with the jars of the Java clients.
    jars: Path
    # Whether a cell of this name is to be run.
    wants: Callable[[str], bool]


@dataclass(frozen=True)
class Part:
    """Cells that share one broker."""

    # Its answers are in `recorded/NAME.jsonl`.
    name: str
    # Changes the broker.xml that `create` wrote.
    configure: Callable[[str], str]
    cells: Callable[[Run], Iterator[tuple[str, Answer]]]
    differences: Sequence[Difference]


def matches(name: str, patterns: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns.split("|"))
