# SPDX-License-Identifier: Apache-2.0
"""Measures how long an operation holds up another client, in broker CPU time, which other load on the machine hardly changes."""

import multiprocessing
from collections.abc import Callable
from multiprocessing.connection import Connection

from measure.process import cpu_seconds
from measure.subject import Subject
from measure.wire import Stomp, subscription
from support.raw_stomp import encode

PAUSE = 0.004


def round_trips(port: int, pid: int, parent: Connection) -> None:
    """Reports when it is ready, and its costliest round trip when it is told to stop."""
    client = Stomp(port)
    client.pipeline([subscription("echo", kind="MULTICAST")])
    echo = encode("SEND", "destination:echo", "destination-type:MULTICAST", "persistent:false", body=b"echo")

    def trip() -> float:
        before = cpu_seconds(pid)
        client.socket.sendall(echo)
        client.read(b"MESSAGE")
        return cpu_seconds(pid) - before

    trip()
    parent.send(None)
    longest = 0.0
    while not parent.poll(PAUSE):
        longest = max(longest, trip())
    parent.send(max(longest, trip()))


def observe(subject: Subject, operation: Callable[[], object]) -> tuple[float, float]:
    """The broker's CPU seconds during the operation, including the bystander's small share, and the longest stall."""
    pid = subject.pid
    # A forked child would keep the operation's sockets open.
    context = multiprocessing.get_context("spawn")
    near, far = context.Pipe()
    process = context.Process(target=round_trips, args=(subject.broker.port("stomp"), pid, far), daemon=True)
    process.start()
    far.close()
    try:
        near.recv()
        before = cpu_seconds(pid)
        operation()
        near.send(None)
        stall = near.recv()
        return cpu_seconds(pid) - before, stall
    finally:
        process.kill()
        process.join()
        near.close()
