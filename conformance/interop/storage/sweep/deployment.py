# SPDX-License-Identifier: Apache-2.0
"""The processes of one trial, and every wait for them."""

import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from storage.sweep.fault import Ending
from storage.sweep.injector import Injector
from storage.sweep.ledger import Violation
from storage.sweep.node import Node
from storage.sweep.volume import Volume
from support.broker import Broker, Change

# A faulty broker may wait for ever. After so long without progress, the disk is healed.
FAULTY_SECONDS = 2.5
# On a sound disk, so long without progress is a hang.
HANG_SECONDS = 30
POLL_SECONDS = 0.01


class Interrupted(Exception):
    """The fault keeps the workload from going on, which is allowed."""


class Deployment:
    def __init__(self, hind: Path, home: Path, injector: Injector, stack: ExitStack) -> None:
        self.hind, self.home, self.injector, self.stack = hind, home, injector, stack
        self.nodes: list[Node] = []
        self.volumes: list[Volume] = []
        # Whether the brokers must work although the fault lasts, as on a full disk.
        self.must_work = False

    def add_volume(self, name: str) -> Volume:
        volume = Volume(self.home / f"{name}.volume")
        if self.injector.fault and self.injector.fault.error.fills_disk:
            volume.mount_tmpfs(self.stack)
        self.volumes.append(volume)
        return volume

    def add(self, name: str, words: Sequence[object], volume: Volume, instance: str | None = None) -> Node:
        """A `hind` command. The launcher is left out, because a shell does not expect that a signal can interrupt `stat`."""
        environment = {"ARTEMIS_INSTANCE": str(self.home / instance / "instance")} if instance else {}
        node = Node(name, [self.hind, *words], environment, volume, self.injector)
        self.stack.callback(node.kill)
        self.nodes.append(node)
        return node

    def add_broker(self, name: str, configure: Change, flags: Sequence[str] = (), offset: int | None = None,
                   volume: Volume | None = None) -> Node:
        volume = volume or self.add_volume(name)
        flags = ["--no-autotune", "--no-web", "--data", str(volume.data), *flags]
        instance = Broker(self.hind, flags, offset=offset, configure=configure, home=self.home / name)
        instance.create()
        node = self.add(name, ["run"], volume, instance=name)
        node.stomp_port = instance.port("stomp")
        return node

    def brokers(self) -> list[Node]:
        return [node for node in self.nodes if node.stomp_port]

    def active(self) -> Node | None:
        return next((node for node in self.brokers() if node.is_active()), None)

    def start(self, *nodes: Node) -> None:
        """Does not wait for them."""
        for node in nodes:
            if not node.runs():
                node.check_for_crash()
                node.launch()
            node.should_run = True

    def stop(self, node: Node) -> None:
        self.keep_faulty_process(node)
        node.should_run = False
        node.terminate()
        self.wait(lambda: not node.runs(), f"the stop of {node.name}")
        node.check_for_crash()

    def kill(self, node: Node) -> None:
        self.keep_faulty_process(node)
        node.check_for_crash()
        node.kill()

    def keep_faulty_process(self, node: Node) -> None:
        fault = self.injector.fault
        if fault and fault.ending == Ending.NO_RESTART and fault.operation.node == node.name and self.is_excused():
            raise Interrupted

    def run(self, command: Node) -> bool:
        """Runs a command to its end, and returns whether it has succeeded."""
        command.launch()
        self.wait(lambda: not command.runs(), f"the end of {command.name}")
        command.check_for_crash()
        return command.status() == 0

    def is_excused(self) -> bool:
        return self.injector.is_faulty and not self.must_work

    def wait(self, condition: Callable[[], object], what: str) -> None:
        since = time.monotonic()
        while not condition():
            self.watch(since, what)
            time.sleep(POLL_SECONDS)

    def watch(self, since: float, what: str) -> None:
        """Ends a wait that began at `since` if a process has ended or nothing happens. Call it in every round of a wait."""
        for node in self.nodes:
            if node.should_run and not node.runs():
                self.handle_exit(node)
        waited = time.monotonic() - since
        if self.is_excused() and waited > FAULTY_SECONDS:
            raise Interrupted
        if waited > HANG_SECONDS:
            raise Violation("hang", f"waited {HANG_SECONDS} s for {what}")

    def handle_exit(self, node: Node) -> None:
        node.check_for_crash()
        if self.must_work or not node.has_met_fault():
            raise Violation("stopped", f"{node.name} ended with status {node.status()}: {node.last_error()}")
        if self.is_excused():
            raise Interrupted
        # The process was still stopping when the disk was healed.
        node.launch()
