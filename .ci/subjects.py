#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Chooses the subjects that the gate runs, and writes the times of their steps. `.ci/run` calls it in the repository's root.

The choice depends only on the files and their history, so a commit gets the same subjects on every machine.
"""

import argparse
import hashlib
import subprocess
import sys
import tomllib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import NamedTuple

SUBJECTS, TIMES = Path(".ci/subjects.toml"), Path(".ci/times.txt")
INTEROP = Path("conformance/interop")
# The budgets are for a machine with so many cores.
CORES = 2
# `load_min` of schedule.sh, in cores.
LOAD_MIN = 0.15
# The changes of so many commits count as touched. Few submissions are longer.
LATEST_COMMITS = 40


@dataclass(frozen=True)
class Budget:
    """A run has one of `groups` equal shares of the budget's subjects, and touched subjects for `touched_seconds` more."""

    name: str
    groups: int
    touched_seconds: int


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


class Choice(NamedTuple):
    name: str
    runs: bool
    reason: str


def git(*words: str, stdin: str = "") -> str:
    return subprocess.run(["git", *words], input=stdin, stdout=subprocess.PIPE, text=True, errors="replace", check=True).stdout.strip()


def latest_commits() -> list[str]:
    """Newest first. A merge repeats other commits, and the first commit of a shallow clone would seem to add every file."""
    return git("rev-list", "--date-order", "--min-parents=1", "--max-parents=1", f"--max-count={LATEST_COMMITS}", "HEAD", "--").split()


def changes(commits: list[str], pathspecs: list[str]) -> Iterator[tuple[int, str]]:
    """The age and the file of each change. The age is 0 for an uncommitted change, 1 for the first of `commits`, and so on."""
    options = ["--name-only", "--no-renames", "-z"]
    uncommitted = git("diff", *options, "HEAD", "--", *pathspecs)
    committed = git("diff-tree", "--stdin", "-r", *options, "--", *pathspecs, stdin="".join(f"{commit}\n" for commit in commits))
    age = 0
    # diff-tree prints each commit's hash before its files.
    for word in f"{uncommitted}\0{committed}".split("\0"):
        if word in commits:
            age = commits.index(word) + 1
        elif word:
            yield age, word


def describe_age(age: int) -> str:
    return {0: "touched by an uncommitted change", 1: "touched by the last commit"}.get(age, f"touched {age} commits ago")


