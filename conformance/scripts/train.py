#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Trains a profile-guided build: runs the scenarios of the comparison, and some variations, against an instrumented program.

The broker writes its profile to LLVM_PROFILE_FILE when it exits. The script fails if a run is incomplete or the broker does not
stop in an orderly way.
"""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from measure.load import MQTT_QOS1, NON_PERSISTENT, PERSISTENT, SCENARIOS, Load, Result, Scenario, build_mqload, raise_file_limit
from measure.peers import PAGED, add_tls_and_paging
from measure.process import Running
from measure.wire import Stomp, message, subscription

from support.broker import PASSWORD, USER, Broker
from support.raw_stomp import encode

SENDING_SECONDS, IDLE_CONNECTIONS = 3, 2000
QUEUE_PROTOCOLS = ["amqp", "core", "openwire", "stomp"]
TOPIC = "--topic --consumers 5"


def variation(protocol: str, name: str, messages: int, flags: str) -> Scenario:
    return Scenario(f"{protocol}-{name}", "", protocol, messages, 0, flags)


VARIATIONS = [
    variation("mqtt", "5-qos0", 100_000, "--version 5 --qos 0 --e2e 900 --size 100"),
    variation("mqtt", "5-qos1", 100_000, f"--version 5 {MQTT_QOS1} --size 100"),
    variation("mqtt", "5-persistent", 30_000, f"--version 5 {MQTT_QOS1} --durable-sub"),
    *(variation(each, "topic", 40_000, f"{NON_PERSISTENT} {TOPIC}") for each in QUEUE_PROTOCOLS),
    *(variation(each, "topic-persistent", 20_000, f"{PERSISTENT} {TOPIC}") for each in ["amqp", "core"]),
    *(variation(each, "sync", 1500, "--window 1") for each in ["core", "openwire"]),
    # At a low rate the cost is in the turn and the wake-up. That code counts as hot only if it runs about as often as the rest.
    variation("mqtt", "single", 40_000, "--qos 1 --window 1 --e2e 1 --size 100"),
    *(variation(each, "single", 15_000, "--window 0 --e2e 1 --persistent=false --size 100") for each in QUEUE_PROTOCOLS),
    *(variation(each, "large", 5000, f"{PERSISTENT} --size 20011") for each in QUEUE_PROTOCOLS),
    *(variation(each, "8x8x4", 48_000, f"{PERSISTENT} --producers 8 --consumers 8 --queues 4") for each in QUEUE_PROTOCOLS),
    *(variation(each, "tls", 20_000, f"{PERSISTENT} --tls") for each in QUEUE_PROTOCOLS),
    variation("mqtt", "tls", 40_000, f"{MQTT_QOS1} --size 100 --tls"),
    *(variation(each, "paged", 20_000, f"--window 200 --backlog --ack-batch 100 --dest {PAGED}.{each}") for each in QUEUE_PROTOCOLS),
    *(variation(each, "backlog", 30_000, "--window 200 --backlog --ack-batch 100") for each in QUEUE_PROTOCOLS),
]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, type=Path, metavar="PATH", help="the instrumented program")
    parser.add_argument("--mqload", type=Path, metavar="PATH", help="the load generator; default: built from conformance/mqload")
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the numbers of messages and connections")
    return parser.parse_args()


def runs(load: Load, broker: Running) -> Iterator[tuple[str, Result]]:
    for scenario in [*SCENARIOS, *VARIATIONS]:
        yield scenario.name, load.messages(broker, scenario, SENDING_SECONDS)
    yield "mqtt-idle", load.idle(broker, IDLE_CONNECTIONS)


def select(broker: Broker, queue: str, count: int) -> None:
    """Replies that are found by an index behind a backlog, and messages for waiting consumers with selectors and groups."""
    with contextlib.closing(Stomp(broker.port("stomp"))) as producer, contextlib.closing(Stomp(broker.port("stomp"))) as consumer:
        producer.pipeline(message(queue, f"correlation-id:old-{number}") for number in range(count))
        for number in range(count // 10):
            consumer.socket.sendall(subscription(queue, f"selector:JMSCorrelationID = 'new-{number}'"))
            producer.pipeline([message(queue, f"correlation-id:new-{number}")])
            consumer.read(b"MESSAGE")
            consumer.pipeline([encode("UNSUBSCRIBE", f"id:{queue}")])
        selectors = [f"region = 'r{number}' AND JMSPriority > 1" if number % 4 else f"region LIKE '_{number}'" for number in range(40)]
        consumer.pipeline(subscription(queue, f"selector:{each}", name=str(number)) for number, each in enumerate(selectors[1:], 1))
        for first in range(0, count, 100):
            regions = (1 + number % 39 for number in range(first, first + 100))
            producer.pipeline(message(queue, f"region:r{each}", f"JMSXGroupID:{each}") for each in regions)
            consumer.read(b"MESSAGE", 100)


def transact(broker: Broker, count: int) -> None:
    """The program's own clients commit sends and acknowledgements. Their counts must not enter the broker's profile."""
    common = ["--user", USER, "--password", PASSWORD, "--message-count", str(count), "--txt-size", "10"]
    for protocol, scheme in (("CORE", "tcp"), ("AMQP", "amqp")):
        target = ["--protocol", protocol, "--url", f"{scheme}://127.0.0.1:{broker.port('core')}", "--destination", f"queue://tx.{protocol}"]
        for command in (["producer", "--message-size", "1024"], ["consumer"]):
            subprocess.run([broker.program, *command, *common, *target], env={**os.environ, "LLVM_PROFILE_FILE": os.devnull},
                           stdout=subprocess.DEVNULL, check=True, timeout=300)


def train(load: Load, hind: Path) -> None:
    broker = Broker(hind)
    tls_port = add_tls_and_paging(broker)
    with broker:
        for queue in ("selected", f"{PAGED}.selected"):
            select(broker, queue, load.scaled(20_000))
        transact(broker, load.scaled(20_000))
        for name, result in runs(load, Running(broker.process.pid, broker.offset, tls_port=tls_port)):
            if "error" in result:
                broker.print_log()
                sys.exit(f"{name} is incomplete: {result['error']}")
            print(f"{name:24} {result['delivered']:9,} in {result['wall_s']:.1f} s", flush=True)
        if status := broker.stop(60):
            broker.print_log()
            sys.exit(f"the broker ended with status {status} after SIGTERM, so its profile may be missing")


def main() -> None:
    # Ended from outside, the program still stops its broker and removes its folder.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    options = arguments()
    # The broker runs in a temporary folder, with which a relative path would be removed.
    if profile := os.environ.get("LLVM_PROFILE_FILE"):
        os.environ["LLVM_PROFILE_FILE"] = os.path.abspath(profile)
    raise_file_limit()
    with tempfile.TemporaryDirectory(prefix="hind-mqload.") as folder:
        program = str(options.mqload.absolute()) if options.mqload else build_mqload(Path(folder))
        train(Load(program, options.scale), options.hind)


if __name__ == "__main__":
    main()
