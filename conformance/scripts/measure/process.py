# SPDX-License-Identifier: Apache-2.0
"""A broker as a process: starts it, times its first open port, and suspends it while another broker is measured."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from support.broker import DEFAULT_PORTS, BrokerFailure, die_with_parent

START_SECONDS = 120
# A resumed broker has settled when it uses less than this share of a core during one interval.
SETTLED_SHARE, SETTLE_INTERVAL_SECONDS, SETTLE_SECONDS_MAX = 0.1, 0.05, 1.0


def cpu_seconds(pid: int) -> float:
    """Reads Linux's CPU clock of a process, which covers all its threads."""
    return time.clock_gettime(~pid << 3 | 2)


def port(protocol: str, offset: int) -> int:
    return DEFAULT_PORTS["core" if protocol == "openwire" else protocol] + offset


@dataclass(frozen=True)
class Running:
    """A started broker. Its process leads a process group."""

    pid: int
    offset: int
    version: str = ""
    first_port_seconds: float = 0
    queue_prefix: bool = False  # whether STOMP and AMQP name a queue `/queue/NAME`
    tls_port: int = 0  # of an acceptor for all protocols
    backup_pid: int = 0

    def cpu_seconds(self) -> float:
        """With those of its backup."""
        return sum(cpu_seconds(pid) for pid in (self.pid, self.backup_pid) if pid)

    def wake_ups(self) -> int:
        """How often its present threads have slept, with those of its backup."""
        total = 0
        for status in (it for pid in (self.pid, self.backup_pid) for it in Path(f"/proc/{pid}/task").glob("*/status")):
            with contextlib.suppress(OSError):
                total += int(status.read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
        return total

    def address(self, protocol: str) -> str:
        return f"127.0.0.1:{port(protocol, self.offset)}"

    def suspend(self) -> None:
        os.killpg(self.pid, signal.SIGSTOP)

    def resume(self) -> None:
        """Returns when the broker has caught up with its overdue timers, so that they do not count as the cost of messages."""
        os.killpg(self.pid, signal.SIGCONT)
        self.settle()

    def settle(self) -> None:
        end = time.monotonic() + SETTLE_SECONDS_MAX
        while time.monotonic() < end:
            before = self.cpu_seconds()
            time.sleep(SETTLE_INTERVAL_SECONDS)
            if self.cpu_seconds() - before < SETTLED_SHARE * SETTLE_INTERVAL_SECONDS:
                return


@contextlib.contextmanager
def spawned(command: list[str], log: Path, environment: Mapping[str, str]) -> Iterator[subprocess.Popen[bytes]]:
    """Runs the command with the folder of its log as its home, and in the end kills its process group."""
    with log.open("ab") as out:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, cwd=log.parent, start_new_session=True,
                                   env={**environment, "HOME": str(log.parent)}, preexec_fn=die_with_parent)
    try:
        yield process
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def wait_for_ports(process: subprocess.Popen[bytes], ports: Iterable[int], log: Path, began: float) -> float:
    """Waits until all ports are open. Returns the seconds from `began`, a monotonic time, until the first one was."""
    closed, first = list(ports), None
    while True:
        still_closed = [each for each in closed if not listens(each)]
        elapsed = time.monotonic() - began
        if first is None and still_closed != closed:
            first = elapsed
        closed = still_closed
        if first is not None and not closed:
            return first
        if process.poll() is not None or elapsed > START_SECONDS:
            raise BrokerFailure(f"{process.args!r} did not open the ports {closed}:\n{log.read_text(errors='replace')[-4000:]}")
        # The error stays near 1 %, and a slow start is not slowed further by polling.
        time.sleep(max(0.0005, elapsed / 100))


def listens(number: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", number), 1).close()
    except OSError:
        return False
    return True
