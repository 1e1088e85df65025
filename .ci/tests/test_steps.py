# SPDX-License-Identifier: Apache-2.0
"""The schedule of steps, and the results of those that meet the gate's deadline."""

import os
import subprocess
from pathlib import Path

import pytest


def run(tmp_path, script):
    prelude = "set -euo pipefail; source .ci/steps.sh; source .ci/schedule.sh; step first true"
    environment = os.environ | {"HIND_CI_CACHE": str(tmp_path), "HIND_CI_ONLY": ""}
    return subprocess.run(["bash", "-c", f"{prelude}\n{script}\nsummary"], cwd=Path(__file__).parents[2], env=environment,
                          stdout=subprocess.PIPE, text=True, timeout=120, check=False)


@pytest.mark.parametrize("limit", ["within 1000", "at_idle_priority"])
def test_the_deadline_leaves_out_the_steps_of_subjects_but_not_those_of_every_run(tmp_path, limit):
    done = run(tmp_path, f"""echo 'left-out web 60 not touched' >"$choice"
        deadline=$((SECONDS + 2)) plan slow {limit} sleep 1000
        run_planned
        deadline=1 step late false
        step smoke true""")
    assert "left out for the time limit\nslow\nlate\n" in done.stdout
    assert "latest change\nweb 60 not touched\n" in done.stdout
    assert done.stdout.endswith("steps: 2 passed, 0 failed, 0 skipped\n") and done.returncode == 0


@pytest.mark.parametrize("step", [
    "deadline=$((SECONDS + 6)) step a within 1000 sh -c 'echo FAILED test_a.py::test_b; exec sleep 1000'",
    "deadline=$((SECONDS + 1000)) step a within 1 sleep 1000",
    "step a within 1 sleep 1000"])
def test_a_failed_test_or_a_hang_fails_the_run_despite_a_deadline(tmp_path, step):
    done = run(tmp_path, step)
    assert done.stdout.endswith("steps: 1 passed, 1 failed, 0 skipped\n") and done.returncode == 1


@pytest.mark.parametrize(("spare", "first", "second"), [
    (10, "sleep 3; touch ended", "test -e ended"),
    (30, "read -r _ <pipe", "echo >pipe")], ids=["busy", "spare"])
def test_a_further_step_starts_only_while_the_cores_have_spare_time(tmp_path, spare, first, second):
    os.mkfifo(tmp_path / "pipe")
    done = run(tmp_path, f"""cores=1 capacity=1000
        cpu_ticks() {{ echo $((SECONDS * 100)) $((SECONDS * {spare})); }}
        plan a within 60 sh -c 'cd {tmp_path}; {first}'
        plan b within 60 sh -c 'cd {tmp_path}; {second}'
        run_planned""")
    assert done.stdout.endswith("steps: 3 passed, 0 failed, 0 skipped\n")