def draw(commit: str, name: str) -> int:
    """A number that is fixed for the commit, and independent of the number for any other name."""
    return int.from_bytes(hashlib.sha256(f"{commit} {name}".encode()).digest())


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
    """The subjects, with their budgets and the measured times of their steps."""

    def __init__(self) -> None:
        settings = tomllib.loads(SUBJECTS.read_text(encoding="utf-8"))
        self.budgets = {name: Budget(name, **values) for name, values in settings["budgets"].items()}
        self.subjects = {name: Subject(name, **values) for name, values in settings["subjects"].items()}
        self.steps = [Step(int(seconds), int(cpu), name) for seconds, cpu, name in rows(TIMES, 3)]
        # One choice asks for each step's subject once for every subject.
        self.subject_of = cache(self.find_subject)

    def find_subject(self, step: str) -> str | None:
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

    def budget_of(self, name: str) -> Budget:
        return self.budgets["simulation" if is_below(name, "simulation") else "suites"]

    def cost(self, name: str) -> int:
        """A subject that has not been measured counts for the most that a subject may cost."""
        costs = [step.cost() for step in self.steps if self.subject_of(step.name) == name]
        return self.subjects[name].install_seconds + sum(costs) if costs else self.budget_of(name).touched_seconds

    def groups(self, budget: Budget) -> list[list[str]]:
        """Divides the budget's subjects into groups of about equal cost: the costliest first, each into the cheapest group."""
        costs = {name: self.cost(name) for name in self.subjects if self.budget_of(name) == budget}
        groups: list[list[str]] = [[] for _ in range(budget.groups)]
        for name in sorted(costs, key=lambda name: (-costs[name], name)):
            min(groups, key=lambda group: sum(costs[member] for member in group)).append(name)
        return groups

    def uses(self, name: str, file: str) -> bool:
        """A file of the interop suite is an input of its subject, and a helper also of the test files beside it."""
        path = Path(file).relative_to(INTEROP)
        return self.subject_of(str(path)) == name or (not path.name.startswith("test_") and is_below(name, str(path.parent)))

    def touched(self, commits: list[str]) -> dict[str, int]:
        """The subjects whose inputs have changed in these commits or since, each with the age of its latest change."""
        suite = list(changes(commits, [f"{INTEROP}/"]))
        touched = {}
        for name, subject in self.subjects.items():
            ages = [age for age, file in suite if self.uses(name, file)]
            ages += [age for age, _ in changes(commits, subject.inputs)] if subject.inputs else []
            if ages:
                touched[name] = min(ages)
        return touched

    def choose(self, budget: Budget, commit: str, touched: dict[str, int]) -> Iterator[Choice]:
        """Every subject of the budget, in the order of its claim.

        The hash chooses a whole group, because filling a budget in a random order would favour the cheap subjects.
        """
        groups = self.groups(budget)
        drawn = draw(commit, budget.name) % len(groups)
        for name in groups.pop(drawn):
            yield Choice(name, True, f"in group {drawn + 1} of {budget.groups}, which the commit's hash chose")
        others = [name for group in groups for name in group]
        left = budget.touched_seconds
        for name in sorted(touched.keys() & others, key=lambda name: (touched[name], draw(commit, name))):
            fits = self.cost(name) <= left
            left -= self.cost(name) * fits
            yield Choice(name, fits, describe_age(touched[name]))
        yield from (Choice(name, False, "not touched") for name in sorted(others) if name not in touched)

    def plan(self) -> list[Choice]:
        """The choice for the working tree. The subjects that run come first."""
        commit, touched = git("rev-parse", "HEAD"), self.touched(latest_commits())
        return sorted((it for budget in self.budgets.values() for it in self.choose(budget, commit, touched)), key=lambda it: not it.runs)

    def faults(self) -> list[str]:
        """What would keep a change from running the subject that it touches."""
        found = []
        for name, subject in self.subjects.items():
            found += [f"{SUBJECTS}: the input {path} of {name} matches no tracked file" for path in subject.inputs if not git("ls-files", path)]
            if (cost := self.cost(name)) > (limit := self.budget_of(name).touched_seconds):
                found.append(f"{name} costs {cost} core-seconds, so it never fits the {limit} for touched subjects; split it in {SUBJECTS}")
        return found

    def write_times(self, results: Path, names: list[str]) -> list[str]:
        """Replaces the times of those of the subjects whose steps have all passed, and returns those subjects."""
        finished = [(result, Step(int(seconds), int(cpu), name)) for result, seconds, cpu, name in rows(results, 4)]
        passed = [name for name in names if {result for result, step in finished if self.subject_of(step.name) == name} == {"passed"}]
        # A step of every run has no subject, but the schedule needs its time too.
        measured = [step for result, step in finished if result == "passed"
                    and (self.subject_of(step.name) in passed or is_below(step.name, "smoke"))]
        kept = [step for step in self.steps if self.subject_of(step.name) not in passed]
        self.steps = sorted({step.name: step for step in kept + measured}.values(), key=lambda step: step.name)
        rewrite(TIMES, (" ".join(map(str, step)) for step in self.steps))
        return passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("choose", help="prints a line for each subject: run or left-out, name, core-seconds, reason")
    commands.add_parser("check", help=f"checks {SUBJECTS} against the repository")
    commands.add_parser("name", help="prints the subjects that the words name").add_argument("words", nargs="+")
    commands.add_parser("select", help="filters pytest's list of steps by these subjects").add_argument("subjects", nargs="+")
    times = commands.add_parser("write-times", help=f"writes the times of these subjects to {TIMES}")
    times.add_argument("results", type=Path, help="a line for each step: result, seconds, CPU seconds, name")
    times.add_argument("subjects", nargs="*")
    options = parser.parse_args()
    table = Table()
    if options.command == "choose":
        print("\n".join(f"{'run' if it.runs else 'left-out':8} {it.name:36} {table.cost(it.name):4} {it.reason}" for it in table.plan()))
    elif options.command == "check":
        sys.exit("\n".join(table.faults()) or None)
    elif options.command == "name":
        print(*table.named(options.words), sep="\n")
    elif options.command == "select":
        sys.stdout.writelines(f"{line}\n" for line in table.select(sys.stdin.read().splitlines(), options.subjects))
    else:
        measured = table.write_times(options.results, options.subjects)
        print(f"new times in {TIMES.resolve()}: {' '.join(measured) or 'no subject'}")


if __name__ == "__main__":
    main()
