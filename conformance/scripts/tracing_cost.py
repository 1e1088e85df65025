#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what tracing 1 % of the messages costs the broker, with the export, and prints Markdown.

A STOMP client sends batches of 1 KiB messages to another, so that little else dilutes the cost.
"""

import argparse
import contextlib
import random
import statistics

from instructions import Counted, totals
from measure.process import cpu_seconds
from measure.report import header, row

from support.broker import Broker, wait_until
from support.raw_stomp import RawStomp, encode
from tracing.receiver import Receiver, export_to

SECONDS = 300
BATCH = 100
RATIO = {"TRACES_SAMPLER": "parentbased_traceidratio", "TRACES_SAMPLER_ARG": 0.01, "BSP_SCHEDULE_DELAY": 5000}


class Counting(Receiver):
    """Decoding the spans would disturb the clients, which run in this process."""

    count = 0

    def take(self, body: bytes) -> None:
        self.count += body.count(b"messaging.system")


def batch(is_persistent: bool, has_context: bool) -> bytes:
    """With contexts, the producer samples the first message."""
    def frame(number: int) -> bytes:
        context = f"traceparent:00-{random.getrandbits(128):032x}-{random.getrandbits(64):016x}-{int(number == 0):02}"
        headers = ["destination:q", "destination-type:ANYCAST", f"persistent:{str(is_persistent).lower()}", *[context] * has_context]
        return encode("SEND", *headers, body=b"x" * 1024)

    return b"".join(map(frame, range(BATCH)))


def exchange(broker: Broker, frames: bytes, batches: int) -> None:
    with RawStomp(broker.port("stomp"), SECONDS) as producer, RawStomp(broker.port("stomp"), SECONDS) as consumer:
        producer.connect()
        consumer.connect()
        consumer.confirm("SUBSCRIBE", "id:1", "destination:q", "subscription-type:ANYCAST", "ack:auto")
        for _ in range(batches):
            producer.send(frames)
            received = 0
            while received < BATCH:
                received += consumer.socket.recv(1 << 20).count(b"\0")


def cost(broker: Broker, frames: bytes, batches: int) -> float:
    """Instructions or nanoseconds per message."""
    if isinstance(broker, Counted):
        broker.control("--zero")
        exchange(broker, frames, batches)
        return totals(broker.dump())["Ir"] / (batches * BATCH)
    before = cpu_seconds(broker.process.pid)
    exchange(broker, frames, batches)
    return (cpu_seconds(broker.process.pid) - before) * 1e9 / (batches * BATCH)


def compare(program: str, kind: type[Broker], unit: str, batches: int, rounds: int) -> None:
    with contextlib.ExitStack() as stack:
        receiver = stack.enter_context(Counting())
        brokers = [kind(program, ["--no-autotune", "--no-web"], start_seconds=SECONDS) for _ in range(2)]
        for broker in brokers:
            stack.push(broker.__exit__)
            broker.create()
        export_to(receiver, brokers[1], RATIO)
        for broker in brokers:
            broker.start()
        header("Messages", "Sampled by", f"{unit} without tracing", "with it", "ratio")
        for is_persistent in (False, True):
            for has_context in (True, False):
                frames = batch(is_persistent, has_context)
                receiver.count = 0
                runs = [[cost(it, frames, batches) for it in brokers] for _ in range(rounds + 1)][1:]
                wait_until(lambda: receiver.count > 2 * batches * rounds, 60, "the spans")
                without, traced = (statistics.median(column) for column in zip(*runs, strict=True))
                ratio = statistics.median(on / off for off, on in runs)
                row("persistent" if is_persistent else "non-persistent", "the producer" if has_context else "the broker",
                    f"{without:,.0f}", f"{traced:,.0f}", f"{ratio:.3f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--instructions", action="store_true", help="counts instructions in user space with valgrind, instead of CPU time")
    options = parser.parse_args()
    if options.instructions:
        compare(options.hind, Counted, "Instructions", batches=128, rounds=1)
    else:
        compare(options.hind, Broker, "ns of CPU", batches=256, rounds=31)


if __name__ == "__main__":
    main()
