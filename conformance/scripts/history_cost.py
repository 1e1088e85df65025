#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what a history costs, and prints Markdown: writing it, reading it beside RabbitMQ's streams, and keeping a long one."""

import argparse
import contextlib
import random
import statistics
import tempfile
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

from measure import rabbitmq
from measure.load import PERSISTENT, Load, Result, build_mqload
from measure.process import Running, port
from measure.report import header, row
from measure.wire import Stomp

from support.broker import PASSWORD, USER, Broker, BrokerFailure, address_setting
from support.raw_stomp import RawStomp, encode

ROUNDS = 7
SEEKS = 50


@contextlib.contextmanager
def started(program: str) -> Iterator[Broker]:
    """The addresses that begin with `kept.` have a history."""
    with Broker(program, ["--no-autotune", "--no-web"], configure=address_setting("kept.#", history_enabled="true")) as broker:
        yield broker


def running(broker: Broker) -> Running:
    return Running(broker.process.pid, broker.offset)


def cpu_per_message(load: Load, broker: Running, protocol: str, flags: str) -> float:
    result: Result = load.run("pc", broker, protocol, flags)
    if "error" in result:
        raise BrokerFailure(result["error"])
    return float(result["broker_cpu_us_per_msg"])


def show(title: str, pairs: list[tuple[float, float]]) -> None:
    """The first pair warms the brokers up."""
    base, measured = (statistics.median(column) for column in zip(*pairs[1:], strict=True))
    row(title, f"{base:.2f}", f"{measured:.2f}", f"{statistics.median(b / a for a, b in pairs[1:]):.2f}")


def writing(program: str, load: Load) -> None:
    header("Persistent AMQP messages through a queue", "µs of CPU without history", "with it", "ratio")
    for title, flags in [("100 B, 200 in flight", f"--n 200000 --size 100 {PERSISTENT}"), ("1 KiB, 200 in flight", f"--n 100000 {PERSISTENT}"),
                         ("1 KiB, 2,000 a second", "--n 4000 --window 1000 --rate 2000"), ("1 KiB, one at a time", "--n 3000 --window 1")]:
        with started(program) as broker:
            def cost(name: str, flags: str = flags, broker: Broker = broker) -> float:
                return cpu_per_message(load, running(broker), "amqp", f"--dest {name}.q {flags}")

            show(title, [(cost("plain"), cost("kept")) for _ in range(ROUNDS + 1)])


def declare_stream(rabbit: Running, name: str) -> None:
    with RawStomp(port("stomp", rabbit.offset), 30) as client:
        client.send(encode("CONNECT", "accept-version:1.2", "host:/", f"login:{USER}", f"passcode:{PASSWORD}"))
        client.expect("CONNECTED")
        client.confirm("SUBSCRIBE", "id:1", f"destination:/queue/{name}", "x-queue-type:stream", "ack:client", "prefetch-count:1")


def reading(program: str, server: str, load: Load) -> None:
    with started(program) as broker, rabbitmq.started(server) as rabbit:
        header("Reading 100,000 messages over AMQP 1.0", f"µs of CPU in RabbitMQ {rabbit.version}", "in Hind", "ratio")
        for size in (100, 1024):
            pairs = []
            for _ in range(ROUNDS // 2 + 2):
                name = f"kept.{uuid.uuid4().hex}-"
                declare_stream(rabbit, f"{name}0")
                flags = f"--stream --dest {name} --n 100000 --size {size} --window 200"
                theirs = cpu_per_message(load, Running(rabbit.pid, rabbit.offset), "amqp", flags)
                pairs.append((theirs, cpu_per_message(load, running(broker), "amqp", flags)))
            show(f"{size:,} B", pairs)


def seek(broker: Broker, start: str) -> float:
    """Milliseconds from subscribing to the first message."""
    with Stomp(broker.port("stomp")) as client:
        began = time.perf_counter()
        client.send(encode("SUBSCRIBE", "id:1", f"destination:kept.long;x-stream-offset={start}", "ack:client", "consumer-window-size:0"))
        client.read(b"MESSAGE")
        return (time.perf_counter() - began) * 1e3


def spread(milliseconds: list[float]) -> str:
    return f"{statistics.median(milliseconds):.1f} ms ({max(milliseconds):.1f})"


def keeping(program: str, counts: list[int]) -> None:
    header("Messages of 100 B", "start after `kill -9`", "memory", "seek by offset (slowest)", "by time")
    frame = encode("SEND", "destination:kept.long", "destination-type:MULTICAST", "persistent:true", body=b"x" * 100)
    with started(program) as broker:
        row("0", "", f"{broker.memory_kib() / 1024:.0f} MiB", "", "")
        sent, began = 0, time.time()
        for count in counts:
            with Stomp(broker.port("stomp")) as client:
                client.pipeline(frame for _ in range(count - sent))
            sent, ended = count, time.time()
            broker.kill9()
            seconds = broker.start()
            by_offset = spread([seek(broker, str(random.randrange(count))) for _ in range(SEEKS)])
            by_time = spread([seek(broker, f"timestamp={random.uniform(began, ended - 0.1):.3f}") for _ in range(SEEKS)])
            row(f"{count:,}", f"{seconds:.2f} s", f"{broker.memory_kib() / 1024:.0f} MiB", by_offset, by_time)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--rabbitmq", metavar="PATH", help="rabbitmq-server; without it, reading is not measured")
    parser.add_argument("--only", choices=["writing", "reading", "keeping"])
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        load = Load(build_mqload(Path(folder)), 1)
        if options.only in (None, "writing"):
            writing(options.hind, load)
        if options.only in (None, "reading") and options.rabbitmq:
            reading(options.hind, options.rabbitmq, load)
    if options.only in (None, "keeping"):
        keeping(options.hind, [1_000_000, 10_000_000])


if __name__ == "__main__":
    main()
