#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Chooses the subjects that the gate runs, and records those that have passed. `.ci/run` calls it in the repository's root.

The choice depends only on the files and their history, so a commit gets the same subjects on every machine.
"""

import argparse
import hashlib
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

SUBJECTS, PASSED, TIMES = (Path(".ci") / name for name in ["subjects.toml", "passed.txt", "times.txt"])
INTEROP = Path("conformance/interop")
# The budget is for a machine with so many cores.
CORES = 2
# `load_min` of schedule.sh, in cores.
LOAD_MIN = 0.15


@dataclass(frozen=True)
class Subject:
    name: str
    inputs: list[str] = field(default_factory=list)
    install_seconds: int = 0


class Step(NamedTuple):
    seconds: int
    cpu_seconds: int
    name: str

    def cost(self) -> int:
        """The core-seconds for which the schedule keeps other steps out."""
        if self.name.endswith(", exclusive"):
            return CORES * self.seconds
        return max(self.cpu_seconds, round(LOAD_MIN * self.seconds))


class Candidate(NamedTuple):
    name: str
    cost: int
    has_changed: bool
    # `None` if this clone knows no commit on which the subject passed.
    commits_waited: int | None

    def reason(self) -> str:
        if self.commits_waited is None:
            return "has not passed on a commit of this clone"
        commits = "1 commit" if self.commits_waited == 1 else f"{self.commits_waited} commits"
        return f"passed {commits} ago" + "; its inputs have changed" * self.has_changed


def git(*words: str) -> str:
    return subprocess.run(["git", *words], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def rows(file: Path, columns: int) -> list[list[str]]:
    """The last column may contain spaces."""
    lines = file.read_text(encoding="utf-8").splitlines()
    found = [line.strip().split(maxsplit=columns - 1) for line in lines if line.strip() and not line.startswith("#")]
    if short := [row for row in found if len(row) < columns]:
        sys.exit(f'{file}: the line "{" ".join(short[0])}" needs {columns} columns')
    return found


def rewrite(file: Path, lines: Iterable[str]) -> None:
    comments = [line for line in file.read_text(encoding="utf-8").splitlines() if line.startswith("#")]
    file.write_text("".join(f"{line}\n" for line in [*comments, *lines]), encoding="utf-8")


def is_below(name: str, parent: str) -> bool:
    return name == parent or name.startswith((f"{parent}/", f"{parent}_", f"{parent}, "))


class Table:
    """The subjects, with the measured times of their steps and the commits on which they passed."""

    def __init__(self) -> None:
        settings = tomllib.loads(SUBJECTS.read_text(encoding="utf-8"))
        self.budget: int = settings["budget_seconds"]
        self.subjects = {name: Subject(name, **values) for name, values in settings["subjects"].items()}
        self.steps = [Step(int(seconds), int(cpu), name) for seconds, cpu, name in rows(TIMES, 3)]
        self.passed = {name: commit for commit, name in rows(PASSED, 2)}

    def subject_of(self, step: str) -> str | None:
        """The subject with the longest name that the step's name begins with."""
        return max((name for name in self.subjects if is_below(step, name)), key=len, default=None)

    def named(self, words: list[str]) -> list[str]:
        """A word names a subject, and those below it."""
        if unknown := [word for word in words if word != "all" and not any(is_below(name, word) for name in self.subjects)]:
            sys.exit(f"{unknown[0]} is not a subject. The subjects are: {' '.join(self.subjects)}")
        return [name for name in self.subjects if any(word == "all" or is_below(name, word) for word in words)]

    def select(self, lines: list[str], names: list[str]) -> list[str]:
        """The lines of these subjects. A line ends with a tab and the name of a step."""
        subjects = {line: self.subject_of(line.rpartition("\t")[2]) for line in lines}
        if strays := [line.rpartition("\t")[2] for line, subject in subjects.items() if not subject]:
            sys.exit(f'The step "{strays[0]}" belongs to no subject, so it would never run. Add one to {SUBJECTS}.')
        return [line for line, subject in subjects.items() if subject in names]

    def cost(self, name: str) -> int:
        """A subject that has not been measured gets the whole budget."""
        costs = [step.cost() for step in self.steps if self.subject_of(step.name) == name]
        return self.subjects[name].install_seconds + sum(costs) if costs else self.budget

    def changed_inputs(self, name: str, commit: str) -> list[str]:
        """A file in a folder of the interop suite is an input of its subject, and a helper also of the test files beside it."""
        files = git("diff", "--name-only", "--no-renames", "-z", commit, "--").split("\0")
        suite = [file.removeprefix(f"{INTEROP}/") for file in files if file.startswith(f"{INTEROP}/")]
        helpers = [file for file in suite if not Path(file).name.startswith("test_")]
        own = [file for file in suite if self.subject_of(file) == name]
        own += [file for file in helpers if is_below(name, str(Path(file).parent))]
        inputs = self.subjects[name].inputs
        return own + (git("diff", "--name-only", commit, "--", *inputs).splitlines() if inputs else [])

    def candidate(self, name: str) -> Candidate:
        commit = self.passed.get(name, "")
        is_known = re.fullmatch("[0-9a-f]+", commit) and subprocess.run(
            ["git", "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True, check=False).returncode == 0
        if not is_known:
            return Candidate(name, self.cost(name), True, None)
        return Candidate(name, self.cost(name), bool(self.changed_inputs(name, commit)), int(git("rev-list", "--count", f"{commit}..HEAD")))

    def choose(self) -> list[tuple[Candidate, bool]]:
        """Every subject in the order of its claim to the budget, and whether it runs."""
        tree = git("rev-parse", "HEAD^{tree}")

        def rank(it: Candidate) -> tuple[bool, int, bytes]:
            waited = sys.maxsize if it.commits_waited is None else it.commits_waited
            # Subjects that passed together take turns from commit to commit, although the gate records nothing.
            return not it.has_changed, -waited, hashlib.sha256(f"{tree} {it.name}".encode()).digest()

        left, choice = self.budget, []
        for candidate in sorted(map(self.candidate, self.subjects), key=rank):
            fits = candidate.cost <= left
            left -= candidate.cost * fits
            choice.append((candidate, fits))
        return choice

    def faults(self) -> list[str]:
        """What would keep a test from ever running, or a change from being noticed."""
        found = []
        for name, subject in self.subjects.items():
            found += [f"{SUBJECTS}: the input {path} of {name} matches no tracked file" for path in subject.inputs if not git("ls-files", path)]
            if self.cost(name) > self.budget:
                found.append(f"{name} costs {self.cost(name)} core-seconds, so it never fits the budget of {self.budget}; split it in {SUBJECTS}")
        return found

    def record(self, commit: str, results: Path, names: list[str]) -> list[str]:
        """Records those of the subjects whose steps have all passed, and returns them."""
        finished = [(result, Step(int(seconds), int(cpu), name)) for result, seconds, cpu, name in rows(results, 4)]
        passed = [name for name in names if {result for result, step in finished if self.subject_of(step.name) == name} == {"passed"}]
        # A step of every run has no subject, but the schedule needs its time too.
        measured = [step for result, step in finished if result == "passed"
                    and (self.subject_of(step.name) in passed or is_below(step.name, "smoke"))]
        kept = [step for step in self.steps if self.subject_of(step.name) not in passed]
        self.steps = sorted({step.name: step for step in kept + measured}.values(), key=lambda step: step.name)
        self.passed |= dict.fromkeys(passed, commit)
        rewrite(TIMES, (" ".join(map(str, step)) for step in self.steps))
        rewrite(PASSED, (f"{self.passed[name]} {name}" for name in sorted(self.subjects) if name in self.passed))
        return passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("choose", help="prints a line for each subject: run or left-out, name, core-seconds, reason")
    commands.add_parser("check", help=f"checks {SUBJECTS} against the repository")
    commands.add_parser("name", help="prints the subjects that the words name").add_argument("words", nargs="+")
    commands.add_parser("select", help="filters pytest's list of steps by these subjects").add_argument("subjects", nargs="+")
    record = commands.add_parser("record", help=f"writes {PASSED} and {TIMES}")
    record.add_argument("commit")
    record.add_argument("results", type=Path, help="a line for each step: result, seconds, CPU seconds, name")
    record.add_argument("subjects", nargs="*")
    options = parser.parse_args()
    table = Table()
    if options.command == "choose":
        print("\n".join(f"{'run' if runs else 'left-out':8} {it.name:28} {it.cost:5} {it.reason()}" for it, runs in table.choose()))
    elif options.command == "check":
        sys.exit("\n".join(table.faults()) or None)
    elif options.command == "name":
        print(*table.named(options.words), sep="\n")
    elif options.command == "select":
        sys.stdout.writelines(f"{line}\n" for line in table.select(sys.stdin.read().splitlines(), options.subjects))
    else:
        passed = table.record(options.commit, options.results, options.subjects)
        print(f"recorded in {PASSED.resolve()}: {' '.join(passed) or 'no subject'}")


if __name__ == "__main__":
    main()
