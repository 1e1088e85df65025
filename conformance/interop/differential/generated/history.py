# SPDX-License-Identifier: Apache-2.0
"""A history: the configuration of one test, and its steps. It is plain data, so that it can be stored and shrunk."""

import json
import re
from dataclasses import dataclass
from typing import Any

# A JSON object whose member `do` names its kind. An entry of the configuration has the same form.
Step = dict[str, Any]
# Every name begins with this. Each run replaces it with a prefix of its own, so that one broker serves many histories.
PREFIX = "~"
NOTIFICATIONS = "activemq.notifications"
# A time in milliseconds is either this one, which passes before the next step, or so long that it never does.
SOON = 251


@dataclass(frozen=True)
class History:
    name: str
    configuration: list[Step]
    steps: list[Step]

    @property
    def events(self) -> tuple[str, ...]:
        """The steps that affect the whole broker. Histories with the same events can run together."""
        return tuple(step["do"] for step in self.steps if step["do"] in ("reload", "restart"))

    @property
    def has_timer(self) -> bool:
        return has_timer([self.configuration, self.steps])

    @property
    def needs_whole_broker(self) -> bool:
        return NOTIFICATIONS in json.dumps(self.configuration)

    def with_prefix(self, prefix: str) -> History:
        return History(self.name, *json.loads(json.dumps([self.configuration, self.steps]).replace(PREFIX, prefix)))

    def __str__(self) -> str:
        return "\n".join([*(f"     {describe(entry)}" for entry in self.configuration),
                          *(f"  {number:2} {describe(step)}" for number, step in enumerate(self.steps, 1))])


def describe(step: Step) -> str:
    return " ".join([step["do"], *(f"{name}={brief(value)}" for name, value in step.items() if name != "do")])


def brief(value: Any) -> str:
    text = value if isinstance(value, str) and value.isprintable() and value else json.dumps(value, ensure_ascii=False)
    return re.sub(r"(.)\1{99,}", lambda run: f"<{len(run[0])} × {run[1]}>", text)


def has_timer(value: Any) -> bool:
    """Whether this part of a history makes the broker act some time after a step."""
    if isinstance(value, dict):
        return any(has_timer(it) or (name.startswith("auto-delete") and it is True) for name, it in value.items())
    return any(map(has_timer, value)) if isinstance(value, list) else bool(value == SOON)
