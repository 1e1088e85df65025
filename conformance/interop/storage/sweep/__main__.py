# SPDX-License-Identifier: Apache-2.0
"""Fails each file operation of the workloads in turn with one EIO, restarts, and checks the ledger. Exits with 1 if a trial fails."""

import argparse
import itertools
import random
import re
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from storage.sweep import plan
from storage.sweep.fault import Ending, Error, Extent
from storage.sweep.jobs import run_all
from storage.sweep.report import Report, all_logs, describe
from storage.sweep.trial import Trial
from storage.sweep.workloads import WORKLOADS


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m storage.sweep", description=__doc__)
    parser.add_argument("--hind", type=Path, default="target/debug/hind", help="the program under test (default: %(default)s)")
    parser.add_argument("--workload", action="append", choices=WORKLOADS, help="only this workload; may be repeated")
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX", help="only these operations: STEP:NODE:KIND:FILE:ORDINAL")
    parser.add_argument("--jobs", type=int, default=1, help="trials at a time. They often wait, so two fit on a core (default: 1)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--sample", type=float, metavar="SECONDS", help="draws operations and variants for so long instead")
    mode.add_argument("--replay", type=Trial.parse, metavar="TRIAL", help="runs one trial, and prints its logs")
    mode.add_argument("--list", action="store_true", help="prints the trials instead of running them")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31), help="of the sample (default: any)")
    for name, values in ("error", Error), ("extent", Extent), ("ending", Ending):
        parser.add_argument(f"--{name}", action="append", type=values, choices=list(values), help=f"this {name} instead; may be repeated")
    arguments = parser.parse_args()
    if not arguments.hind.is_file():
        parser.error(f"{arguments.hind} does not exist: build it, or name another by --hind")
    arguments.hind = arguments.hind.resolve()
    return arguments


def replay(hind: Path, trial: Trial) -> bool:
    [outcome] = run_all(hind, [trial])
    print(all_logs(outcome))
    if outcome.cause:
        print(f"FAILED {describe(hind, outcome)}")
    else:
        print(f"skipped: {outcome.skipped}" if outcome.skipped else f"passed; failed operation: {outcome.failed_call or 'none'}")
    return outcome.cause is None


def take_census(arguments: argparse.Namespace, report: Report) -> plan.Census:
    """Runs each workload without a fault. One that fails then is left out."""
    census = {}
    for control in run_all(arguments.hind, map(Trial, arguments.workload or WORKLOADS), arguments.jobs):
        if not control.cause and (unreached := plan.unreached(control)):
            control.cause, control.detail = "incomplete workload", f"{control.trial} makes no {unreached}"
        report.add(control)
        if not control.cause:
            census[control.trial.workload] = [operation for operation in control.operations if arguments.only.search(str(operation))]
    return dict(sorted(census.items()))


def choose_trials(arguments: argparse.Namespace, census: plan.Census) -> Iterator[Trial]:
    errors, extents, endings = arguments.error, arguments.extent, arguments.ending
    if arguments.sample is None:
        return plan.every_operation(census, plan.Variants(errors or [Error.EIO], extents or [Extent.ONCE], endings or [Ending.RESTART]))
    variants = plan.Variants(errors or list(Error), extents or list(Extent), endings or list(Ending))
    print(f"--seed {arguments.seed}", flush=True)
    end = time.monotonic() + arguments.sample
    return itertools.takewhile(lambda _: time.monotonic() < end, plan.sample(census, variants, arguments.seed))


def main() -> bool:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if arguments.replay:
        return replay(arguments.hind, arguments.replay)
    report = Report(arguments.hind)
    trials = choose_trials(arguments, take_census(arguments, report))
    if arguments.list:
        print(*trials, sep="\n")
        return not report.groups
    try:
        for outcome in run_all(arguments.hind, trials, arguments.jobs):
            report.add(outcome)
    finally:
        report.print_summary()
    return not report.groups


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
