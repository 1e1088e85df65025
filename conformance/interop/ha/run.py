# SPDX-License-Identifier: Apache-2.0
"""One run of one scenario: a fresh pair, clients under way, the verbs a scenario is written in, and its outcome."""

import subprocess
import sys
import threading
import time
from typing import NamedTuple

from support.broker import BrokerFailure, wait_until

from .disk import Disk
from .node import ACTIVE, ANNOUNCED, REPLICA_LOST, START_SECONDS, STARTING, STOPPED, TAKES_OVER
from .programs import INTEROP, Programs

ALONE_SECONDS = 30  # a JVM is active by then, if it will be


class Pace(NamedTuple):
    """How much of everything: the short pace is for every change, the full one for a table."""

    answers: int  # that each producer gets between two steps
    served_seconds: float  # within which it has to
    rate: float  # messages a second and producer
    fault_seconds: float  # what lasts for no time that the scenario names
    paired_seconds: float  # within which a pair should be whole again


SHORT = Pace(answers=100, served_seconds=60, rate=40, fault_seconds=5, paired_seconds=30)
FULL = Pace(answers=400, served_seconds=150, rate=40, fault_seconds=30, paired_seconds=90)


class Outcome(NamedTuple):
    """What the ledger and the logs say at the end."""

    acknowledged: int
    lost: dict
    twice: int
    late: int
    restarts: int  # programs that ended before they were told to
    call_timeouts: int
    gaps: dict  # (event, protocol) → seconds
    remarks: list
    broken_off: bool

    def good(self, both_may_serve):
        return not (self.lost or (self.late and not both_may_serve) or self.restarts or self.broken_off)


def cli_default(xml):
    """What `create --replicated` writes."""
    return xml


def checks_for_active(xml):
    """What the manual recommends: a primary that starts asks first whether its backup serves, joins it, and is given back its place."""
    xml = xml.replace("<primary>", "<primary>\n<check-for-active-server>true</check-for-active-server>", 1)
    return xml.replace("<backup/>", "<backup><allow-failback>true</allow-failback></backup>", 1)


