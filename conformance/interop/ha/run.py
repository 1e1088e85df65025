# SPDX-License-Identifier: Apache-2.0
"""One run of one scenario: a fresh pair, clients under way, the verbs a scenario is written in, and its outcome."""

import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple, Self

from ha.arbiter import Arbiter
from ha.disk import Disk
from ha.fill import Fill
from ha.network import Network
from ha.node import ACTIVE, ANNOUNCED, REPLICA_LOST, START_SECONDS, STARTING, STOPPED, TAKES_OVER, Node, kill_together
from ha.programs import Programs
from support.broker import BrokerFailure, Change, wait_until
from support.paths import INTEROP

ALONE_SECONDS = 30  # a JVM is active by then, if it will be


class Pace(NamedTuple):
    """How much of everything: the short pace is for every change, the full one for a table."""

    answers: int  # that each producer gets between two steps
    served_seconds: float  # within which it has to
    rate: float  # messages a second and producer
    fault_seconds: float  # what lasts for no time that the scenario names
    paired_seconds: float  # within which a pair should be whole again


SHORT = Pace(answers=100, served_seconds=60, rate=40, fault_seconds=5, paired_seconds=30)
BRIEF = SHORT._replace(answers=30)  # for a run of many steps
FULL = Pace(answers=400, served_seconds=150, rate=40, fault_seconds=30, paired_seconds=90)


class Outcome(NamedTuple):
    """What the ledger and the logs say at the end."""

    acknowledged: int
    lost: dict[str, int]
    twice: int
    late: int
    restarts: int  # programs that ended before they were told to
    call_timeouts: int
    gaps: dict[tuple[str, str], float]  # (event, protocol) → seconds
    remarks: list[str]  # what did not come about; each fails the run

    def check(self, may_split: bool = False) -> None:
        """Fails unless every step came about, nothing was lost and, unless the brokers `may_split`, only one served at a time."""
        print(f"{self.acknowledged} acknowledged, lost: {self.lost or 'none'}, {self.late} late answers")
        assert not self.lost, f"lost: {self.lost}; {self.remarks}"
        assert not self.late or may_split, "a broker answered after its successor"
        assert not self.remarks, "; ".join(self.remarks)


def cli_default(xml: str) -> str:
    """What `create --replicated` writes."""
    return xml


def checks_for_active(xml: str) -> str:
    """What the manual recommends: a primary that starts joins its backup if that serves, and is then given back its place."""
    xml = xml.replace("<primary>", "<primary>\n<check-for-active-server>true</check-for-active-server>", 1)
    return xml.replace("<backup/>", "<backup><allow-failback>true</allow-failback></backup>", 1)


