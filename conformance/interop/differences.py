#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares Hind's answers with Artemis's recorded ones, and fails on any difference that docs/reference/differences.md does not list."""

import json
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from pathlib import Path

from differential import management, messages, openwire, recording
from differential.part import Answer, Observed, Part, Run, matches
from support.broker import Broker, arguments, limit_time

PARTS = [messages.PART, management.PART, openwire.PART]
PAGE = Path(__file__).parents[2] / "docs/reference/differences.md"
ARTEMIS_FLAGS = ["--no-autotune", "--no-web", "--nio", "--no-fsync", "--java-memory", "1G"]


def answers_of(part: Part, broker: Broker, jars: Path, wants: Callable[[str], bool]) -> dict[str, Answer]:
    with broker:
        answers = {cell: json.loads(json.dumps(answer)) for cell, answer in part.cells(Run(broker, jars, wants))}
        broker.assert_alive()
    return answers


def compare(part: Part, recorded: Mapping[str, Answer], answers: Mapping[str, Answer], is_whole: bool) -> bool:
    """Prints the unlisted differences, each once with the cells that have it, and returns whether all is well."""
    used: Counter[str] = Counter()
    unlisted: dict[str, list[str]] = defaultdict(list)
    equal = 0
    for cell, answer in answers.items():
        if cell not in recorded:
            unlisted["Artemis's answer is not recorded; use --record"].append(cell)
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
    problems += [f"{PAGE.name} does not say: {words}" for words in listed_words if words not in page]
    if is_whole:
        problems += [f"listed, but in no cell: {words}" for words in listed_words if not used[words]]
        problems += [f"recorded, but not run: {cell}" for cell in recorded if cell not in answers]
    print("".join(f"{problem}\n" for problem in problems), end="")
    print(f"{part.name}: {len(answers)} cells, {equal} equal to Artemis's in every field; "
          f"{len(used)} listed differences; {len(unlisted)} unlisted", flush=True)
    return not problems


def main() -> int:
    parser = arguments(__doc__)
    parser.add_argument("--artemis", required=True, type=Path, help="bin/artemis of Artemis 2.44, for its clients' jars")
    parser.add_argument("--record", action="store_true", help="run that Artemis, and record its answers")
    parser.add_argument("--show", action="store_true", help="print the recorded answers")
    parser.add_argument("--part", action="append", choices=[part.name for part in PARTS], help="only this part; may be given again")
    parser.add_argument("--only", default="*", help="only the cells whose names match these shell patterns, separated by |")
    options = parser.parse_args()
    limit_time(options.seconds)
    jars = options.artemis.resolve().parents[1] / "lib"

    def wants(cell: str) -> bool:
        return matches(cell, options.only)

    passed, is_whole = True, options.only == "*"
    for part in PARTS:
        if options.part and part.name not in options.part:
            continue
        recorded = recording.load(part.name)
        if options.show:
            print("".join(f"{cell} {json.dumps(it, ensure_ascii=False)}\n" for cell, it in recorded.items() if wants(cell)), end="")
        elif options.record:
            artemis = Broker(options.artemis, ARTEMIS_FLAGS, start_seconds=300, configure=part.configure)
            recording.save(part.name, ({} if is_whole else recorded) | answers_of(part, artemis, jars, wants))
        else:
            hind = Broker(options.hind, ["--no-web", "--no-fsync"], configure=part.configure)
            passed &= compare(part, recorded, answers_of(part, hind, jars, wants), is_whole)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
