#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Counts the broker's instructions and cache lines for each message, under valgrind's callgrind, and prints Markdown.

Single messages make almost empty turns, so a subsystem that costs a turn something while it is idle shows here. The counts cover user
space, and hardly depend on the machine's load.
"""

import argparse
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from measure import load
from measure.process import Running
from measure.report import header, row

from support.broker import PASSWORD, USER, Broker
from support.raw_mqtt import PINGREQ, PINGRESP, PUBACK, PUBLISH, RawMqtt, packet

SECONDS = 300
WARM_UP = 50
# Caches of 4 KiB forget a line before the next turn, as real ones do at a low rate. So their misses approximate the lines that are used.
CALLGRIND = ["valgrind", "--tool=callgrind", "--trace-children=yes", "--cache-sim=yes", "--I1=4096,2,64", "--D1=4096,2,64", "--quiet"]
# The scrub of the journal would fall into one row or another. Only it calls these two.
CALLGRIND += ["--toggle-collect=calloc", "--toggle-collect=*::head::Head*::verify", "--collect-atstart=yes"]


class Scenario(NamedTuple):
    name: str
    qos: int
    subscribers: int
    messages: int


MQTT = [Scenario("MQTT QoS 0, one at a time", 0, 1, 1000), Scenario("MQTT QoS 1, one at a time", 1, 1, 1000),
        Scenario("MQTT QoS 0 to 50 subscribers", 0, 50, 200)]
LOADS = [("non-persistent, 100 B, one at a time", 1500, "--window 0 --e2e 1 --persistent=false --size 100"),
         ("persistent, 1 KiB, one at a time", 1000, "--window 1 --e2e 1"),
         ("persistent, 1 KiB, 200 in flight", 10_000, load.PERSISTENT)]
OTHERS = [load.Scenario("", f"{name}, {title}", name.lower(), messages, 0, flags)
          for name in ("AMQP", "Core", "OpenWire") for title, messages, flags in LOADS]


class Counted(Broker):
    valgrind: Sequence[str] = CALLGRIND

    def create(self) -> None:
        """Checking a hashed password would take as many instructions as hundreds of messages."""
        super().create()
        (self.instance / "etc" / "artemis-users.properties").write_text(f"{USER} = {PASSWORD}\n", encoding="utf-8")

    def on_host(self, words: list[str]) -> list[str]:
        return [*self.valgrind, f"--callgrind-out-file={self.home}/callgrind.%p", *words] if words[-1] == "run" else words

    def control(self, option: str) -> None:
        subprocess.run(["callgrind_control", option, str(self.process.pid)], check=True, capture_output=True)

    def dump(self) -> Path:
        """The profile since the last `--zero`."""
        self.control("--dump")
        return self.last_dump()

    def last_dump(self) -> Path:
        return max(self.home.glob(f"callgrind.{self.process.pid}.*"), key=lambda path: int(path.suffix[1:]))


def exchange(publisher: RawMqtt, subscribers: list[RawMqtt], qos: int) -> None:
    """Returns when the broker has done all work for one message, so that no turn holds two."""
    publisher.publish("counted/topic", b"x" * 100, qos)
    if qos:
        publisher.expect(PUBACK)
    for subscriber in subscribers:
        delivery = subscriber.expect(PUBLISH)
        if qos:
            subscriber.send(packet(PUBACK, delivery.id.to_bytes(2, "big")) + packet(PINGREQ))
            subscriber.expect(PINGRESP)


def profile(broker: Counted, scenario: Scenario) -> Path:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RawMqtt(broker.port("mqtt"), 4, SECONDS)) for _ in range(scenario.subscribers + 1)]
        for number, client in enumerate(clients):
            client.connect(f"{scenario.name} {number}", keepalive=0)
            if number:
                client.subscribe("counted/topic", scenario.qos)
        for number in range(WARM_UP + scenario.messages):
            if number == WARM_UP:
                broker.control("--zero")
            exchange(clients[0], clients[1:], scenario.qos)
        return broker.dump()


def profile_load(broker: Counted, generator: load.Load, scenario: load.Scenario) -> tuple[int, Path]:
    """The number of messages, and a profile that includes the opening of their two connections."""
    broker.control("--zero")
    result = generator.messages(Running(broker.process.pid, broker.offset), scenario, load.TOTAL_SECONDS - 15)
    if "error" in result:
        sys.exit(f"{scenario.title} is incomplete: {result['error']}")
    return result["delivered"], broker.dump()


def totals(path: Path) -> dict[str, int]:
    fields = dict(re.findall(r"^(events|summary): (.*)$", path.read_text(errors="replace"), re.MULTILINE))
    return dict(zip(fields["events"].split(), map(int, fields["summary"].split()), strict=False))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--profiles", type=Path, metavar="FOLDER", help="receives the profiles, for callgrind_annotate")
    parser.add_argument("--only", default="", metavar="REGEX", help="of the rows' titles")
    options = parser.parse_args()
    if not shutil.which("callgrind_control"):
        sys.exit("valgrind is not installed")

    def report(title: str, messages: int, path: Path) -> None:
        counts = totals(path)
        row(title, *(f"{figure // messages:,}" for figure in (counts["Ir"], counts["I1mr"], counts["D1mr"] + counts["D1mw"])))
        if options.profiles:
            os.makedirs(options.profiles, exist_ok=True)
            shutil.copy(path, options.profiles / re.sub(r"\W+", "-", title.lower()))

    header("For each message", "Instructions", "Cache lines of code", "Cache lines of data")
    with tempfile.TemporaryDirectory() as folder, Counted(options.hind, ["--no-autotune", "--no-web"], start_seconds=SECONDS) as broker:
        for scenario in (each for each in MQTT if re.search(options.only, each.name)):
            report(scenario.name, scenario.messages, profile(broker, scenario))
        generator = load.Load(load.build_mqload(Path(folder)), 1)
        for other in (each for each in OTHERS if re.search(options.only, each.title)):
            report(other.title, *profile_load(broker, generator, other))


if __name__ == "__main__":
    main()
