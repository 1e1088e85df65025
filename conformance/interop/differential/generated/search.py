# SPDX-License-Identifier: Apache-2.0
"""Plays generated histories on Hind and on Artemis 2.44, and prints each unexplained difference, shrunk. Exits with 1 if there is one.

    PYTHONPATH=conformance/interop python3 -m differential.generated.search --hind HIND --artemis ARTEMIS/bin/artemis --seeds 0..500
"""

import argparse
import math
import os
import re
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from differential.generated import recorded
from differential.generated.compare import Verdict, compare, summary
from differential.generated.draw import draw
from differential.generated.faults import FAULTS
from differential.generated.history import SOON, History
from differential.generated.shrink import shrink
from differential.generated.stage import SLOW, Stage, stage
from support.paths import INTEROP

# Seeds are judged in portions, each of which restarts the brokers twice.
PORTION = 500


@dataclass
class Judge:
    artemis: Stage
    hind: Stage
    # The histories whose difference vanished when they were played slowly.
    too_quick: int = 0

    def once(self, histories: Sequence[History], slowness: int) -> list[Verdict]:
        with ThreadPoolExecutor(1) as pool:
            of_hind = pool.submit(self.hind.play, histories, slowness)
            return list(map(compare, histories, self.artemis.play(histories, slowness), of_hind.result(), strict=True))

    def __call__(self, histories: Sequence[History]) -> list[Verdict]:
        """A quick run may observe a broker before it is at rest, so only a slow run reports a difference."""
        quick = self.once(histories, 1)
        slow = self.once([it.history for it in quick if it.unexplained], SLOW)
        self.too_quick += sum(not it.unexplained for it in slow)
        return [slow.pop(0) if it.unexplained else it for it in quick]


def seed_range(text: str) -> range:
    if not (found := re.fullmatch(r"(\d{1,19})\.\.(\d{1,19})", text)) or int(found[1]) >= int(found[2]):
        raise argparse.ArgumentTypeError("expected FIRST..END, with END above FIRST")
    return range(int(found[1]), int(found[2]))


def record(judge: Judge, seeds: range) -> list[Verdict]:
    # On a busy machine, a short time could pass in the middle of a step. The histories of faults are written so that this is harmless.
    verdicts = judge([*FAULTS, *(it for it in map(draw, seeds) if not re.search(rf"\b{SOON}\b", str(it)))])
    recorded.save((it.history, it.of_artemis) for it in verdicts)
    print(*(it for it in verdicts if it.unexplained), sep="\n")
    return verdicts


def search(judge: Judge, seeds: range, options: argparse.Namespace) -> list[Verdict]:
    verdicts: list[Verdict] = []
    deadline = time.monotonic() + 60 * options.minutes
    print(f"Searching from seed {seeds.start}", flush=True)
    while seeds and time.monotonic() < deadline:
        portion, seeds = seeds[:PORTION], seeds[PORTION:]
        for seed, verdict in zip(portion, judge([draw(it) for it in portion]), strict=True):
            if verdict.unexplained:
                shown = verdict if options.whole else shrink(verdict, lambda it: judge.once(it, SLOW // 3))
                print(f"\n{shown}\nreplay: PYTHONPATH=conformance/interop python3 -m differential.generated.search "
                      f"--hind {options.hind} --artemis {options.artemis} --seeds {seed}..{seed + 1}", flush=True)
            verdict.of_artemis = []
            verdicts.append(verdict)
    return verdicts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hind", type=Path, required=True, help="Hind's program")
    parser.add_argument("--artemis", type=Path, required=True, help="bin/artemis of Artemis 2.44")
    parser.add_argument("--seeds", type=seed_range, required=True, metavar="FIRST..END")
    parser.add_argument("--minutes", type=float, default=math.inf, help="begins no further portion of seeds after this time")
    parser.add_argument("--whole", action="store_true", help="does not shrink a history")
    parser.add_argument("--record", action="store_true", help="replaces the recorded answers with those to these seeds and to faults.py")
    options = parser.parse_args()
    for program in options.hind, options.artemis:
        if not program.is_file():
            parser.error(f"{program} is not a file")
    os.environ["JAVACMD"] = str(INTEROP / "support" / "short-lived-java")
    with stage(options.artemis, options.artemis) as artemis, stage(options.hind, options.artemis) as hind:
        judge = Judge(artemis, hind)
        verdicts = record(judge, options.seeds) if options.record else search(judge, options.seeds, options)
    print(f"\n{judge.too_quick} seeds differed only in a quick run. Seeds that needed each rule:\n{summary(verdicts)}")
    return int(any(it.unexplained for it in verdicts))


if __name__ == "__main__":
    sys.exit(main())
