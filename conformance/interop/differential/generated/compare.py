# SPDX-License-Identifier: Apache-2.0
"""Compares the two brokers' answers to a history."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from differential.generated.history import History
from differential.generated.mismatch import Mismatch
from differential.generated.observe import COUNTERS
from differential.generated.rules import RULES
from differential.part import Answer

# The attributes of a queue on which the results of reads depend.
READ = ["durable", "messageCount", "deliveringCount", "scheduledCount", "consumerCount"]


@dataclass
class Verdict:
    history: History
    of_artemis: list[Answer]
    # Those of the first step that has any.
    unexplained: list[Mismatch] = field(default_factory=list)
    rules: set[str] = field(default_factory=set)
    compared_steps: int = 0

    def __str__(self) -> str:
        shown = History("", self.history.configuration, self.history.steps[:self.compared_steps])
        return "\n".join([f"{self.history.name}:", str(shown), *(f"     -> {it}" for it in self.unexplained[:8])])


def mismatches(history: History, number: int, artemis: list[Answer], hind: list[Answer]) -> list[Mismatch]:
    """The new differences of a step. Of a queue, address or message that one broker lacks, only that is reported."""
    left, right = artemis[number], hind[number]
    shared = {name.rpartition("|")[0] for name in left} & {name.rpartition("|")[0] for name in right}

    def is_alike(owner: str) -> bool:
        """Whether the lists show no difference in this queue, or in the queues of this address, that a read would only repeat."""
        queues = [name.rpartition("|")[0] for side in (left, right) for name, on in side.items()
                  if name.startswith("queue|") and name.endswith("|address") and owner == f"address|{on}"]
        return all(left.get(f"{it}|{name}") == right.get(f"{it}|{name}") for it in [owner, *queues] for name in READ)

    def is_new(name: str) -> bool:
        owner, _, last = name.rpartition("|")
        if name.startswith(("message|", "stored|", "notification|")):
            return owner in shared
        if name.startswith("read|"):
            return owner in shared and is_alike(owner.removeprefix("read|"))
        if not name.startswith(("queue|", "address|")):
            return True
        has_changed = number == 0 or last in COUNTERS or any(it[number].get(name) != it[number - 1].get(name) for it in (artemis, hind))
        return has_changed and (owner in shared or last in ("routingType", "routingTypes"))

    return [Mismatch(history, number, name, artemis, hind) for name in left | right if left.get(name) != right.get(name) and is_new(name)]


def compare(history: History, artemis: list[Answer], hind: list[Answer]) -> Verdict:
    assert len(artemis) == len(hind) == len(history.steps) + 1
    verdict = Verdict(history, artemis)
    for number in range(len(artemis)):
        verdict.compared_steps = number
        found = [(it, next((rule for rule in RULES if rule.explains(it)), None)) for it in mismatches(history, number, artemis, hind)]
        verdict.rules |= {rule.name for _, rule in found if rule}
        if any(rule and rule.ends for _, rule in found):
            break
        verdict.unexplained = [it for it, rule in found if not rule]
        if verdict.unexplained:
            break
    return verdict


def summary(verdicts: Iterable[Verdict]) -> str:
    """How often each rule was used, which shows one that is too wide, and how much was compared."""
    judged = list(verdicts)
    uses = Counter(name for verdict in judged for name in verdict.rules)
    ending = {rule.name for rule in RULES if rule.ends}
    lines = [f"{count:6} {name}" + " (ends the comparison)" * (name in ending) for name, count in uses.most_common()]
    steps = f"{sum(it.compared_steps for it in judged)} of {sum(len(it.history.steps) for it in judged)} steps compared"
    return "\n".join([*lines, steps, f"{len(judged)} seeds, {sum(bool(it.unexplained) for it in judged)} failed"])
