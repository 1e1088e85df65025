# SPDX-License-Identifier: Apache-2.0
"""The broker under test on a host of a `Network`, where it has the default ports, and the faults that need such a host."""

import contextlib
import datetime
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from ha.disk import Disk
from ha.network import Network, address
from support.broker import Broker, BrokerFailure, Change, changes, die_with_parent, wait_until

ACTIVE = "Server is now active"  # AMQ221007, or AMQ221010 of a backup over a shared store
SYNCHRONIZED, ANNOUNCED = "AMQ221024", "AMQ221031"
STARTING, STOPPED = "AMQ221000", "AMQ221002"
PASSIVE = "AMQ221109"
TAKES_OVER = "AMQ221037"
DISK_STALLED, PEER_STALLED, WITHDRAWN = "HIND4124", "HIND5013", "HIND5014"
CUT_OFF, BACK = "AMQ201001: Network is unhealthy", "AMQ201000: Network is healthy"
REPLICA_LOST = "AMQ22209[12]"  # it failed, or it stopped
START_SECONDS = 180  # a JVM on a machine that others use, too
CREATE = ["--no-autotune", "--nio", "--java-memory", "512M", "--cluster-user", "pair", "--cluster-password", "pair-secret"]


def policy(elements: str, connectors: str = "") -> Change:
    """A change of broker.xml: elements in the policy of a replicated broker, and the connectors that they name."""
    def change(xml: str) -> str:
        xml, count = re.subn(r"<replication>\s*<(primary|backup)>", rf"\g<0>{elements}", xml.replace("<backup/>", "<backup></backup>"))
        assert count, "no <replication> in the XML that `create` wrote"
        return xml.replace("</connectors>", f"{connectors}</connectors>")
    return change if elements else changes()


def isolation_policy(name: str | None) -> Change:
    return policy(f"<isolation-policy>{name}</isolation-policy>" if name else "")


class Node(Broker):
    """Created at once in `folder`, and started by `launch`. `name` is also its host's. Its log goes on over restarts.

    It has a web server only if the flags name its `--http-host`.
    """

    def __init__(self, network: Network, name: str, program: Path, folder: Path, flags: Sequence[str],
                 configure: Change | None = None) -> None:
        web = [] if "--http-host" in flags else ["--no-web"]
        super().__init__(program, ["--name", name, *web, *CREATE, *flags], START_SECONDS, offset=0, configure=configure, home=folder / name)
        self.network, self.name = network, name
        self.host = self.create_host = address(name)
        self.standing_by = ANNOUNCED if "--shared-store" in flags else SYNCHRONIZED
        self.started = 0.0  # the moment of the last launch
        self.disk: Disk | None = None  # of its own, where it has one
        # It replaces an earlier broker of this name, whose log it continues.
        shutil.rmtree(self.instance, ignore_errors=True)
        self.home.mkdir(exist_ok=True)
        self.log.touch()
        self.create()
        (self.instance / "data").mkdir(exist_ok=True)

    def on_host(self, words: list[str]) -> list[str]:
        return self.network.command(self.name, self.disk.command(words) if self.disk else words)

    def reconfigure(self, change: Change) -> None:
        xml = self.instance / "etc" / "broker.xml"
        xml.write_text(change(xml.read_text(encoding="utf-8")), encoding="utf-8")

    def launch(self) -> int:
        self.started = time.monotonic()
        written = super().launch()
        if self.disk:
            self.disk.pid = self.process.pid
        return written

    def mark(self) -> int:
        return self.log.stat().st_size

    def says(self, text: str, since: int | None = None) -> bool:
        """Whether its log has `text` behind the mark `since`; without one, since the last start."""
        return text in self.log_text(self.log_start if since is None else since)

    def wait_for(self, text: str, since: int | None = None, seconds: float = START_SECONDS) -> None:
        def said() -> bool:
            if self.says(text, since):
                return True
            if not self.runs():
                raise BrokerFailure(f"{self.name} ended with status {self.process.returncode} before it said {text}")
            return False
        wait_until(said, seconds, f"{text} in the log of {self.name}")

    def signal(self, number: int) -> None:
        os.killpg(self.process.pid, number)

    def suspend(self) -> None:
        self.signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    @contextlib.contextmanager
    def syncs_with(self, fault: str) -> Iterator[None]:
        """While this lasts, every fsync and fdatasync has this fault of `strace --inject`."""
        calls = "fsync,fdatasync,sync_file_range,msync"
        tracer = subprocess.Popen(
            ["strace", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={calls}", "-e", f"inject={calls}:{fault}",
             "-p", str(self.process.pid)],
            stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
        try:
            yield
        finally:
            tracer.terminate()
            tracer.wait(30)

    def last(self, text: str) -> float:
        """The latest of its `moments`, or 0."""
        return max(self.moments(text), default=0)

    def is_active(self) -> bool:
        """Whether it runs, and has neither stopped nor started again since it became active."""
        states = re.findall(f"{ACTIVE}|{STARTING}|{STOPPED}", self.log_text(self.log_start))
        return self.runs() and states[-1:] == [ACTIVE]

    def moments(self, text: str) -> list[float]:
        """When its log said this (a regular expression), each time, on the monotonic clock."""
        offset = time.time() - time.monotonic()
        stamps = re.findall(rf"^(\d{{4}}-\d\d-\d\d \d\d:\d\d:\d\d,\d{{3}}) .*(?:{text})", self.log_text(), re.MULTILINE)
        return [datetime.datetime.strptime(stamp, "%Y-%m-%d %H:%M:%S,%f").timestamp() - offset for stamp in stamps]


def store_flags(kind: str, folder: Path) -> list[str]:
    """The flags of `create` for a `shared-store` in this folder, or for replication with any other `kind`."""
    if kind != "shared-store":
        return ["--replicated"]
    (folder / "store").mkdir()
    return ["--shared-store", "--failover-on-shutdown", "--data", str(folder / "store")]


def create_set(network: Network, names: str, program: Path, folder: Path, flags: Sequence[str],
               configure: Change | None = None) -> list[Node]:
    """A broker for each letter of `names`: the primary, then its backups."""
    return [Node(network, name, program, folder, [*flags, *["--backup"] * (name != names[0])], configure) for name in names]


def kill_together(*nodes: Node) -> None:
    """No broker has time to notice the end of another."""
    running = [node for node in nodes if node.runs()]
    for node in running:
        node.signal(signal.SIGKILL)
    for node in running:
        node.process.wait(30)
