# SPDX-License-Identifier: Apache-2.0
"""`bin/artemis-service`, where the tests of `cli` cannot arrange the situation."""

import os
import socket
import subprocess
from contextlib import closing

import pytest

from support.broker import free_offset, ports_at
from support.manual import Terminal, filled

pytestmark = pytest.mark.hind_only

START, STOP, STATUS = (f"i/bin/artemis-service {word}" for word in ("start", "stop", "status"))
LAUNCH = 'exec "$hind" "$@"'


@pytest.fixture
def offset():
    return free_offset()


@pytest.fixture
def terminal(hind, tmp_path, offset):
    """A terminal whose folder has the stopped instance `i`."""
    with closing(Terminal(hind, tmp_path)) as opened:
        opened.run(f"hind create i --silent --no-autotune --host 127.0.0.1 --port-offset {offset}")
        yield opened


def edit(terminal, script, values):
    file = terminal.folder / "i/bin" / script
    file.write_text(filled(file.read_text(encoding="utf-8"), values), encoding="utf-8")


def test_a_slow_start_returns_when_clients_can_connect(terminal, offset):
    edit(terminal, "artemis", {LAUNCH: f"sleep 3; {LAUNCH}"})
    output = terminal.run(START)
    socket.create_connection(("127.0.0.1", ports_at(offset)[0])).close()
    assert "is now running" in output and "has not reported" not in output
    terminal.run(STOP)


def test_the_start_of_a_backup_returns_without_its_primary(terminal, offset):
    terminal.run(f"hind create b --silent --no-autotune --host 127.0.0.1 --port-offset {offset} --replicated --backup"
                 f" --static-cluster tcp://127.0.0.1:{ports_at(free_offset())[0]} --cluster-user pair --cluster-password 7fq2-Lx9w-Tz4m")
    assert "has not reported" not in terminal.run("b/bin/artemis-service start")
    terminal.run("b/bin/artemis-service stop")


def test_a_start_that_fails_late_is_reported(terminal):
    edit(terminal, "artemis", {LAUNCH: "sleep 3; exit 1"})
    assert "Could not start" in terminal.run(f"! {START}")
    assert not (terminal.folder / "i/data/artemis.starting").exists()


def test_a_start_that_exceeds_the_time_limit_goes_on(terminal):
    edit(terminal, "artemis", {LAUNCH: "exec sleep 600"})
    edit(terminal, "artemis-service", {"WAIT_SECONDS=30": "WAIT_SECONDS=1"})
    assert "has not reported within 1 s" in terminal.run(START)
    assert "is running" in terminal.run(STATUS)


def test_a_slow_stop_is_awaited(terminal):
    edit(terminal, "artemis", {LAUNCH: "trap 'sleep 6; exit' TERM; rm i/data/artemis.starting; sleep 600 & wait"})
    terminal.run(START)
    terminal.run(STOP)
    assert "is stopped" in terminal.run(f"! {STATUS}")


@pytest.mark.usefixtures("terminal")
def test_a_killed_process_counts_as_stopped_before_its_parent_collects_it(tmp_path):
    status = [tmp_path / "i/bin/artemis-service", "status"]
    assert subprocess.call(status) == 3
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        (tmp_path / "i/data/artemis.pid").write_text(f"{process.pid}\n")
        assert subprocess.call(status) == 0
        process.kill()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert subprocess.call(status) == 3
