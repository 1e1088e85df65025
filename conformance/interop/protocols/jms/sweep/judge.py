# SPDX-License-Identifier: Apache-2.0
"""Checks the history of a trial against what the application was told."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from protocols.jms.sweep.trial import INPUTS, History


class Fault(NamedTuple):
    cause: str
    detail: str
    attempt: str = ""


def faults(history: History) -> list[Fault]:
    if history.of("stuck"):
        return [Fault("stuck", "the script does not end")]
    if history.of("crashed"):
        return [Fault("crashed", " ".join(history.of("crashed")[0]))]
    ledger = Ledger(history)
    results = ledger.transactions() if history.trial.script.is_transacted else ledger.sends()
    return [*results, *ledger.inputs(), *ledger.returns(), *leftovers(history)]


def leftovers(history: History) -> Iterator[Fault]:
    if history.of("starved"):
        yield Fault("starved", "the consumer gets no input, although the queue has some")
    for attempt, in history.of("refused"):
        yield Fault("refused", f"the rollback of attempt {attempt} has failed with XAER_PROTO")
    for side, in history.of("held"):
        yield Fault("held", f"the queue {side} has a message that no consumer gets")
    for attempt, *_ in history.of("open"):
        yield Fault("open", f"the broker still has the branch of attempt {attempt}", attempt)
    for attempt, code in history.of("heuristic"):
        yield Fault("heuristic", f"the commit of the prepared attempt {attempt} has failed with {code}")


class Ledger:
    """An *attempt* is one batch of inputs. A result's name is `ATTEMPT/POSITION/INPUT`."""

    def __init__(self, history: History) -> None:
        self.history, self.script = history, history.trial.script
        self.outcomes = {attempt: outcome for attempt, outcome in history.of("ended")}
        self.batches = defaultdict[str, list[str]](list)
        for attempt, name in history.of("took"):
            self.batches[attempt].append(name)
        self.results = Counter(name for side, name in history.of("found") if side == "out")
        self.left = [name for side, name in history.of("found") if side == "in"]

    def sends(self) -> Iterator[Fault]:
        for name, in self.history.of("sent"):
            if self.results[name] != 1:
                yield Fault("duplicated" if self.results[name] else "lost", f"the confirmed result {name} is there {self.results[name]} times")

    def transactions(self) -> Iterator[Fault]:
        if self.script.role == "consumer":
            return
        for attempt, batch in self.batches.items():
            counts = {self.results[f"{attempt}/{at}/{name}"] for at, name in enumerate(batch, 1)}
            outcome = self.outcomes[attempt]
            if max(counts) > 1:
                yield Fault("duplicated", f"a result of attempt {attempt} is there {max(counts)} times")
            elif len(counts) > 1:
                yield Fault("partial", f"only some results of attempt {attempt} are there")
            elif (outcome, counts) == ("confirmed", {0}):
                yield Fault("lost", f"the results of the committed attempt {attempt} are missing")
            elif (outcome, counts) == ("undone", {1}):
                yield Fault("undone", f"the results of attempt {attempt} are there, although it was rolled back")

    def inputs(self) -> Iterator[Fault]:
        """Each input has been processed or is still queued. With transactions, it has only one of these fates."""
        if self.script.role == "producer":
            return
        fates = Counter(self.left)
        if self.script.role == "relay":
            fates.update(name.split("/")[2] for name in self.results)
        else:
            fates.update({name for attempt, batch in self.batches.items() if self.outcomes[attempt] != "undone" for name in batch})
        for name in map(str, range(INPUTS)):
            if ["dead", name] in self.history.of("found"):
                yield Fault("dead", f"input {name} is a dead letter")
            elif not fates[name]:
                yield Fault("vanished", f"input {name} is gone without having been processed")
            elif fates[name] > 1 and self.script.is_transacted and self.script.role == "relay":
                yield Fault("repeated", f"input {name} has taken effect {fates[name]} times")

    def returns(self) -> Iterator[Fault]:
        if not self.script.confirms_removal or self.script.role == "producer":
            return
        removed = set[str]()
        for attempt, batch in [*self.batches.items(), ("audit", self.left)]:
            for name in sorted(removed.intersection(batch)):
                yield Fault("returned", f"input {name} comes again in attempt {attempt}, after its removal was confirmed", attempt)
            if self.outcomes.get(attempt) == "confirmed":
                removed.update(batch)