class Run:
    """`a` is the primary, `b` the backup. Every verb returns when its condition holds, or notes that it does not."""

    def __init__(self, nodes, network, folder, pace, protocols, arbiter=None):
        self.a, self.b = nodes
        self.network, self.folder, self.pace, self.arbiter = network, folder, pace, arbiter
        self.programs = Programs(network, folder, [node.host for node in nodes], protocols, pace.rate)
        self.events, self.remarks = [], []

    def node(self, name):
        return {"a": self.a, "b": self.b}[name]

    def begin(self, change=cli_default, backup=True, own_disks=False, fill=None):
        """A new pair in sync, or its primary alone with `fill` stored in it, and clients that are served."""
        for node in [self.a, self.b]:
            node.reset(self.folder / f"{node.name}.log", cli_default if node.standing_by == ANNOUNCED else change)
            node.disk = Disk(self.folder / f"{node.name}.disk", node.instance / "data") if own_disks else None
        self.a.start()
        self.a.wait_for(ACTIVE)
        if backup:
            self.b.start()
            self.b.wait_for(self.b.standing_by)
            if self.arbiter:
                self.arbiter.agree(self.a, self.b)
        if fill:
            self.programs.fill(fill)
        self.programs.start()
        self.serves("the start")

    def event(self, text):
        """Gaps and what is lost are told by these."""
        self.events.append((time.monotonic(), text))
        print(f"    {text}", flush=True)

    def remark(self, text):
        self.remarks.append(text)
        print(f"    ! {text}", flush=True)

    def serves(self, after=None):
        """Whether clients are served: each producer gets some hundred answers."""
        began = time.monotonic()
        served = self.programs.wait_for_answers(self.pace.answers, self.pace.served_seconds)
        if not served:
            self.remark(f"not every client was served within {time.monotonic() - began:.0f} s after {after or self.events[-1][1]}")
        return served

    def start(self, node, alone=False):
        """Starts it, and waits until it is active or the other's backup.

        One that starts `alone` may need the other first, and is waited for no longer than a start takes.
        """
        self.event(f"start of {node.name}")
        node.start()

        def settled():
            if not node.runs():
                raise BrokerFailure(f"{node.name} ended with status {node.process.returncode} while it started")
            return node.says(ACTIVE) or node.says(node.standing_by)
        try:
            wait_until(settled, ALONE_SECONDS if alone else START_SECONDS, f"{node.name} is active or in sync", pause=0.05)
        except AssertionError:
            if not alone:
                raise

    def revive(self, node):
        """Starts it again if it has stopped, be it inside a process that lives on."""
        if not node.runs() or max(node.moments(STOPPED), default=0) > max(node.moments(STARTING)):
            node.kill()
            self.start(node)

    def stop(self, node, heir=None):
        """SIGTERM, and the other one's take-over where there is to be one."""
        before = heir and heir.mark()
        self.event(f"SIGTERM of {node.name}")
        node.terminate()
        if heir:
            self.taken_over(heir, before)

    def kill(self, *nodes):
        self.event(f"kill -9 of {' and '.join(node.name for node in nodes)}")
        for node in nodes:
            node.kill(wait=False)
        for node in nodes:
            node.kill()

    def manage(self, node, resource, operation):
        """A management operation over STOMP; one that fails is a remark."""
        words = [sys.executable, "-m", "ha.manage", node.host, resource, operation]
        done = subprocess.run(self.network.command("clients", words), cwd=INTEROP, capture_output=True, text=True, timeout=60, check=False)
        if done.returncode != 0:
            self.remark(f"{operation} of {resource}: {done.stderr.splitlines()[-1]}")

    def paired(self):
        """Whether the pair is as it began: `a` active, `b` in sync with it, and nothing has come between them since."""
        def whole():
            active = self.a.moments(ACTIVE)
            apart = [self.a.started, self.b.started, *active, *self.a.moments(REPLICA_LOST), *self.b.moments(TAKES_OVER)]
            if self.b.standing_by == ANNOUNCED:
                # Whoever waits for the lock may say so before the other one serves.
                apart = [self.b.started, *self.b.moments(ACTIVE)]
            return active and active[-1] > self.a.started and max(self.b.moments(self.b.standing_by), default=0) > max(apart)
        try:
            wait_until(whole, self.pace.paired_seconds, "the pair", pause=0.25)
        except AssertionError:
            self.remark(f"a and b were no pair {self.pace.paired_seconds} s after {self.events[-1][1]}")
            return False
        return True

    def taken_over(self, node, since, seconds=120):
        """Waits until `node` has become active behind the mark `since`."""
        try:
            node.wait_for(ACTIVE, since, seconds)
        except AssertionError:
            self.remark(f"{node.name} was not active {seconds} s after {self.events[-1][1]}")

    def lasts(self, seconds):
        """A fault takes its time."""
        threading.Event().wait(seconds)

    def play(self, scenario):
        """The whole of it; a scenario that cannot go on is broken off, and the ledger speaks all the same."""
        broken_off = False
        try:
            scenario(self)
        except (AssertionError, BrokerFailure, subprocess.SubprocessError, OSError) as failure:
            broken_off = True
            self.remark(f"broken off: {failure}")
        return self.finish(broken_off)

    def finish(self, broken_off):
        """Everything is consumed; what the ledger says then."""
        self.programs.finish()
        ledger = self.programs.ledger.read()
        self.programs.print_outputs({*self.programs.ended_early, *(stream.split(".")[0] for stream in ledger.lost())})
        activations = [(moment, node.host) for node in [self.a, self.b] for moment in node.moments(ACTIVE)]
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
            remarks=self.remarks + [f"{program} ended early" for program in self.programs.ended_early],
            broken_off=broken_off)

    def end(self):
        self.programs.end()
        for node in [self.a, self.b]:
            node.kill()