class Run:
    """`a` is the primary, `b` its first backup. Every verb returns when its condition holds, or remarks that it does not.

    The clients know the addresses of all brokers, or else only `hosts`. The end of a `with` block ends clients and brokers.
    """

    def __init__(self, nodes: Sequence[Node], network: Network, folder: Path, pace: Pace, protocols: Sequence[str],
                 arbiter: Arbiter | None = None, hosts: list[str] | None = None) -> None:
        self.nodes = nodes
        self.a, self.b = nodes[:2]
        self.network, self.folder, self.pace, self.arbiter = network, folder, pace, arbiter
        self.programs = Programs(network, folder, hosts or [node.host for node in nodes], protocols, pace.rate)
        if arbiter:
            self.programs.core_options = arbiter.core_options
        self.events: list[tuple[float, str]] = []
        self.remarks: list[str] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.programs.end()
        for node in self.nodes:
            node.end()
            node.print_log()

    def node(self, name: str) -> Node:
        return {"a": self.a, "b": self.b}[name]

    def begin(self, change: Change = cli_default, backup: bool = True, own_disks: bool = False, fill: Fill | None = None) -> None:
        """A new pair in sync, or its primary alone with `fill` stored in it, and clients that are served."""
        for node in [self.a, self.b]:
            if node.standing_by != ANNOUNCED:
                node.reconfigure(change)
            node.disk = Disk(self.folder / f"{node.name}.disk", node.instance / "data") if own_disks else None
        self.start_pair(backup)
        if fill:
            self.programs.fill(fill)
        self.start_clients()

    def start_pair(self, backup: bool = True) -> None:
        self.a.launch()
        self.a.wait_for(ACTIVE)
        if backup:
            self.b.launch()
            self.b.wait_for(self.b.standing_by)
            if self.arbiter:
                self.arbiter.agree(self.a, self.b)

    def start_clients(self) -> None:
        self.programs.start()
        self.serves("the start")

    def event(self, text: str) -> None:
        """Gaps and what is lost are told by these."""
        self.events.append((time.monotonic(), text))
        print(f"    {text}", flush=True)

    def remark(self, text: str) -> None:
        """The run has failed. It goes on, so that the ledger still shows what is lost."""
        self.remarks.append(text)
        print(f"    ! {text}", flush=True)

    def serves(self, after: str | None = None) -> bool:
        """Whether clients are served: each producer gets some hundred answers."""
        began = time.monotonic()
        served = self.programs.wait_for_answers(self.pace.answers, self.pace.served_seconds)
        if not served:
            self.remark(f"not every client was served within {time.monotonic() - began:.0f} s after {after or self.events[-1][1]}")
        return served

    def start(self, node: Node, alone: bool = False) -> None:
        """Starts it, and waits until it is active or the other's backup.

        One that starts `alone` may need the other first, and is waited for no longer than a start takes.
        """
        self.event(f"start of {node.name}")
        node.launch()

        def settled() -> bool:
            if not node.runs():
                raise BrokerFailure(f"{node.name} ended with status {node.process.returncode} while it started")
            return node.says(ACTIVE) or node.says(node.standing_by)
        try:
            wait_until(settled, ALONE_SECONDS if alone else START_SECONDS, f"{node.name} is active or in sync", pause=0.05)
        except AssertionError:
            if not alone:
                raise

    def revive(self, node: Node) -> None:
        """Starts it again if it has stopped, be it inside a process that lives on."""
        if not node.runs() or node.last(STOPPED) > node.last(STARTING):
            node.end()
            self.start(node)

    def stop(self, node: Node, heir: Node | None = None) -> None:
        """SIGTERM, and the other one's take-over where there is to be one."""
        before = heir.mark() if heir else 0
        self.event(f"SIGTERM of {node.name}")
        node.stop(120)
        if heir:
            self.taken_over(heir, before)

    def kill(self, *nodes: Node) -> None:
        self.event(f"kill -9 of {' and '.join(node.name for node in nodes)}")
        kill_together(*nodes)

    def manage(self, node: Node, resource: str, operation: str) -> None:
        """A management operation over STOMP; one that fails is a remark."""
        words = [sys.executable, "-m", "ha.manage", node.host, resource, operation]
        command = self.network.command("clients", words)
        done = subprocess.run(command, cwd=INTEROP, capture_output=True, text=True, timeout=60, check=False)
        if done.returncode != 0:
            self.remark(f"{operation} of {resource}: {done.stderr.splitlines()[-1]}")

    def paired(self) -> bool:
        """Whether the pair is as it began: `a` active, `b` in sync with it, and nothing has come between them since."""
        def whole() -> bool:
            apart = [self.a.started, self.b.started, *self.a.moments(ACTIVE), *self.a.moments(REPLICA_LOST), *self.b.moments(TAKES_OVER)]
            if self.b.standing_by == ANNOUNCED:
                # Whoever waits for the lock may say so before the other one serves.
                apart = [self.b.started, *self.b.moments(ACTIVE)]
            return self.a.is_active() and self.b.runs() and self.b.last(self.b.standing_by) > max(apart)
        try:
            wait_until(whole, self.pace.paired_seconds, "the pair", pause=0.25)
        except AssertionError:
            self.remark(f"a and b were no pair {self.pace.paired_seconds} s after {self.events[-1][1]}")
            return False
        return True

    def taken_over(self, node: Node, since: int, seconds: float = 120) -> None:
        """Waits until `node` has become active behind the mark `since`."""
        try:
            node.wait_for(ACTIVE, since, seconds)
        except AssertionError:
            self.remark(f"{node.name} was not active {seconds} s after {self.events[-1][1]}")

    def lasts(self, seconds: float) -> None:
        """A fault takes its time."""
        threading.Event().wait(seconds)

    def play(self, scenario: Callable[[Self], None]) -> Outcome:
        """The whole of it; a scenario that cannot go on is broken off, and the ledger speaks all the same."""
        try:
            scenario(self)
        except (AssertionError, BrokerFailure, subprocess.SubprocessError, OSError) as failure:
            self.remark(f"broken off: {failure}")
        return self.finish()

    def finish(self) -> Outcome:
        """Everything is consumed; what the ledger says then."""
        self.programs.finish()
        ledger = self.programs.ledger.read()
        self.programs.print_outputs({*self.programs.ended_early, *(stream.split(".")[0] for stream in ledger.lost())})
        activations = [(moment, node.host) for node in self.nodes for moment in node.moments(ACTIVE)]
        texts = [text for _, text in self.events]
        gaps = ledger.gaps([moment for moment, _ in self.events])
        return Outcome(
            acknowledged=ledger.acknowledged(),
            lost={stream: len(numbers) for stream, numbers in ledger.lost().items()},
            twice=ledger.twice(),
            late=len(ledger.late_answers(activations)),
            restarts=len(self.programs.ended_early),
            call_timeouts=ledger.call_timeouts(),
            gaps={(texts[event], protocol): seconds for (event, protocol), seconds in sorted(gaps.items())},
            remarks=self.remarks + [f"{program} ended early" for program in self.programs.ended_early])
