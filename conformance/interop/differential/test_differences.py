# SPDX-License-Identifier: Apache-2.0
"""Compares Hind's answers with Artemis's recorded ones, and fails on any difference that is not listed with its reason.

`--set only=PATTERN|PATTERN` runs the cells whose names match. Artemis's distribution provides the jars of the Java clients.
"""

from collections import Counter, defaultdict

import pytest

from differential import recording
from differential.harmless import HARMLESS
from differential.part import Observed
from differential.parts import PARTS, answers_of
from support.paths import REPOSITORY

PAGE = REPOSITORY / "docs/reference/differences.md"


def problems_of(part, recorded, answers, is_whole):
    """The unlisted differences, each once with the cells that have it, and the listed ones that are out of date."""
    used: Counter[str] = Counter()
    unlisted: dict[str, list[str]] = defaultdict(list)
    equal = 0
    for cell, answer in answers.items():
        if cell not in recorded:
            unlisted["Artemis's answer is not recorded; run differential.record"].append(cell)
            continue
        fields = recording.differing(recorded[cell], answer)
        equal += not fields
        for field in fields:
            observed = Observed(cell, field, recorded, answer)
            if listed := next((it for it in part.differences if it.explains(observed)), None):
                used[listed.words] += 1
            else:
                unlisted[f"{field}: Artemis {observed.artemis!r}, Hind {observed.hind!r}"].append(cell)
    problems = [f"{what}\n    in {len(cells)} cells: {' '.join(cells[:4])}" for what, cells in unlisted.items()]
    listed_words = {it.words for it in part.differences}
    page = PAGE.read_text(encoding="utf-8")
    problems += [f"neither {PAGE.name} nor harmless.py says: {words}" for words in listed_words - HARMLESS.keys() if words not in page]
    if is_whole:
        problems += [f"listed, but in no cell: {words}" for words in listed_words if not used[words]]
        problems += [f"recorded, but not run: {cell}" for cell in recorded if cell not in answers]
    print(f"{part.name}: {len(answers)} cells, {equal} equal to Artemis's in every field; "
          f"{len(used)} listed differences; {len(unlisted)} unlisted", flush=True)
    return problems


@pytest.mark.hind_only
@pytest.mark.parametrize("part", PARTS.values(), ids=PARTS)
def test_only_the_listed_differences_occur(start_broker, artemis, setting, part):
    only = setting("only", "*")
    broker = start_broker(create_flags=["--no-web", "--no-fsync"], configure=part.configure)
    problems = problems_of(part, recording.load(part.name), answers_of(part, broker, artemis, only), is_whole=only == "*")
    assert not problems, "\n".join(problems)
