# SPDX-License-Identifier: Apache-2.0
"""The files of Artemis's answers. A line holds a cell's name and the fields in which it differs from the line before."""

import json
from collections.abc import Mapping
from pathlib import Path

from differential.part import ABSENT, Answer

FOLDER = Path(__file__).parent / "recorded"


def load(part: str) -> dict[str, Answer]:
    answers: dict[str, Answer] = {}
    answer: Answer = {}
    path = FOLDER / f"{part}.jsonl"
    for line in path.read_text(encoding="utf-8").splitlines() if path.exists() else []:
        cell, changes = json.loads(line)
        answer = answers[cell] = {field: value for field, value in (answer | changes).items() if value != ABSENT}
    return answers


def save(part: str, answers: Mapping[str, Answer]) -> None:
    lines = []
    before: Answer = {}
    for cell, answer in answers.items():
        lines.append(json.dumps([cell, {field: answer.get(field, ABSENT) for field in differing(before, answer)}], ensure_ascii=False))
        before = answer
    (FOLDER / f"{part}.jsonl").write_text("\n".join(lines) + "\n", encoding="utf-8")


def differing(one: Answer, other: Answer) -> list[str]:
    """The fields whose values differ. As JSON text, because in Python `True == 1`."""
    def text(answer: Answer, field: str) -> str:
        return json.dumps(answer.get(field, ABSENT), sort_keys=True)
    return sorted(field for field in one.keys() | other.keys() if text(one, field) != text(other, field))
