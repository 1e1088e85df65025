# SPDX-License-Identifier: Apache-2.0
"""A broker, a witness or a command that runs under the injector, and its role according to its log."""

import functools
import re
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from storage.sweep import seccomp
from storage.sweep.injector import Injector
from storage.sweep.ledger import Violation
from storage.sweep.volume import Volume
from support.broker import ACTIVE
from support.replicated_pair import IN_SYNC, PASSIVE

ANNOUNCED = "AMQ221031"
WAITS_FOR_PEER = "HIND5001"
WAITS_FOR_STORE = "AMQ221032"
WITNESS_STARTED = "witness at"
# The lines after which a pair is not in sync.
OUT_OF_SYNC = (ACTIVE, PASSIVE, "AMQ222091", "AMQ222092", "Replication pauses", "Replication started")


class Node:
    def __init__(self, name: str, words: Sequence[object], environment: Mapping[str, str], volume: Volume, injector: Injector) -> None:
        self.name, self.words, self.environment, self.volume, self.injector = name, words, environment, volume, injector
        self.log_file: Path = volume.path.with_name(f"{name}.log")
        self.log_file.touch()
        self.log_start = 0
        self.complaints_start = 0
        self.process: subprocess.Popen[bytes] | None = None
        # Only a broker has one.
        self.stomp_port: int | None = None
        self.should_run = False
        self.started_after_healing = False

    def launch(self) -> None:
        assert not self.runs(), f"{self.name} is running"
        self.note("start")
        self.log_start = self.log_file.stat().st_size
        self.started_after_healing = self.injector.is_healed
        answer = functools.partial(self.injector.answer, self.name, self.volume)
        self.process = seccomp.launch(self.words, self.environment, self.log_file, answer)

    def has_met_fault(self) -> bool:
        """Whether the current process may end by itself. A full or unmounted volume is so for every node that uses it."""
        fault = self.injector.fault
        if fault is None or self.injector.damaged_volume is not self.volume or self.started_after_healing:
            return False
        return fault.operation.node == self.name or not fault.error.number

    def note(self, text: str) -> None:
        with self.log_file.open("a") as log:
            print(f"--- {text}", file=log)

    def runs(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def terminate(self) -> None:
        if self.process:
            self.note("SIGTERM")
            self.process.terminate()

    def kill(self) -> None:
        self.should_run = False
        if self.process and self.runs():
            self.process.kill()
            self.process.wait()
            self.note("SIGKILL")

    def status(self) -> int | None:
        return self.process.poll() if self.process else None

    def log(self, whole: bool = False) -> str:
        """The output of the latest process, or of all."""
        with self.log_file.open("rb") as log:
            log.seek(0 if whole else self.log_start)
            return log.read().decode(errors="replace")

    def last_of(self, *texts: str) -> str | None:
        log = self.log()
        position, text = max((log.rfind(text), text) for text in texts)
        return text if position >= 0 and self.runs() else None

    def is_active(self) -> bool:
        return self.last_of(ACTIVE, PASSIVE, WAITS_FOR_STORE) == ACTIVE

    def is_in_sync(self) -> bool:
        return self.last_of(IN_SYNC, *OUT_OF_SYNC) == IN_SYNC

    def is_announced(self) -> bool:
        return self.last_of(ANNOUNCED, ACTIVE, WAITS_FOR_STORE) == ANNOUNCED

    def forget_complaints(self) -> None:
        self.complaints_start = len(self.log(whole=True))

    def complaints(self) -> list[str]:
        """Warnings and errors of all processes, without their times and loggers."""
        log = self.log(whole=True)[self.complaints_start:]
        lines = re.findall(r"^(?:\S+ \S+ (?:WARN|ERROR) +\[\S+\] |(?=[Ee]rror|ERROR))(.*)", log, re.MULTILINE)
        return [line.replace(f"{self.volume.data}/", "") for line in dict.fromkeys(lines)]

    def last_error(self) -> str:
        log = self.log().replace(f"{self.volume.data}/", "")
        errors: list[str] = re.findall(r" ERROR +\[\S+\] (.*)", log)
        return errors[-1] if errors else log.strip().rpartition("\n")[2]

    def check_for_crash(self) -> None:
        if panic := re.search(r"panicked at .*\n?.*", self.log(whole=True)):
            raise Violation("panic", f"{self.name} " + panic[0].replace("\n", " "))
        status = self.status()
        if status is not None and status < 0 and -status not in (signal.SIGKILL, signal.SIGTERM):
            raise Violation("crash", f"{self.name} ended with {signal.Signals(-status).name}")
