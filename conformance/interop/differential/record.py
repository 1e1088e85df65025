# SPDX-License-Identifier: Apache-2.0
"""Records Artemis's answers for the differential tests, or prints the recorded ones.

    PYTHONPATH=conformance/interop python3 -m differential.record --artemis ARTEMIS/bin/artemis
"""

import argparse
import json
from pathlib import Path

from differential import recording
from differential.part import matches
from differential.parts import PARTS, answers_of
from support.broker import Broker

ARTEMIS_FLAGS = ["--no-autotune", "--no-web", "--nio", "--no-fsync", "--java-memory", "1G"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--artemis", type=Path, help="bin/artemis of Artemis 2.44: runs it, and records its answers")
    action.add_argument("--show", action="store_true", help="prints the recorded answers")
    parser.add_argument("--part", action="append", choices=PARTS, help="only this part; may be given again")
    parser.add_argument("--only", default="*", help="only the cells whose names match these shell patterns, separated by |")
    options = parser.parse_args()
    for name in options.part or PARTS:
        recorded = recording.load(name)
        if options.show:
            for cell, answer in recorded.items():
                if matches(cell, options.only):
                    print(cell, json.dumps(answer, ensure_ascii=False))
            continue
        with Broker(options.artemis, ARTEMIS_FLAGS, start_seconds=300, configure=PARTS[name].configure) as artemis:
            answers = answers_of(PARTS[name], artemis, options.artemis, options.only)
        recording.save(name, ({} if options.only == "*" else recorded) | answers)


if __name__ == "__main__":
    main()
