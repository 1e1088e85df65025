#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures a mirror with persistent messages of 1 KiB: their CPU time beside Artemis's, how a target catches up, and a comparison.

`hind perf client` sends and receives over Core at the source.
"""

import argparse
import contextlib
import statistics
import subprocess
import time
from collections.abc import Iterator

from forwarding import cpu_seconds
from measure.bystander import observe
from measure.report import header, row
from measure.subject import Subject

from sites.linked import Site, addresses, connected
from support.broker import PASSWORD, USER, Broker, address_setting, changes, wait_until

EVENTS = "$ACTIVEMQ_ARTEMIS_MIRROR_far"
LOGIN = ["--user", USER, "--password", PASSWORD]
QUEUES = changes(addresses("live paged"), address_setting("paged", max_size_bytes="1M", address_full_policy="PAGE"))


@contextlib.contextmanager
def mirrored(program: str) -> Iterator[list[Broker]]:
    """The source and the target."""
    flags = ["--no-web", "--no-autotune"]
    with Broker(program, flags, start_seconds=120, configure=QUEUES) as target:
        configure = connected(target.port("amqp"), '<mirror address-filter="live,paged"/>', QUEUES)
        with Broker(program, flags, start_seconds=120, configure=configure) as source:
            yield [source, target]


def run(client: str, source: Broker, *words: str) -> None:
    command = [client, *words, "--url", f"tcp://127.0.0.1:{source.port('core')}", *LOGIN]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=900)


def await_target(brokers: list[Broker], queue: str, count: int) -> None:
    source, target = map(Site, brokers)
    wait_until(lambda: source.count(EVENTS) == 0 and target.count(queue) == count, 900, "a target that equals its source", pause=0.25)


def microseconds_per_message(client: str, brokers: list[Broker], messages: int) -> float:
    before = cpu_seconds(brokers)
    run(client, brokers[0], "perf", "client", "--message-count", str(messages), "--max-pending", "100", "--persistent", "queue://live")
    await_target(brokers, "live", 0)
    return (cpu_seconds(brokers) - before) / messages * 1e6


def catch_up(program: str, messages: int) -> None:
    """While the target is down, all messages are sent, and then all but one are consumed."""
    with mirrored(program) as brokers:
        source, target = brokers
        target.stop()
        batches = ["--destination", "queue://paged", "--silent", "--commit-interval", "500"]
        run(program, source, "producer", "--message-count", str(messages), "--message-size", "1024", *batches)
        run(program, source, "consumer", "--message-count", str(messages - 1), *batches)
        before, began = cpu_seconds([source]), time.monotonic()
        target.start()
        await_target(brokers, "paged", 1)
        seconds, cpu = time.monotonic() - began, cpu_seconds(brokers) - before
        row(f"{messages:,}", f"{seconds:.1f}", f"{cpu / messages * 1e6:.1f}", *(f"{it.memory_kib('VmHWM') // 1024}" for it in brokers))


def comparison(program: str, queue: str, messages: int) -> None:
    """Both sides have the same messages, of 100 bytes."""
    with mirrored(program) as brokers:
        run(program, brokers[0], "producer", "--message-count", str(messages), "--message-size", "100", "--destination", f"queue://{queue}", "--silent",
            "--commit-interval", "500")
        await_target(brokers, queue, messages)
        source, target = map(Subject, brokers)

        def compare() -> None:
            number = source.admin.manage("broker", "compareMirror", "far")
            wait_until(lambda: source.admin.manage("broker", "getSiteStates")[0]["mirror"]["comparison"] >= number, 900, "the comparison", pause=0.1)

        with source.links, target.links:
            measured = [observe(it, compare) for it in (source, target)]
        row(queue, f"{messages:,}", *(f"{cpu:.2f}" for cpu, _ in measured), f"{max(stall for _, stall in measured) * 1e3:.1f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--artemis", metavar="PATH", help="bin/artemis of a distribution; without it, only catching up is measured")
    parser.add_argument("--messages", type=int, default=30_000, help="in each run of the comparison (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="after one that warms the JVMs up (default: %(default)s)")
    parser.add_argument("--backlogs", type=int, nargs="*", default=[100_000, 1_000_000], help="messages to catch up with (default: %(default)s)")
    parser.add_argument("--compared", type=int, default=1_000_000, help="messages that both sides compare (default: %(default)s)")
    options = parser.parse_args()
    if options.artemis:
        with mirrored(options.hind) as hind, mirrored(options.artemis) as artemis:
            rounds = [[microseconds_per_message(options.hind, it, options.messages) for it in (hind, artemis)] for _ in range(options.rounds + 1)]
        ours, theirs = (statistics.median(column) for column in zip(*rounds[1:], strict=True))
        header("µs of CPU per message, Hind", "Artemis", "ratio")
        row(f"{ours:.1f}", f"{theirs:.1f}", f"{ours / theirs:.2f}")
    header("messages to catch up with", "seconds", "µs of CPU per message", "peak MiB of the source", "of the target")
    for messages in options.backlogs:
        catch_up(options.hind, messages)
    header("queue", "equal messages", "CPU seconds of the source", "of the target", "longest stall, ms")
    for queue in ("live", "paged"):
        comparison(options.hind, queue, options.compared)


if __name__ == "__main__":
    main()
