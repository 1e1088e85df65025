# SPDX-License-Identifier: Apache-2.0
"""The choice of subjects and the writing of their times, in a small repository of its own."""

import os
import runpy
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

CI = Path(__file__).resolve().parents[1]
SCRIPT = [sys.executable, CI / "subjects.py"]
# Fixed authors and dates give fixed hashes.
AUTHOR = {"NAME": "a", "EMAIL": "a@example.invalid", "DATE": "2020-01-01T00:00:00Z"}
ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"} | {
    f"GIT_{role}_{key}": value for role in ["AUTHOR", "COMMITTER"] for key, value in AUTHOR.items()}
NAMES = ["ha", "ha/test_sets.py", "mqtt", "web"]
# With so many groups the hash chooses an empty one, and only touched subjects run.
SUBJECTS = """[budgets]
suites = { groups = 10000, touched_seconds = 100 }
simulation = { groups = 10000, touched_seconds = 70 }
[subjects.ha]
inputs = ["ha/src"]
[subjects."ha/test_sets.py"]
[subjects.mqtt]
inputs = ["mq*/src/*"]
[subjects.web]
inputs = ["web/src", ":!web/src/notes.md"]
"""
# Only one touched subject fits into the budget.
TIMES = "# times\n70 60 ha/test_pair.py\n70 60 ha/test_sets.py, three\n400 1 mqtt/test_basic.py\n30 1 web/test_console.py, exclusive\n"


class Repository:
    def __init__(self, folder):
        self.folder = folder
        self.run("git", "init", "--quiet", "--initial-branch=main", "--object-format=sha1")
        # Untracked, so that the hashes do not depend on the subjects and times.
        self.write(".git/info/exclude", ".ci\n")
        self.write(".ci/subjects.toml", SUBJECTS)
        self.write(".ci/times.txt", TIMES)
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
        self.run("git", "commit", "--quiet", "--message=a")

    def choice(self):
        return [line.split(maxsplit=3) for line in self.run(*SCRIPT, "choose").splitlines()]

    def chosen(self):
        return [name for verdict, name, *_ in self.choice() if verdict == "run"]

    def touched(self):
        return {name for _, name, _, reason in self.choice() if reason.startswith("touched")}


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


@pytest.fixture
def table(monkeypatch):
    """The real subjects and times."""
    monkeypatch.chdir(CI.parent)
    return runpy.run_path(str(CI / "subjects.py"))["Table"]()


def test_twenty_commits_that_each_change_one_engine_file_plan_every_real_subject(repository, table):
    for file in ["subjects.toml", "times.txt"]:
        repository.write(f".ci/{file}", (CI / file).read_text())
    planned = set()
    for number in range(20):
        repository.commit(f"engine/src/{['queue', 'journal', 'cluster', 'paging', 'delivery'][number % 5]}/file_{number}.rs")
        planned.update(repository.chosen())
    assert planned == set(table.subjects)


def test_nearly_every_series_of_twenty_commits_plans_every_real_subject_even_if_none_is_touched(table):
    table.cost = cache(table.cost)

    def planned(series):
        commits = [f"{series}.{number}" for number in range(20)]
        return {it.name for commit in commits for budget in table.budgets.values() for it in table.choose(budget, commit, {}) if it.runs}

    assert sum(planned(series) == set(table.subjects) for series in range(400)) > 0.95 * 400


def test_no_real_group_exceeds_another_by_more_than_its_cheapest_subject(table):
    for budget in table.budgets.values():
        groups = [[table.cost(name) for name in group] for group in table.groups(budget)]
        assert all(sum(group) - min(group) <= min(map(sum, groups)) for group in groups)


def test_touched_subjects_that_exceed_the_budget_leave_a_costly_subject_its_turn(repository):
    repository.write(".ci/subjects.toml", SUBJECTS.replace("groups = 10000", "groups = 4").replace("= 100 ", "= 60 "))
    repository.write(".ci/times.txt", TIMES.replace("30 1 web", "500 1 web"))
    runs = set()
    for _ in range(20):
        repository.commit("ha/src/lib.rs", "mqtt/src/lib.rs", "conformance/interop/ha/test_sets.py")
        chosen = repository.chosen()
        assert len(chosen) == 2
        runs.update(chosen)
    assert runs == set(NAMES)


def test_the_most_recently_touched_subject_comes_first(repository):
    repository.commit("mqtt/src/lib.rs", "web/src/lib.rs")
    repository.commit("ha/src/lib.rs")
    repository.commit("web/src/lib.rs")
    assert repository.choice() == [
        ["run", "web", "60", "touched by the last commit"],
        ["left-out", "ha", "60", "touched 2 commits ago"],
        ["left-out", "mqtt", "60", "touched 3 commits ago"],
        ["left-out", "ha/test_sets.py", "60", "not touched"]]
    repository.write("mqtt/src/lib.rs", "another text")
    assert repository.choice()[0] == ["run", "mqtt", "60", "touched by an uncommitted change"]


