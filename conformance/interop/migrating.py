#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Starting on Artemis's data: a seeded workload on Artemis ends with kill -9, and what Hind then serves must be what Artemis serves.

    migrating.py --hind target/debug/hind --artemis ARTEMIS/bin/artemis --seeds 1..21 --together 5
"""

import argparse
import json
import os
import resource
import shutil
import sys
import traceback
from collections import Counter
from contextlib import closing
from pathlib import Path

from migration import recording
from migration.clients import Clients
from migration.compare import compare, differing, explanation
from migration.drain import Drain, State
from migration.instance import Instance, Program
from migration.intended import DIFFERENCES
from migration.traffic import kill_in_traffic
from migration.workload import Workload
from support.broker import arguments, limit_time

SHOWN = 40


def parse() -> argparse.Namespace:
    parser: argparse.ArgumentParser = arguments(__doc__)
    parser.add_argument("--artemis", required=True, type=Path, help="bin/artemis of the distribution that writes the data")
    parser.add_argument("--clients", type=Path, help="bin/artemis of 2.44, for the jars of its clients (default: --artemis)")
    parser.add_argument("--seeds", default="1..3", help="FIRST..END, without END (default: %(default)s)")
    parser.add_argument("--together", type=int, default=1, metavar="N", help="run N seeds in one broker, with one kill")
    parser.add_argument("--rounds", type=int, default=2, help="how often a seed takes each of its steps (default: %(default)s)")
    parser.add_argument("--control", action="store_true", help="also check that Hind has each tolerated difference without an import")
    parser.add_argument("--sabotage", action="store_true", help="withhold a page file from Hind: the comparison must fail")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the data and both drains of each failed run there")
    parser.add_argument("--record", type=Path, metavar="FOLDER", help="only write a seed's data and Artemis's drain, as golden data")
    return parser.parse_args()


class Site:
    """One instance and the jars of its clients."""

    def __init__(self, instance: Instance, jars: Path, rounds: int) -> None:
        self.instance, self.jars, self.rounds = instance, jars, rounds

    def write(self, program: Program, seeds: range) -> Path:
        """Returns a copy of the data that the killed broker left."""
        self.instance.run(program, None)
        with closing(Clients(self.jars, self.instance)) as clients:
            for seed in seeds:
                Workload(clients, seed, self.rounds).run()
            kill_in_traffic(clients, seeds)
        killed = self.instance.home / f"killed-{program}"
        shutil.rmtree(killed, ignore_errors=True)
        return Path(shutil.move(self.instance.data, killed))

    def drain(self, program: Program, data: Path, seeds: range) -> dict[int, State]:
        self.instance.run(program, data)
        with closing(Clients(self.jars, self.instance)) as clients:
            return {seed: Drain(clients, seed).run() for seed in seeds}


def withhold_page(data: Path) -> None:
    pages = sorted(data.glob("paging/*/*.page"), key=lambda page: page.stat().st_size)
    pages[-1].unlink()


def control(site: Site, seeds: range, artemis: dict[int, State], tolerated: Counter[int]) -> bool:
    """Runs the same seeds on Hind alone. Their messages differ from Artemis's in ids and times, but have the same keys."""
    native = site.drain("hind", site.write("hind", seeds), seeds)
    seen = [explanation(observed) for seed in seeds for observed in differing(artemis[seed], native[seed])]
    missing = [DIFFERENCES[index] for index in tolerated if DIFFERENCES[index] not in seen]
    for difference in missing:
        print(f"FAILED: only after an import: {difference.words} ({difference.fields})")
    print(f"control: Hind has {len(tolerated) - len(missing)} of the {len(tolerated)} tolerated differences without an import")
    return not missing


def keep(folder: Path, instance: Instance, data: Path, drains: dict[str, dict[int, State]]) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(instance.instance / "etc", folder / "etc")
    shutil.copytree(data, folder / "data")
    shutil.copy(instance.log, folder / "hind.log")
    for name, states in drains.items():
        (folder / f"{name}.json").write_text(json.dumps(states, indent=1, ensure_ascii=False))


def check(site: Site, seeds: range, options: argparse.Namespace, is_last: bool, tolerated: Counter[int]) -> bool:
    version = site.instance.version
    if len(seeds) > 1:
        print(f"Artemis {version}: seeds {seeds.start}..{seeds.stop} share one broker and one kill")
    data = site.write("artemis", seeds)
    artemis = site.drain("artemis", data, seeds)
    if not is_last:
        site.instance.share_classes()
    if options.record:
        recording.write(options.record, data, artemis[seeds.start], seeds.start)
        return True
    if options.sabotage:
        withhold_page(data)
    hind = site.drain("hind", data, seeds)
    verdicts = {seed: compare(artemis[seed], hind[seed]) for seed in seeds}
    for seed, verdict in verdicts.items():
        outcome = f"FAILED with {len(verdict.unexplained)} differences" if verdict.unexplained else "the same"
        print(f"Artemis {version}, seed {seed}: {verdict.messages} messages, {verdict.fields} fields: {outcome}")
        print("".join(f"    {line}\n" for line in verdict.unexplained[:SHOWN]), end="", flush=True)
    has_passed = not any(verdict.unexplained for verdict in verdicts.values())
    if options.keep and not has_passed:
        keep(options.keep / f"{version}-seed-{seeds.start}", site.instance, data, {"artemis": artemis, "hind": hind})
    used = sum((verdict.tolerated for verdict in verdicts.values()), Counter[int]())
    tolerated.update(used)
    return (control(site, seeds, artemis, used) if options.control and is_last else True) and has_passed


def main() -> int:
    options = parse()
    limit_time(options.seconds)
    first, end = map(int, options.seeds.split(".."))
    groups = [range(start, min(start + options.together, end)) for start in range(first, end, options.together)]
    distribution, clients = (launcher.resolve().parents[1] for launcher in (options.artemis, options.clients or options.artemis))
    tolerated = Counter[int]()
    with Instance(distribution, Path(options.hind).resolve()) as instance:
        site = Site(instance, clients / "lib", options.rounds)
        outcomes = [check(site, seeds, options, seeds is groups[-1], tolerated) for seeds in groups]
    for index, count in sorted(tolerated.items()):
        print(f"tolerated {count} times: {DIFFERENCES[index].words}")
    seconds = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    print(f"{'passed' if all(outcomes) else 'FAILED'}: {end - first} seeds, {seconds / (end - first):.1f} s of CPU for each", flush=True)
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    status = 1
    try:
        status = main()
    except Exception:
        traceback.print_exc()
    finally:
        # The JVM would wait for the threads of clients whose broker was killed.
        sys.stdout.flush()
        os._exit(status)
