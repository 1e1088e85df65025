# SPDX-License-Identifier: Apache-2.0
"""The choice and the record of subjects, in a small repository of its own."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = [sys.executable, Path(__file__).resolve().parents[1] / "subjects.py"]
ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}
NAMES = ["ha", "ha/test_sets.py", "mqtt", "web"]
SUBJECTS = """budget_seconds = 100
[subjects.ha]
inputs = ["ha/src"]
[subjects."ha/test_sets.py"]
[subjects.mqtt]
inputs = ["mqtt/src"]
[subjects.web]
inputs = ["web/src", ":!web/src/notes.md"]
"""
# Only one subject fits into the budget.
TIMES = "# times\n70 60 ha/test_pair.py\n70 60 ha/test_sets.py, three\n400 1 mqtt/test_basic.py\n30 1 web/test_console.py, exclusive\n"


class Repository:
    def __init__(self, folder):
        self.folder = folder
        self.run("git", "init", "--quiet")
        self.write(".ci/subjects.toml", SUBJECTS)
        self.write(".ci/times.txt", TIMES)
        self.write(".ci/passed.txt", "# passed\n")
        self.commit("ha/src/lib.rs", "mqtt/src/lib.rs", "web/src/lib.rs")

    def run(self, *command, input="", status=0):
        done = subprocess.run(command, cwd=self.folder, env=ENVIRONMENT, input=input, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stderr
        return done.stderr if status else done.stdout

    def read(self, path):
        return (self.folder / path).read_text()

    def write(self, path, text):
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / path).write_text(text)

    def commit(self, *paths):
        for path in paths:
            self.write(path, (self.read(path) if (self.folder / path).exists() else "") + "a change\n")
        self.run("git", "add", ".")
        self.run("git", "-c", "user.name=a", "-c", "user.email=a@example.invalid", "commit", "--quiet", "--message=a")

    def head(self):
        return self.run("git", "rev-parse", "HEAD").strip()

    def passes(self, *names):
        """Notes the subjects as passed on the present commit, and commits that."""
        self.write(".ci/passed.txt", self.read(".ci/passed.txt") + "".join(f"{self.head()} {name}\n" for name in names))
        self.commit()

    def choice(self):
        return [line.split(maxsplit=3) for line in self.run(*SCRIPT, "choose").splitlines()]

    def chosen(self):
        return [name for verdict, name, *_ in self.choice() if verdict == "run"]


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


def test_changed_inputs_come_first_and_then_the_longest_wait(repository):
    for name in ["web", "ha/test_sets.py", "ha", "mqtt"]:
        repository.passes(name)
    assert repository.chosen() == ["web"]
    repository.commit("mqtt/src/lib.rs", "ha/src/lib.rs")
    assert repository.choice() == [
        ["run", "ha", "60", "passed 3 commits ago; its inputs have changed"],
        ["left-out", "mqtt", "60", "passed 2 commits ago; its inputs have changed"],
        ["left-out", "web", "60", "passed 5 commits ago"],
        ["left-out", "ha/test_sets.py", "60", "passed 4 commits ago"]]
    assert repository.run("git", "status", "--porcelain") == ""


@pytest.mark.parametrize(("path", "changed"), [
    ("web/src/new.rs", {"web"}),
    ("web/src/notes.md", set()),
    ("conformance/interop/ha/test_pair.py", {"ha"}),
    ("conformance/interop/ha/test_sets.py", {"ha/test_sets.py"}),
    ("conformance/interop/ha/ledger.py", {"ha", "ha/test_sets.py"}),
    ("conformance/interop/mqtt/client/main.go", {"mqtt"}),
    ("conformance/interop/mqtt5/test_a.py", set())])
def test_a_file_is_an_input_of_the_subjects_that_use_it(repository, path, changed):
    repository.passes(*NAMES)
    repository.commit(path)
    assert {name for _, name, _, reason in repository.choice() if "changed" in reason} == changed


def test_an_uncommitted_change_and_a_moved_input_count(repository):
    repository.passes(*NAMES)
    repository.write("mqtt/src/lib.rs", "another text")
    repository.run("git", "mv", "web/src/lib.rs", "lib.rs")
    assert {name for _, name, _, reason in repository.choice() if "changed" in reason} == {"mqtt", "web"}


@pytest.mark.parametrize("line", ["", "0123456789ab web\n", "--help web\n"])
def test_a_subject_without_a_known_commit_comes_before_all_others(repository, line):
    repository.write(".ci/passed.txt", line)
    repository.passes(*NAMES[:3])
    repository.commit("ha/src/lib.rs")
    assert repository.choice()[0] == ["run", "web", "60", "has not passed on a commit of this clone"]


def test_a_cheaper_subject_takes_the_budget_that_a_dearer_one_leaves(repository):
    repository.write(".ci/times.txt", TIMES.replace("400 1", "40 40"))
    for name in NAMES:
        repository.passes(name)
    assert repository.chosen() == ["ha", "mqtt"]


def test_a_subject_without_measured_times_takes_the_whole_budget(repository):
    repository.write(".ci/times.txt", "1 1 ha/test_pair.py\n")
    repository.passes(*NAMES[:3])
    assert repository.choice()[0][:3] == ["run", "web", "100"]
    assert repository.chosen() == ["web"]


def test_subjects_that_passed_together_take_turns_and_one_commit_has_one_choice(repository):
    repository.passes(*NAMES)
    seen = set()
    for _ in range(100):
        repository.commit("README.md")
        chosen = repository.chosen()
        assert repository.chosen() == chosen
        seen.update(chosen)
        if seen == set(NAMES):
            break
    assert seen == set(NAMES)


@pytest.mark.parametrize("result", ["FAILED", "skipped", "unfinished"])
def test_only_a_subject_whose_steps_have_all_passed_is_recorded(repository, result):
    repository.write("results", f"passed 9 8 ha/test_new.py\npassed 1 1 mqtt/test_basic.py\n{result} 1 1 mqtt/test_will.py\n"
                                "passed 5 4 smoke, Core\npassed 1 1 web/test_console.py\npassed 300 600 build\n")
    repository.run(*SCRIPT, "record", "abc123", "results", "ha", "ha/test_sets.py", "mqtt")
    assert repository.read(".ci/passed.txt") == "# passed\nabc123 ha\n"
    assert repository.read(".ci/times.txt").splitlines() == [
        "# times", "9 8 ha/test_new.py", "70 60 ha/test_sets.py, three", "400 1 mqtt/test_basic.py", "5 4 smoke, Core",
        "30 1 web/test_console.py, exclusive"]


def test_a_name_includes_the_subjects_below_it(repository):
    assert repository.run(*SCRIPT, "name", "web", "ha").split() == ["ha", "ha/test_sets.py", "web"]
    assert repository.run(*SCRIPT, "name", "all").split() == NAMES
    assert repository.run(*SCRIPT, "name", "h", status=1).startswith("h is not a subject. The subjects are: ha ")


def test_each_step_has_one_subject(repository):
    pair, sets = "pooled\ta file\tha/test_pair.py\n", "pooled\ta file\tha/test_sets.py, three\n"
    assert repository.run(*SCRIPT, "select", "ha", input=pair + sets) == pair
    assert repository.run(*SCRIPT, "select", "ha/test_sets.py", input=pair + sets) == sets
    repository.write(".ci/subjects.toml", SUBJECTS + '[subjects."ha/test_closed"]\n')
    closed = "pooled\ta file\tha/test_closed_ports.py\n"
    assert repository.run(*SCRIPT, "select", "ha/test_closed", input=pair + closed) == closed
    assert '"new/test_a.py" belongs to no subject' in repository.run(*SCRIPT, "select", "ha", input="pooled\ta\tnew/test_a.py\n", status=1)


@pytest.mark.parametrize(("file", "old", "new", "fault"), [
    ("subjects.toml", '"mqtt/src"', '"mqtt/source"', "the input mqtt/source of mqtt matches no tracked file"),
    ("subjects.toml", "[subjects.mqtt]", "[subjects.mqtt]\ninstall_seconds = 41", "mqtt costs 101 core-seconds"),
    ("passed.txt", "# passed", "abc123", 'the line "abc123" needs 2 columns')])
def test_the_check_finds_what_would_keep_a_subject_from_its_turn(repository, file, old, new, fault):
    repository.run(*SCRIPT, "check")
    repository.write(f".ci/{file}", repository.read(f".ci/{file}").replace(old, new))
    assert fault in repository.run(*SCRIPT, "check", status=1)
