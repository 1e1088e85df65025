# SPDX-License-Identifier: Apache-2.0
"""All parts of the differential suite, and how one is run."""

import json
from pathlib import Path

from differential import management, messages, mistakes, openwire
from differential.part import Answer, Part, Run, matches
from support.broker import Broker

PARTS = {part.name: part for part in (messages.PART, management.PART, openwire.PART, mistakes.PART)}


def answers_of(part: Part, broker: Broker, artemis: Path, only: str) -> dict[str, Answer]:
    """The running broker's answers in the cells that match `only`. `artemis` is the launcher of the distribution with the clients."""
    run = Run(broker, artemis.resolve().parents[1] / "lib", lambda cell: matches(cell, only))
    answers = {cell: json.loads(json.dumps(answer)) for cell, answer in part.cells(run)}
    broker.assert_alive()
    return answers
