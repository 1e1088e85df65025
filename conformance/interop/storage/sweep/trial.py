# SPDX-License-Identifier: Apache-2.0
"""One trial: runs a workload with a fault, heals the disk, and checks the ledger."""

import os
import shutil
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple, Self

from storage.sweep.client import STREAM
from storage.sweep.deployment import Deployment, Interrupted
from storage.sweep.fault import Ending, Extent, Fault, Operation
from storage.sweep.injector import Injector
from storage.sweep.ledger import Violation
from storage.sweep.node import Node
from storage.sweep.volume import CannotMount, enter_mount_namespace
from storage.sweep.workload import Replicated, Workload
from storage.sweep.workloads import WORKLOADS

HISTORY_SHORTENED = "HIND3204"
MOUNT_POINT_USED = "HIND4123"


class Trial(NamedTuple):
    workload: str
    fault: Fault | None = None

    def __str__(self) -> str:
        return f"{self.workload}:{self.fault}" if self.fault else self.workload

    @classmethod
    def parse(cls, text: str) -> Self:
        workload, _, fault = text.partition(":")
        if workload not in WORKLOADS:
            raise ValueError(f"unknown workload {workload}")
        return cls(workload, Fault.parse(fault) if fault else None)


@dataclass
class Outcome:
    trial: Trial
    failed_call: str | None = None
    """None if the run has not reached the fault's operation."""
    cause: str | None = None
    """None if the trial has passed."""
    detail: str = ""
    skipped: str | None = None
    complaints: list[str] = field(default_factory=list)
    logs: dict[str, str] = field(default_factory=dict)
    operations: list[Operation] = field(default_factory=list)
    cpu_seconds: float = 0


def scratch_folder() -> str | None:
    """In memory, where syncs cost nothing, unless TMPDIR is set or there is too little space."""
    has_memory = os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 2 << 30
    return "/dev/shm" if has_memory and "TMPDIR" not in os.environ else None


def run(hind: Path, trial: Trial) -> Outcome:
    """Needs a process of its own."""
    outcome, injector = Outcome(trial), Injector(trial.fault)
    with ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hind-sweep.", dir=scratch_folder()))).resolve()
        deployment = Deployment(hind, home, injector, stack)
        try:
            if trial.fault and trial.fault.error.fills_disk:
                enter_mount_namespace()
            play(WORKLOADS[trial.workload](deployment), trial.fault)
        except Violation as violation:
            outcome.cause, outcome.detail = violation.cause, violation.detail.replace(f"{home}/", "")
            if deployment.must_work:
                outcome.cause += " on a full disk"
        except CannotMount as error:
            outcome.skipped = str(error)
        outcome.failed_call = injector.failed_call
        outcome.operations = [] if trial.fault else injector.operations
        outcome.complaints = [f"{node.name}: {line}" for node in deployment.nodes for line in node.complaints()]
        outcome.logs = {node.name: node.log(whole=True) for node in deployment.nodes}
    times = os.times()
    outcome.cpu_seconds = time.process_time() + times.children_user + times.children_system
    return outcome


def play(workload: Workload, fault: Fault | None) -> None:
    deployment = workload.deployment
    for node in deployment.nodes:
        node.forget_complaints()
    if fault and fault.ending.loses_power:
        for volume in deployment.volumes:
            deployment.injector.model_page_cache(volume)
    with suppress(Interrupted):
        workload.run()
    if fault and deployment.injector.is_faulty:
        victim = next(node for node in deployment.nodes if node.name == fault.operation.node)
        outlast(workload, fault, victim)
        heal(workload, victim)
        victim.note("healed")
        end(workload, fault.ending, victim)
    deployment.injector.heal()
    workload.bring_up()
    excuse_shortened_history(workload)
    workload.check()
    for node in deployment.nodes:
        node.check_for_crash()


def outlast(workload: Workload, fault: Fault, victim: Node) -> None:
    """What happens while a lasting fault is still there."""
    if fault.error.fills_disk and must_drain(workload, victim):
        drain_full_disk(workload)
    elif fault.extent != Extent.ONCE and victim.should_run and not victim.runs():
        # A service manager does not wait for the disk.
        with suppress(Interrupted):
            workload.bring_up()


def heal(workload: Workload, victim: Node) -> None:
    deployment = workload.deployment
    if victim.volume.has_marked_mount_point() and not isinstance(workload, Replicated):
        # No peer has the files that the volume would hide.
        if not any(MOUNT_POINT_USED in node.log(whole=True) for node in deployment.nodes):
            raise Violation("silent", "a broker has written to a mount point without a warning")
        victim.volume.keep_mount_point()
    deployment.injector.heal()


def must_drain(workload: Workload, victim: Node) -> bool:
    """A replica may stop on a full disk, and so may a command. A broker that has confirmed nothing may have no reserve yet."""
    has_confirmed = any(message.is_confirmed for message in workload.ledger.messages)
    return has_confirmed and victim.stomp_port is not None and not isinstance(workload, Replicated)


def drain_full_disk(workload: Workload) -> None:
    deployment = workload.deployment
    deployment.must_work = True
    for broker in deployment.brokers():
        deployment.kill(broker)
    workload.bring_up()
    for queue in workload.ledger.queues():
        # A history gives way on a full disk.
        if queue != STREAM:
            workload.client.drain(queue)
    deployment.must_work = False


def end(workload: Workload, ending: Ending, victim: Node) -> None:
    deployment = workload.deployment
    if victim.volume.hides_own_marker():
        # Until it has noticed, a replica lacks the hidden files, and the loss of its peer would be a second fault.
        deployment.wait(lambda: not victim.runs() or victim.started_after_healing, "the stop of a broker whose files are hidden")
    if ending == Ending.RESTART and victim.should_run:
        deployment.stop(victim)
    if ending == Ending.LATE_POWER_LOSS:
        workload.bring_up()
        workload.send_last_messages()
    if ending.loses_power:
        for node in deployment.nodes:
            deployment.kill(node)
            node.note("power loss")
        deployment.injector.lose_power()


def excuse_shortened_history(workload: Workload) -> None:
    """Near its limit, a disk loses the oldest messages of a history. The broker must have logged that."""
    if any(HISTORY_SHORTENED in node.log(whole=True) for node in workload.deployment.nodes):
        for message in workload.ledger.messages:
            message.may_be_gone |= message.queue == STREAM
