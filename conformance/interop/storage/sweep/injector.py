# SPDX-License-Identifier: Apache-2.0
"""Counts the operations on the data directories, and makes one trial's fault happen."""

import os
import threading
from collections import Counter

from storage.sweep.calls import Call
from storage.sweep.fault import Error, Fault, Operation, file_class
from storage.sweep.page_cache import PageCache
from storage.sweep.volume import Volume


class Injector:
    """Answers the calls of all processes of a trial, one at a time. Without a fault it only records them."""

    def __init__(self, fault: Fault | None) -> None:
        self.fault = fault
        self.lock = threading.Lock()
        self.step: str | None = None
        self.operations: list[Operation] = []
        self.counts: Counter[tuple[str, str, str]] = Counter()
        # How many more operations like the fault's come before it; None until its step begins.
        self.countdown: int | None = None
        # The first call that has failed.
        self.failed_call: str | None = None
        self.is_healed = False
        self.caches: dict[Volume, PageCache] = {}
        self.damaged_volume: Volume | None = None

    @property
    def is_faulty(self) -> bool:
        return self.failed_call is not None and not self.is_healed

    def begin(self, step: str) -> None:
        with self.lock:
            self.step = step
            self.counts.clear()
            # If the step ends with fewer such operations than when they were counted, the fault hits a later one.
            if self.fault and self.fault.operation.step == step:
                self.countdown = self.fault.operation.ordinal

    def model_page_cache(self, volume: Volume) -> None:
        with self.lock:
            self.caches[volume] = PageCache(volume.data)

    def heal(self) -> None:
        with self.lock:
            self.is_healed = True
            if self.damaged_volume:
                self.damaged_volume.heal()

    def lose_power(self) -> None:
        with self.lock:
            while self.caches:
                self.caches.popitem()[1].lose_power()

    def answer(self, node: str, volume: Volume, call: Call) -> int:
        """The error of this call, or 0."""
        root = os.fspath(volume.data)
        if call.path != root and not call.path.startswith(root + "/"):
            return 0
        path = call.path[len(root) + 1:] or "."
        with self.lock:
            error = 0 if self.step is None or self.is_healed else self.error_of(self.step, node, volume, call, path)
            if cache := self.caches.get(volume):
                cache.follow(call, fails=error != 0)
            return error

    def error_of(self, step: str, node: str, volume: Volume, call: Call, path: str) -> int:
        file = file_class(path)
        key = node, call.kind, file
        self.counts[key] += 1
        self.operations.append(Operation(step, *key, self.counts[key]))
        fault = self.fault
        if fault is None or self.countdown is None or node != fault.operation.node:
            return 0
        if self.failed_call:
            return fault.error.number if fault.lasts_for(call.kind, file) else 0
        if (call.kind, file) == (fault.operation.kind, fault.operation.file):
            self.countdown -= 1
        if self.countdown > 0:
            return 0
        self.damage(volume, fault)
        self.failed_call = f"{call.name} of {path} by {node} in step {step}"
        return fault.error.number

    def damage(self, volume: Volume, fault: Fault) -> None:
        self.damaged_volume = volume
        match fault.error:
            case Error.NO_BYTES:
                volume.take_bytes()
            case Error.NO_INODES:
                volume.take_inodes()
            case Error.UNMOUNTED:
                volume.unmount(fault.operation.directory)
