# SPDX-License-Identifier: Apache-2.0
"""The search, with a script in place of the simulator."""

import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

SEARCH = Path(__file__).resolve().parents[1] / "search"


@pytest.fixture
def start(tmp_path):
    def start(script, *words):
        program = tmp_path / "program"
        program.write_text(f'#!/bin/sh\nseed=${{2%..*}}\necho "$seed $(nice)" >>{tmp_path}/seeds\n{script}\n')
        program.chmod(0o755)
        environment = os.environ | {"HIND_CI_CACHE": str(tmp_path)}
        return subprocess.Popen([SEARCH, "--program", program, *words], env=environment, stdout=subprocess.PIPE, text=True)

    return start


def test_each_search_runs_fresh_seeds_at_idle_priority_until_its_time_is_over(start, tmp_path):
    count = 0
    for _ in range(2):
        search = start("", "0.02")
        summary = re.fullmatch(r"([1-9]\d*) seeds, 0 failed", search.communicate(timeout=120)[0].splitlines()[-1])
        assert summary and search.returncode == 0
        count += int(summary[1])
    runs = [line.split() for line in (tmp_path / "seeds").read_text().splitlines()]
    assert len({seed for seed, _ in runs}) == len(runs) == count
    assert all(niceness == "19" for _, niceness in runs)
    assert not list((tmp_path / "search").iterdir())


def test_the_search_reports_a_failure_a_crash_and_a_loop_and_goes_on_until_it_is_interrupted(start, tmp_path):
    search = start("""case $seed in
        1) printf 'an event\\nseed 1 failed: no_loss\\nreplay: all\\nit needs only: a mirror\\nreplay that: fewer\\n'; exit 1 ;;
        2) echo 'stack overflow'; kill -ABRT $$ ;;
        3) kill -XCPU $$ ;;
        *) exec sleep 1000 ;;
        esac""", "60", "--first=1")
    assert search.stdout.readline().startswith("Searching from seed 1,")
    (tmp_path / "program").unlink()
    output = ""
    while output.count("replay: ") < 3:
        output += (line := search.stdout.readline())
        assert line
    # Any thread can receive a signal. Linux prefers the one whose id is given.
    worker = next(int(task.name) for task in Path(f"/proc/{search.pid}/task").iterdir() if int(task.name) != search.pid)
    os.kill(worker, signal.SIGINT)
    assert search.wait(timeout=120) == 1
    output += search.stdout.read()
    replay = "replay: cargo run -p hind-conformance --bin simulate -- --seed"
    assert "\nseed 1 failed: no_loss\nreplay: all\nit needs only: a mirror\nreplay that: fewer\n" in output
    assert f"seed 2 failed: the simulator ended with status -6\nstack overflow\n{replay} 2\n" in output
    assert f"seed 3 failed: it did not end within 600 CPU seconds\n{replay} 3\n" in output
    assert output.endswith("\n3 seeds, 3 failed\n") and "an event" not in output
    assert "an event" in next(tmp_path.glob("search/*/1.txt")).read_text()


@pytest.mark.parametrize("minutes", ["0", "-1", "nan", "inf", "soon"])
def test_a_time_that_is_no_positive_number_is_refused(start, minutes):
    search = start("", minutes)
    assert (search.communicate(timeout=60)[0], search.returncode) == ("", 2)
