#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the join of a node to a cluster with many queues: the time until every node knows all of them, and the longest turn.

A node lists its queues in the order of their creation, and its last one is a subscription to a topic. So one node knows all
queues of another once its message to that topic arrives there. The members are suspended while the new node starts and gets
its share of the queues, and the join begins when they continue. Turns come from the brokers' own histogram, in elapsed time:
with fewer cores than nodes, they include waiting for a core.
"""

import argparse
import contextlib
import json
import os
import re
import select
import signal
import statistics
import time
from typing import NamedTuple

from measure.process import cpu_seconds
from measure.report import header, row
from measure.subject import Subject
from measure.web import longest_turn, turn_buckets
from measure.wire import TIMEOUT, Stomp, batches, subscription

from support.broker import DEFAULT_PORTS, Broker, free_offset, wait_until
from support.raw_stomp import encode

SCENARIOS = {"anycast queues": "ANYCAST", "durable subscriptions": "MULTICAST"}
TOPIC, PROBE_PAUSE = "last", 0.02


class Join(NamedTuple):
    """In seconds."""

    elapsed: float
    cpu: float
    turn_of_new_node: float
    turn_of_members: float


class Node:
    """A running broker with its queues, and the nodes whose probes have reached it."""

    def __init__(self, stack: contextlib.ExitStack, program: str, offset: int, seed: int, routing: str, queues: int) -> None:
        flags = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret"]
        flags += ["--static-cluster", f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + seed}"]
        self.subject = Subject(stack.enter_context(Broker(program, flags, offset=offset)))
        stack.enter_context(self.subject.links)
        admin = self.subject.admin
        names = (f"orders.{offset}.{number}" for number in range(queues))
        configs = (json.dumps({"name": f"{name}.queue", "address": name, "routing-type": routing}) for name in names)
        before = self.subject.queue_count()
        for batch in batches((admin.request("broker", "createQueue", config) for config in configs), 200):
            admin.socket.sendall(b"".join(batch))
            admin.read(b"MESSAGE", len(batch))
        if (created := self.subject.queue_count() - before) < queues:
            raise AssertionError(f"{created} of {queues} queues were created")
        self.probes: Stomp = self.subject.stomp()
        self.probes.pipeline([subscription(TOPIC, kind="MULTICAST")])

    def probe(self) -> None:
        headers = f"destination:{TOPIC}", "destination-type:MULTICAST", "persistent:false"
        self.probes.socket.sendall(encode("SEND", *headers, body=b"from %d;" % self.subject.pid))

    def known_by(self) -> int:
        """The number of nodes that know all its queues, itself included."""
        while select.select([self.probes.socket], [], [], 0)[0]:
            self.probes.receive()
        return len(set(re.findall(rb"from \d+;", self.probes.buffer)))


def wait_until_known(nodes: list[Node]) -> None:
    def is_known() -> bool:
        for node in nodes:
            node.probe()
        return all(node.known_by() == len(nodes) for node in nodes)

    wait_until(is_known, TIMEOUT, "every node knows all queues", pause=PROBE_PAUSE)


def join(program: str, count: int, routing: str, queues: int) -> Join:
    *offsets, last = (free_offset() for _ in range(count))
    each = -(-queues // count)
    with contextlib.ExitStack() as stack:
        members = [Node(stack, program, offset, offsets[number - 1], routing, each) for number, offset in enumerate(offsets)]
        wait_until_known(members)
        before = [turn_buckets(node.subject) for node in members]
        for node in members:
            os.kill(node.subject.pid, signal.SIGSTOP)
        nodes = [*members, Node(stack, program, last, offsets[0], routing, each)]
        before.append(turn_buckets(nodes[-1].subject))
        cpu, began = sum(cpu_seconds(node.subject.pid) for node in nodes), time.monotonic()
        for node in members:
            os.kill(node.subject.pid, signal.SIGCONT)
        wait_until_known(nodes)
        elapsed, cpu = time.monotonic() - began, sum(cpu_seconds(node.subject.pid) for node in nodes) - cpu
        turns = [longest_turn(buckets, turn_buckets(node.subject)) for buckets, node in zip(before, nodes, strict=True)]
        return Join(elapsed, cpu, turns[-1], max(turns[:-1]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--nodes", type=int, default=6, help="with the one that joins; at least 3 (default: %(default)s)")
    parser.add_argument("--queues", type=int, default=10_000, help="of all nodes together (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="each with a new cluster (default: %(default)s)")
    options = parser.parse_args()
    if options.nodes < 3:
        parser.error("--nodes must be at least 3")
    header(f"{options.queues:,}", "Known everywhere, median", "Slowest", "CPU of all nodes", "Longest turn, new node", "Longest turn, members")
    for name, routing in SCENARIOS.items():
        elapsed, cpu, *turns = zip(*(join(options.hind, options.nodes, routing, options.queues) for _ in range(options.rounds)), strict=True)
        times = (f"{each * 1000:,.0f} ms" for each in (statistics.median(elapsed), max(elapsed), statistics.median(cpu)))
        row(name, *times, *(f"≤ {max(each) * 1000:g} ms" for each in turns))


if __name__ == "__main__":
    main()
