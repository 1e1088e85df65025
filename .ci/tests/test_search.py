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
        program.write_text(f"""#!/bin/sh
            seed=${{2%..*}}
            if [ "$1" = --survey ]; then [ "$4" != misspelt ]; exit; fi
            echo "$seed $(nice) $1 $4" >>{tmp_path}/seeds
            {script}
            """)
        program.chmod(0o755)
        environment = os.environ | {"HIND_CI_CACHE": str(tmp_path)}
        return subprocess.Popen([SEARCH, "--program", program, *words], env=environment, stdout=subprocess.PIPE, text=True)

    return start


def test_each_search_runs_fresh_seeds_at_idle_priority_until_its_time_is_over(start, tmp_path):
    count = 0
    for words in [[], ["--draw=ordinary"]]:
        search = start("", "0.02", *words)
        summary = re.fullmatch(r"([1-9]\d*) seeds, 0 failed", search.communicate(timeout=120)[0].splitlines()[-1])
        assert summary and search.returncode == 0
        count += int(summary[1])
    runs = [line.split() for line in (tmp_path / "seeds").read_text().splitlines()]
    assert len({seed for seed, *_ in runs}) == len(runs) == count
    assert {tuple(rest) for _, *rest in runs} == {("19", "--brief", "both"), ("19", "--brief", "ordinary")}
    assert not list((tmp_path / "search").iterdir())


def interrupt_after(search, text, count):
    """The whole output of a search that is interrupted once it has printed the text so often."""
    output = ""
    while output.count(text) < count:
        output += (line := search.stdout.readline())
        assert line
    # Any thread can receive a signal. Linux prefers the one whose id is given.
    worker = next(int(task.name) for task in Path(f"/proc/{search.pid}/task").iterdir() if int(task.name) != search.pid)
    os.kill(worker, signal.SIGINT)
    assert search.wait(timeout=120) == 1
    return output + search.stdout.read()


def test_the_search_reports_a_crash_and_a_loop_and_goes_on_until_it_is_interrupted(start, tmp_path):
    search = start("""printf 'set-up: pair\\nreplay: run %s\\n' $seed
        case $seed in
        2) echo 'stack overflow'; kill -ABRT $$ ;;
        3) kill -XCPU $$ ;;
        *) exec sleep 1000 ;;
        esac""", "60", "--first=2")
    assert search.stdout.readline().startswith("Searching from seed 2,")
    (tmp_path / "program").unlink()
    output = interrupt_after(search, "replay: ", 2)
    assert "seed 2 failed in pair: the simulator ended with status -6\nstack overflow\nreplay: run 2\n" in output
    assert "seed 3 failed in pair: the seed did not end within 600 CPU seconds\nreplay: run 3\n" in output
    assert output.endswith("\n2 seeds, 2 failed\n")
    assert "--seeds" not in (tmp_path / "seeds").read_text()
    assert "stack overflow" in next(tmp_path.glob("search/*/2.txt")).read_text()


def test_equal_failures_of_a_set_up_are_one_group_of_which_one_seed_is_shrunk(start, tmp_path):
    search = start("""if [ "$1" = --seeds ]; then printf 'an event\\nit needs only: less\\nreplay that: fewer\\n'; exit 1; fi
        case $seed in
        1 | 2) printf 'set-up: pair\\nreplay: all\\nkind: # is lost\\n%s is lost\\n' $seed ;;
        3) printf 'set-up: pair\\nreplay: all\\nkind: # is late\\n' ;;
        4) printf 'set-up: mirror\\nreplay: all\\nkind: # is lost\\n' ;;
        *) exec sleep 1000 ;;
        esac
        exit 1""", "60", "--first=1")
    output = interrupt_after(search, "\nreplay", 7)
    assert (tmp_path / "seeds").read_text().count("--seeds") == 3
    assert "\nseed 3, shrunk: it needs only: less\nreplay that: fewer\n" in output and "an event" not in output
    assert "\n2 in pair: # is lost\n    1 2\n1 in mirror: # is lost\n    4\n1 in pair: # is late\n    3\n" in output
    assert re.search(r"\nmirror +1 +1 +0\npair +3 +3 +0\n", output)


def test_a_known_fault_is_counted_for_its_set_up_and_fails_no_seed(start):
    search = start("printf 'set-up: mirror\\nknown: gap\\n'", "0.02")
    output = search.communicate(timeout=120)[0]
    assert re.search(r"\n([1-9]\d*) in mirror: the known fault gap\n.*\nmirror +\1 +0 +\1\n", output, re.DOTALL)
    assert search.returncode == 0


def test_a_draw_that_the_simulator_does_not_know_is_refused(start):
    search = start("", "1", "--draw=misspelt")
    assert (search.communicate(timeout=60)[0], search.returncode) == ("", 2)


@pytest.mark.parametrize("minutes", ["0", "-1", "nan", "inf", "soon"])
def test_a_time_that_is_no_positive_number_is_refused(start, minutes):
    search = start("", minutes)
    assert (search.communicate(timeout=60)[0], search.returncode) == ("", 2)
