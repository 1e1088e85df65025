# SPDX-License-Identifier: Apache-2.0
"""One field in which the brokers' answers to a step differ, and the rules that may explain it."""

from collections.abc import Callable
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

from differential.generated.configuration import reloaded
from differential.generated.history import History, Step, brief
from differential.part import ABSENT, Answer


@dataclass(frozen=True)
class Mismatch:
    history: History
    # The step's number, or 0 for the state before the first step.
    number: int
    field: str
    of_artemis: list[Answer]
    of_hind: list[Answer]

    def __str__(self) -> str:
        return f"{self.field.replace('|', ' ')}: Artemis {brief(self.artemis)}, Hind {brief(self.hind)}"

    @property
    def artemis(self) -> Any:
        return self.both(self.field)[0]

    @property
    def hind(self) -> Any:
        return self.both(self.field)[1]

    def both(self, field: str) -> tuple[Any, Any]:
        """Artemis's and Hind's value of any field of this step."""
        return self.of_artemis[self.number].get(field, ABSENT), self.of_hind[self.number].get(field, ABSENT)

    def before(self, field: str) -> Any:
        return self.of_artemis[max(0, self.number - 1)].get(field, ABSENT)

    @property
    def step(self) -> Step:
        return self.history.steps[self.number - 1] if self.number else {"do": "start"}

    @property
    def steps(self) -> list[Step]:
        """The steps up to and including this one."""
        return self.history.steps[:self.number]

    @property
    def action(self) -> str:
        """The kind of the step, or its management operation."""
        return str(self.step.get("operation", self.step["do"]))

    @property
    def subject(self) -> str:
        """The queue, address or consumer that the field is about."""
        parts = [*self.field.split("|"), ""]
        return parts[2 if parts[0] in ("read", "told", "notification") else 1]

    @property
    def name(self) -> str:
        return self.field.rpartition("|")[2]

    def consumer(self, name: str | None) -> Step:
        return next((step for step in self.steps if name and step.get("id") == name), {})

    @property
    def client(self) -> Step:
        """The step that opened the connection on which this step acts."""
        return self.consumer(self.step.get("id")) or self.step

    @property
    def by(self) -> str:
        return str(self.client.get("by", ""))

    @property
    def receiver(self) -> str:
        return str(self.consumer(self.subject).get("by", ""))

    def sent(self, name: str) -> Step:
        """A message as it was drawn, with the members of the step that sent it."""
        return next((step | it for step in self.steps for it in step.get("messages", []) if it["id"] == name), {})

    @property
    def message(self) -> Step:
        return self.sent(self.field.split("|")[2])

    @property
    def sender(self) -> str:
        return str(self.message.get("by", ""))

    def beside(self, name: str) -> tuple[Any, Any]:
        """Artemis's and Hind's value of another field of the same message, queue or address."""
        return self.both(f"{self.field.rpartition('|')[0]}|{name}")

    def queue(self, attribute: str, name: str | None = None) -> Any:
        """An attribute of the field's queue, or of the named one, in the first answer that has that queue."""
        field = f"queue|{name or self.subject}|{attribute}"
        return next((value for value in (*self.both(field), self.before(field)) if value != ABSENT), None)

    @property
    def entries(self) -> list[Step]:
        """The configuration at this step."""
        entries = self.history.configuration
        for step in self.steps:
            entries = reloaded(entries, step) if step["do"] == "reload" else entries
        return entries

    def has(self, name: str, *values: Any) -> bool:
        """Whether the configuration or a step so far has a member of this name, with one of these values if any are given."""
        def inside(part: Any) -> bool:
            if isinstance(part, dict):
                return (name in part and (not values or part[name] in values)) or any(map(inside, part.values()))
            return isinstance(part, list) and any(map(inside, part))
        return inside([self.history.configuration, self.steps])


@dataclass(frozen=True)
class Rule:
    """A known difference."""

    name: str
    # Words of its row in docs/reference/differences.md.
    words: str
    # Shell patterns, separated by `, `.
    fields: str
    applies: Callable[[Mismatch], object]
    # Whether the brokers are in different states afterwards, so that the rest of the history cannot be compared.
    ends: bool = False
    # The issue that will remove the difference, if it is a fault of Hind.
    until: str | None = None

    def explains(self, mismatch: Mismatch) -> bool:
        return any(fnmatchcase(mismatch.field, pattern) for pattern in self.fields.split(", ")) and bool(self.applies(mismatch))
