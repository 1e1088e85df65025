# SPDX-License-Identifier: Apache-2.0
"""The commands `backup` and `restore`, and a load whose ledger tells what an archive must hold."""

import itertools
import json
import random
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from support.broker import PASSWORD, USER, Broker, address_setting, changes, core_settings, wait_until
from support.raw_core import XaSession
from upgrade.clients import SECONDS, Stomp, commit_branch, xid

CONFIGURE = changes(core_settings(journal_file_size="256K"),
                    address_setting("paged", max_size_messages=5, page_size_bytes=16384, history_enabled="true"),
                    address_setting("credit", max_size_messages=5, page_size_bytes=4096))
# The queues, with the size of their messages.
SIZES = {"plain": 60_000, "paged": 4000, "large": 140_000, "debit": 100, "credit": 500, "xa.debit": 100, "xa.credit": 100}
# Each group has one producer. It sends to all queues of the group in one transaction.
GROUPS = [["plain"], ["paged"], ["large"], ["debit", "credit"], ["xa.debit", "xa.credit"]]
# The messages that each consumer leaves. Those of `plain` exceed what a blocked command has fetched.
BACKLOG = 50


def words(broker: Broker, *more: str | Path) -> list[str | Path]:
    return [broker.instance / "bin" / "artemis", *more]


def run(broker: Broker, *more: str | Path, fails: bool = False, stdin: bytes = b"") -> str:
    """The output of a command of the instance, or its error if it must fail."""
    result = subprocess.run(words(broker, *more), input=stdin, capture_output=True, timeout=3000, check=False)
    assert result.returncode == fails, (result.stdout[-2000:], result.stderr)
    return (result.stderr if fails else result.stdout).decode()


def restore(broker: Broker, archive: Path, *flags: str) -> Any:
    return json.loads(run(broker, "restore", archive, "--json", *flags))


def wipe(*brokers: Broker) -> None:
    for broker in brokers:
        broker.end()
        shutil.rmtree(broker.instance / "data")


@contextmanager
def blocked_backup(broker: Broker) -> Iterator[Any]:
    """A backup that has its snapshot, and whose standard output is not read yet."""
    process: Any = subprocess.Popen(words(broker, "backup", "-"), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    with process:
        try:
            assert process.stdout.peek(1), process.stderr.read()
            yield process
        finally:
            process.kill()


def body(queue: str, number: int) -> str:
    return f"{number} {random.Random(number).randbytes(SIZES[queue] // 2).hex()}"


def put(broker: Broker, queue: str, numbers: range) -> None:
    with Stomp(broker.port("stomp")) as client:
        for number in numbers:
            client.put(queue, body(queue, number))


def held(broker: Broker, queue: str) -> list[int]:
    """The numbers of a queue's messages, whose bodies it checks. They stay on the queue."""
    with Stomp(broker.port("stomp")) as client:
        count = client.count(queue)
        client.command("SUBSCRIBE", {"id": "1", "destination": queue, "subscription-type": "ANYCAST", "ack": "client", "consumer-window-size": "-1"})
        bodies = [client.message()[1].decode() for _ in range(count)]
    numbers = [int(it.split()[0]) for it in bodies]
    assert all(it == body(queue, number) for it, number in zip(bodies, numbers, strict=True)), queue
    return numbers


# By queue, how many acknowledgements and how many sends the broker has confirmed.
Ledger = dict[str, tuple[int, int]]


class Load:
    """Numbered messages through all queues. Each client has at most one unconfirmed operation."""

    def __init__(self, broker: Broker) -> None:
        self.broker, self.stopped, self.is_paused = broker, threading.Event(), False
        self.sent, self.consumed = dict.fromkeys(SIZES, 0), dict.fromkeys(SIZES, 0)
        with Stomp(broker.port("stomp")) as client:
            for queue in SIZES:
                client.create_queue(queue)
        self.pool = ThreadPoolExecutor(len(GROUPS) + len(SIZES))
        self.clients = [self.pool.submit(self.produce, it) for it in GROUPS] + [self.pool.submit(self.consume, it) for it in SIZES]

    def close(self) -> None:
        self.stopped.set()
        self.pool.shutdown()
        for client in self.clients:
            client.result()

    def numbers(self, is_due: Callable[[int], bool]) -> Iterator[int]:
        for number in itertools.count():
            while not self.stopped.wait(0.1 if self.is_paused else 0.005) and (self.is_paused or not is_due(number)):
                pass
            if self.stopped.is_set():
                return
            yield number

    def produce(self, queues: list[str]) -> None:
        with Stomp(self.broker.port("stomp")) as client, closing(XaSession(self.broker.port("core"), USER, PASSWORD)) as session:
            for number in self.numbers(lambda it: it < self.consumed[queues[-1]] + 2 * BACKLOG):
                if queues[0].startswith("xa."):
                    session.start(xid(str(number)))
                    for queue in queues:
                        session.send(queue, body(queue, number))
                    session.prepare(xid(str(number)))
                    session.commit(xid(str(number)))
                elif len(queues) > 1:
                    client.command("BEGIN", {"transaction": "t"})
                    for queue in queues:
                        client.put(queue, body(queue, number), {"transaction": "t"})
                    client.command("COMMIT", {"transaction": "t"})
                else:
                    client.put(queues[0], body(queues[0], number))
                self.sent.update(dict.fromkeys(queues, number + 1))

    def consume(self, queue: str) -> None:
        with Stomp(self.broker.port("stomp")) as client:
            client.subscribe(queue)
            for number in self.numbers(lambda it: it + BACKLOG < self.sent[queue]):
                client.command("ACK", {"id": client.message()[0]["ack"]})
                self.consumed[queue] = number + 1

    def ledger(self) -> Ledger:
        return {it: (self.consumed[it], self.sent[it]) for it in SIZES}

    def resume(self) -> None:
        goals, self.is_paused = dict(self.sent), False
        wait_until(lambda: all(self.sent[it] > goals[it] for it in SIZES), SECONDS, "the progress of all producers")

    def turn_over(self) -> None:
        """Waits until all present messages are consumed, so that the broker needs their files no longer."""
        goals = dict(self.sent)
        wait_until(lambda: all(self.consumed[it] > goals[it] for it in SIZES), SECONDS, "the progress of all clients", pause=0.02)


def compare(restored: Broker, listed: Any, before: Ledger, after: Ledger) -> None:
    """Checks that a broker has the state of one moment between two ledgers, and that `restore` has listed it."""
    ends = {}
    for queue in SIZES:
        numbers = held(restored, queue)
        first, ends[queue] = numbers[0], numbers[-1] + 1
        assert numbers == list(range(first, ends[queue])) and len(numbers) == listed["queues"][queue], (queue, numbers)
        assert before[queue][0] <= first <= after[queue][0] + 1, (queue, first, before, after)
        assert before[queue][1] <= ends[queue] <= after[queue][1] + 1, (queue, ends, before, after)
    assert all(ends[group[0]] == ends[group[-1]] for group in GROUPS), f"a transaction is not whole: {ends}"
    assert listed["histories"] == {"paged": ends["paged"]}, listed
    with Stomp(restored.port("stomp")) as client:
        client.subscribe("paged;x-stream-offset=first", "auto")
        assert all(client.message()[1].decode() == body("paged", it) for it in range(ends["paged"]))
    if listed["xaBranches"]:
        commit_branch(restored.port("core"), str(ends["xa.debit"]))
        assert all(max(held(restored, it)) == ends[it] for it in GROUPS[-1])
