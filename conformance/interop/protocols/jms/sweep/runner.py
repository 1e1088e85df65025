# SPDX-License-Identifier: Apache-2.0
"""Runs trials side by side: one JVM has their scripts, and one event loop has their proxies."""

import asyncio
import itertools
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Self

from protocols.jms.sweep.proxy import Proxy
from protocols.jms.sweep.trial import FRAMINGS, INPUTS, History, Trial
from support.broker import Broker, address_setting, die_with_parent, wait_until
from support.maven import JAVA, class_path, sources
from support.replicated_pair import ReplicatedPair

SIDE_BY_SIDE = 24
TRIALS_OF_A_KILL = 48
SILENCE_SECONDS = 0.3
# Well below the broker's `connection-ttl` and `transaction-timeout`, which would free what a trial has left behind.
STUCK_SECONDS = 40
CONFIGURE = address_setting("trial.#", max_delivery_attempts=-1, dead_letter_address="dead")


class Jvm:
    """The process of Sweep.java."""

    def __init__(self, client: str) -> None:
        self.client = client
        self.listeners: dict[str, tuple[list[str], asyncio.Event]] = {}

    async def __aenter__(self) -> Self:
        flags = ["-Xmx768m", "-Xss512k", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"]
        command = [*JAVA, *flags, "-cp", class_path("sweep", "matrix", sources("sweep")), "hind.interop.Sweep", self.client]
        pipe = asyncio.subprocess.PIPE
        self.process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, preexec_fn=die_with_parent)
        self.reader = asyncio.create_task(self.read())
        return self

    async def __aexit__(self, *_: object) -> None:
        self.reader.cancel()
        self.process.kill()
        await self.process.communicate()

    async def read(self) -> None:
        assert self.process.stdout
        async for line in self.process.stdout:
            name, _, event = line.decode().strip().partition(" ")
            if listener := self.listeners.get(name):
                events, ended = listener
                if event != "done":
                    events.append(event)
                if event.split()[0] in {"done", "crashed"}:
                    ended.set()

    def start(self, events: list[str], command: str, name: str, *words: object) -> asyncio.Event:
        """Starts a command, whose events go to `events`. The result is set when the command has ended."""
        assert self.process.stdin
        ended = asyncio.Event()
        self.listeners[name] = (events, ended)
        self.process.stdin.write(" ".join(map(str, [command, name, *words])).encode() + b"\n")
        return ended

    async def call(self, command: str, name: str, *words: object) -> list[str]:
        """The events of a command that must succeed."""
        events: list[str] = []
        await asyncio.wait_for(self.start(events, command, name, *words).wait(), 120)
        assert not any(event.startswith("crashed") for event in events), f"{command} {name}: {events}"
        return events


class Runner:
    """Runs trials of one client. `report` gets the history of each."""

    def __init__(self, program: Path, jvm: Jvm) -> None:
        self.program, self.jvm = program, jvm
        self.report: Callable[[History], object] = lambda _: None
        self.numbers = itertools.count()
        self.port = 0

    async def use(self, broker: Broker) -> None:
        self.port = broker.port("core")
        await self.jvm.call("observe", "observer", self.port)

    async def run(self, trials: Sequence[Trial]) -> list[History]:
        """Runs trials without a kill on the broker in use."""
        places = asyncio.Semaphore(SIDE_BY_SIDE)

        async def one(trial: Trial) -> History:
            async with places:
                return await self.trial(trial)

        return await asyncio.gather(*map(one, trials))

    async def run_with_kills(self, trials: Sequence[Trial], is_hind: bool) -> None:
        """Each group of trials has a new pair, whose primary is killed when all of them stand at their cut."""
        for first in range(0, len(trials), TRIALS_OF_A_KILL):
            with ExitStack() as stack:
                pair = ReplicatedPair(stack, self.program, CONFIGURE, prints_logs=False, is_hind=is_hind)
                await self.use(pair.primary)
                group = [(trial, asyncio.Event()) for trial in trials[first:first + TRIALS_OF_A_KILL]]
                taken_over = asyncio.Event()
                running = asyncio.gather(*(self.trial(trial, (stands, taken_over)) for trial, stands in group))
                # A trial that raises never stands.
                either: list[asyncio.Future[Any]] = [running, asyncio.gather(*(stands.wait() for _, stands in group))]
                await asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED)
                await asyncio.to_thread(pair.fail_over, kill=True)
                # Artemis's backup logs that it is active before it opens its ports.
                await asyncio.to_thread(wait_until, partial(pair.backup.accepts, "core"), 60, "an open port of the backup")
                await self.use(pair.backup)
                taken_over.set()
                await running
                pair.backup.assert_alive()

    async def trial(self, trial: Trial, kill: tuple[asyncio.Event, asyncio.Event] | None = None) -> History:
        """`kill`: this trial sets the first event when it is ready for the kill, and waits for the second."""
        history, script, name = History(trial), trial.script, f"trial.{next(self.numbers)}"
        await self.jvm.call("fill", name, 0 if script.role == "producer" else INPUTS)
        async with Proxy(FRAMINGS[script.client], lambda: self.port, trial.cuts, history.events.append) as proxy:
            reached = asyncio.Event()
            if kill:
                proxy.on_cut = reached.set
            elif trial.ending == "silence":
                proxy.on_cut = lambda: asyncio.get_running_loop().call_later(SILENCE_SECONDS, proxy.sever)
            ended = self.jvm.start(history.events, "run", name, script.mode, script.role, script.variant, INPUTS, script.url(proxy.port))
            if kill:
                await first_of(reached, ended)
                kill[0].set()
                await kill[1].wait()
                proxy.on_cut = proxy.sever
                proxy.sever()
            await first_of(ended)
            history.passed, history.is_missed = proxy.passed, proxy.cuts_made < len(trial.cuts)
            if not ended.is_set():
                history.events.append("stuck")
                await self.jvm.call("abandon", f"{name}.abandon", name)
                del self.jvm.listeners[name]
        if not history.of("stuck"):
            history.events += await self.jvm.call("audit", name)
        self.report(history)
        return history


async def first_of(*events: asyncio.Event) -> None:
    """Waits until one of the events is set, but at most `STUCK_SECONDS`."""
    waits = [asyncio.create_task(event.wait()) for event in events]
    await asyncio.wait(waits, timeout=STUCK_SECONDS, return_when=asyncio.FIRST_COMPLETED)
    for wait in waits:
        wait.cancel()
