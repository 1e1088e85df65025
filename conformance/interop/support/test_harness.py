# SPDX-License-Identifier: Apache-2.0
"""What the suite itself promises: a time limit for each test, the logs of a failed one, and the name of one that is left out."""

import os
import subprocess
import sys

import pytest

from support.broker import ACTIVE
from support.paths import INTEROP, REPOSITORY

pytestmark = pytest.mark.hind_only

TESTS = """
import threading
import pytest
from support.broker import Broker

def test_fails(hind, tmp_path):
    (tmp_path / "client.out").write_text("from a client")
    with Broker(hind):
        pass
    raise AssertionError("on purpose")

def test_passes(broker):
    pass

@pytest.mark.timeout(0.1)
def test_hangs():
    threading.Event().wait()

@pytest.mark.given("--pauses")
def test_needs_an_option():
    pass
"""


@pytest.fixture(scope="module")
def run(hind, tmp_path_factory):
    """The output of those tests, and the folder of their logs."""
    folder = tmp_path_factory.mktemp("inner")
    (folder / "test_inner.py").write_text(TESTS)
    options = ["-c", INTEROP / "pytest.ini", "-p", "conftest", f"--rootdir={folder}", f"--hind={hind}", f"--failure-logs={folder / 'logs'}"]
    done = subprocess.run([sys.executable, "-m", "pytest", *options, folder], capture_output=True, text=True, timeout=60, check=False)
    assert "2 failed, 1 passed" in done.stdout, done.stdout + done.stderr
    return done.stdout, folder / "logs"


def test_a_failed_test_keeps_the_log_of_a_broker_that_it_has_removed(run):
    _, logs = run
    assert sorted(it.name for it in logs.iterdir()) == ["test_inner.py_test_fails", "test_inner.py_test_hangs"]
    kept = {it.name: it.read_text() for it in (logs / "test_inner.py_test_fails").rglob("*.*") if it.is_file()}
    assert ACTIVE in kept["broker.log"] and "on purpose" in kept["call.txt"] and kept["client.out"] == "from a client"


def test_a_test_that_hangs_fails_at_its_limit(run, pytestconfig):
    assert "Timeout" in (run[1] / "test_inner.py_test_hangs" / "call.txt").read_text()
    assert float(pytestconfig.getini("timeout")) > 0


def test_a_test_without_its_option_is_named(run):
    assert "/test_inner.py::test_needs_an_option needs --pauses\n" in run[0]


@pytest.mark.parametrize(("then", "status"), [("sleep 100", 124), ("echo 'test a::b ... ok'; sleep 3; exit 7", 7)], ids=["hangs", "ends"])
def test_the_runner_of_rust_tests_ends_only_a_program_whose_test_goes_on(then, status):
    script = f"echo 'test a::b has been running for over 60 seconds'; {then}"
    done = subprocess.run([REPOSITORY / ".ci" / "limit-tests", "sh", "-c", script], env=os.environ | {"HIND_TEST_SECONDS": "62"},
                          capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, "FAILED a::b" in done.stdout) == (status, status == 124), done
