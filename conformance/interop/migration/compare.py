# SPDX-License-Identifier: Apache-2.0
"""Compares two drains field by field."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from differential.part import Difference, Observed
from migration.drain import State
from migration.intended import DIFFERENCES


@dataclass
class Verdict:
    fields: int = 0
    messages: int = 0
    unexplained: list[str] = field(default_factory=list)
    # By the index in `DIFFERENCES`.
    tolerated: Counter[int] = field(default_factory=Counter)


def differing(artemis: State, hind: State) -> Iterator[Observed]:
    for cell in sorted(artemis.keys() & hind.keys()):
        # Hind's listing of a queue has the fields of Artemis 2.44, which older versions lack in part.
        names = artemis[cell].keys() if cell.startswith("queue ") else artemis[cell].keys() | hind[cell].keys()
        observed = (Observed(cell, name, artemis, hind[cell]) for name in sorted(names))
        yield from (it for it in observed if it.artemis != it.hind)


def explanation(observed: Observed) -> Difference | None:
    return next((difference for difference in DIFFERENCES if difference.explains(observed)), None)


def compare(artemis: State, hind: State) -> Verdict:
    verdict = Verdict(sum(map(len, artemis.values())), sum(cell.startswith("message ") for cell in artemis))
    verdict.unexplained += [f"{cell}: only Artemis has it" for cell in sorted(artemis.keys() - hind.keys())]
    verdict.unexplained += [f"{cell}: only Hind has it" for cell in sorted(hind.keys() - artemis.keys())]
    for observed in differing(artemis, hind):
        if difference := explanation(observed):
            verdict.tolerated[DIFFERENCES.index(difference)] += 1
        else:
            verdict.unexplained.append(f"{observed.cell}: {observed.field}: Artemis {observed.artemis!r}, Hind {observed.hind!r}")
    return verdict
