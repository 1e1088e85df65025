# SPDX-License-Identifier: Apache-2.0
"""Runs trials side by side, each in a process of its own."""

import multiprocessing
import signal
import sys
from collections.abc import Iterable, Iterator
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from pathlib import Path

from storage.sweep.trial import Outcome, Trial, run
from support.broker import die_with_parent


def run_all(hind: Path, trials: Iterable[Trial], jobs: int = 1) -> Iterator[Outcome]:
    """Takes the next trial only when a job is free, and gives the outcomes in the order in which they end."""
    context = multiprocessing.get_context("fork")
    waiting = iter(trials)
    running: dict[Connection, tuple[Trial, BaseProcess]] = {}
    try:
        while True:
            while len(running) < jobs and (trial := next(waiting, None)):
                receiver, sender = context.Pipe(duplex=False)
                with sender:
                    running[receiver] = trial, context.Process(target=work, args=(hind, trial, sender))
                    running[receiver][1].start()
            if not running:
                return
            ready = wait(list(running))
            for receiver in [receiver for receiver in running if receiver in ready]:
                yield collect(receiver, *running.pop(receiver))
    finally:
        for _, process in running.values():
            process.terminate()
            process.join()


def work(hind: Path, trial: Trial, sender: Connection) -> None:
    die_with_parent()
    # The trial removes its files when the driver ends it.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sender.send(run(hind, trial))


def collect(receiver: Connection, trial: Trial, process: BaseProcess) -> Outcome:
    try:
        with receiver:
            outcome: Outcome = receiver.recv()
    except EOFError:
        outcome = Outcome(trial, cause="error in the sweep", detail="its traceback is in the standard error output")
    process.join()
    return outcome