def test_the_simulator_and_the_suites_do_not_share_a_budget(repository):
    simulation = "".join(f'[subjects."simulation/{name}"]\ninputs = ["ha/src"]\n' for name in ["pairs", "swarm"])
    repository.write(".ci/subjects.toml", SUBJECTS + simulation)
    repository.write(".ci/times.txt", TIMES + "50 50 simulation/pairs\n50 50 simulation/swarm\n")
    repository.commit("ha/src/lib.rs")
    assert [name.split("/")[0] for name in repository.chosen()] == ["ha", "simulation"]


@pytest.mark.parametrize(("path", "changed"), [
    ("web/src/new.rs", {"web"}),
    ("web/src/notes.md", set()),
    ("conformance/interop/ha/test_pair.py", {"ha"}),
    ("conformance/interop/ha/test_sets.py", {"ha/test_sets.py"}),
    ("conformance/interop/ha/ledger.py", {"ha", "ha/test_sets.py"}),
    ("conformance/interop/mqtt/client/main.go", {"mqtt"}),
    ("conformance/interop/mqtt5/test_a.py", set())])
def test_a_file_is_an_input_of_the_subjects_that_use_it(repository, path, changed):
    repository.commit(path)
    assert repository.touched() == changed


def test_an_uncommitted_change_and_a_moved_input_count_but_an_untracked_file_does_not(repository):
    repository.write("mqtt/src/lib.rs", "another text")
    repository.run("git", "mv", "web/src/lib.rs", "lib.rs")
    repository.write("ha/src/new.rs", "a text")
    assert repository.touched() == {"mqtt", "web"}


def test_only_the_latest_forty_commits_count(repository):
    repository.commit("ha/src/lib.rs")
    repository.commit("web/src/lib.rs")
    for _ in range(39):
        repository.commit("README.md")
    assert repository.touched() == {"web"}


def test_the_commits_of_both_sides_of_a_merge_count(repository):
    repository.run("git", "switch", "--quiet", "--create", "side")
    repository.commit("ha/src/lib.rs")
    repository.run("git", "switch", "--quiet", "main")
    repository.commit("web/src/lib.rs")
    repository.run("git", "merge", "--quiet", "--no-edit", "side")
    assert repository.touched() == {"ha", "web"}


def test_the_only_commit_of_a_repository_touches_nothing_but_chooses_a_group(repository):
    assert repository.touched() == set()
    repository.write(".ci/subjects.toml", SUBJECTS.replace("groups = 10000", "groups = 2"))
    assert len(repository.chosen()) == 2


@pytest.mark.parametrize(("depth", "touched"), [(1, set()), (2, {"web"}), (3, {"ha", "web"})])
def test_a_shallow_clone_chooses_the_same_group_and_knows_the_changes_of_its_commits(repository, tmp_path_factory, depth, touched):
    repository.write(".ci/subjects.toml", SUBJECTS.replace("groups = 10000", "groups = 4"))
    repository.run("git", "add", "--force", ".ci")
    for path in ["README.md", "ha/src/lib.rs", "web/src/lib.rs"]:
        repository.commit(path)
    group = repository.choice()[0]
    clone = tmp_path_factory.mktemp("clone")
    repository.run("git", "clone", "--quiet", f"--depth={depth}", repository.folder.as_uri(), clone)
    repository.folder = clone
    assert repository.choice()[0] == group
    assert repository.touched() == touched - {group[1]}


def test_a_cheaper_subject_takes_the_budget_that_a_dearer_one_leaves(repository):
    repository.write(".ci/times.txt", TIMES.replace("400 1", "40 40"))
    for name in ["mqtt", "web", "ha"]:
        repository.commit(f"{name}/src/lib.rs")
    assert repository.chosen() == ["ha", "mqtt"]


def test_a_subject_without_measured_times_takes_the_whole_budget_for_touched_subjects(repository):
    repository.write(".ci/times.txt", "1 1 ha/test_pair.py\n")
    repository.commit("ha/src/lib.rs")
    repository.commit("web/src/lib.rs")
    assert [line[:3] for line in repository.choice()[:2]] == [["run", "web", "100"], ["left-out", "ha", "1"]]


@pytest.mark.parametrize("result", ["FAILED", "skipped", "unfinished"])
def test_only_a_subject_whose_steps_have_all_passed_gets_new_times(repository, result):
    repository.write("results", f"passed 9 8 ha/test_new.py\npassed 1 1 mqtt/test_basic.py\n{result} 1 1 mqtt/test_will.py\n"
                                "passed 5 4 smoke, Core\npassed 1 1 web/test_console.py\npassed 300 600 build\n")
    repository.run(*SCRIPT, "write-times", "results", "ha", "ha/test_sets.py", "mqtt")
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
    ("subjects.toml", '"ha/src"', '"ha/source"', "the input ha/source of ha matches no tracked file"),
    ("subjects.toml", "[subjects.mqtt]", "[subjects.mqtt]\ninstall_seconds = 41", "mqtt costs 101 core-seconds"),
    ("times.txt", "# times", "12 3", 'the line "12 3" needs 3 columns')])
def test_the_check_finds_what_would_keep_a_subject_from_its_turn(repository, file, old, new, fault):
    repository.run(*SCRIPT, "check")
    repository.write(f".ci/{file}", repository.read(f".ci/{file}").replace(old, new))
    assert fault in repository.run(*SCRIPT, "check", status=1)
