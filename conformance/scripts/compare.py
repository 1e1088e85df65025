#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures Hind beside FlashMQ, Mosquitto, NATS, rumqttd, RabbitMQ and Artemis, in turns, and prints medians and ratios as Markdown.

Progress goes to standard error. A run that reaches its time limit counts with the messages that it has sent. Incomplete runs are
counted in the table and left out of its figures. RabbitMQ and Artemis are suspended (SIGSTOP) while another broker is measured.
The Java clients are taken from the distribution of --artemis, and run against Hind and Artemis.
The floor is half the CPU time of a relay that only passes the same traffic on: about the least that a broker without a disk can need.
"""

import argparse
import contextlib
import dataclasses
import json
import re
import shutil
import signal
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from measure import chart, jms
from measure.load import FURTHER, SCENARIOS, Load, Result, Scenario, build_mqload, raise_file_limit
from measure.peers import Contender, pair, started
from measure.process import Running
from measure.report import header, row

PEERS = [("FlashMQ", "flashmq", "flashmq"), ("Mosquitto", "mosquitto", "mosquitto"), ("NATS", "nats", "nats-server"),
         ("rumqttd", "rumqttd", "rumqttd"), ("RabbitMQ", "rabbitmq", "rabbitmq-server"), ("Artemis", "artemis", "artemis")]
CPU, LATENCY, MEMORY = "broker_cpu_us_per_msg", "p50_ms", "rss_kb_per_conn"
FRESH_MEMORY, FIRST_PORT, CONNECTING = "broker_rss_before_mb", "first_port_ms", "broker_cpu_us_per_conn"
IDLE, IDLE_CONNECTIONS = "mqtt-idle", 10_000
JVM_WARM_UP_SECONDS, AFTER_START_SECONDS = 2.5, 1
JMS_WARM_UP_ROUNDS = 2
FLOOR, WAKE_UPS = "Floor", "wake_ups_per_msg"
NAMED: list[Scenario | jms.JmsScenario] = [*SCENARIOS, *FURTHER, *jms.SINGLE, *jms.PAIRED]

# By scenario, then by broker.
Results = dict[str, dict[str, list[Result]]]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", action="append", required=True, metavar="[LABEL=]PATH", help="repeat it to compare builds")
    parser.add_argument("--mqload", metavar="PATH", help="the load generator; default: built from conformance/mqload")
    for _, kind, program in PEERS:
        parser.add_argument(f"--{kind}", default=program, metavar="PATH", help="default: %(default)s; skipped if absent or empty")
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    parser.add_argument("--only", default="", metavar="REGEX", help="of " + ", ".join([*(each.name for each in NAMED), IDLE]))
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the numbers of messages and connections")
    parser.add_argument("--chart", type=Path, metavar="FILE.svg")
    parser.add_argument("--json", type=Path, metavar="FILE", help="receives the result of every run")
    return parser.parse_args()


def find(program: str) -> str | None:
    found = shutil.which(program)
    return str(Path(found).absolute()) if found else None


def contenders(options: argparse.Namespace) -> list[Contender]:
    found = []
    for number, given in enumerate(options.hind, 1):
        label, _, path = given.rpartition("=")
        label = label or ("Hind" if len(options.hind) == 1 else f"Hind {number}")
        found.append(Contender(label, "hind", find(path) or sys.exit(f"no program at {path}")))
    for label, kind, _ in PEERS:
        if program := find(getattr(options, kind)):
            found.append(Contender(label, kind, program))
        elif getattr(options, kind):
            print(f"skipped: no {label} (--{kind})")
    found.append(Contender(FLOOR, "floor", found[0].program))
    if len({each.label for each in found}) < len(found):
        sys.exit("two brokers have the same label")
    return found


def progress(stage: str, name: str, broker: Contender, result: Result, field: str) -> None:
    outcome = f"incomplete: {result['error']}" if "error" in result else f"{result[field]:9.2f} in {result['wall_s']:.1f} s"
    print(f"{stage:8} {name:22} {broker.label:12} {outcome}", file=sys.stderr, flush=True)


@contextlib.contextmanager
def turn(broker: Contender, running: Running) -> Iterator[Running]:
    """A broker that works when idle is suspended outside its turns."""
    if broker.works_when_idle:
        running.resume()
    yield running
    if broker.works_when_idle:
        running.suspend()


def warm_up_jvm(load: Load, broker: Contender, running: Running, scenarios: list[Scenario]) -> None:
    for scenario in scenarios:
        # Without the rate limit, the JVM's compiler sees more messages in the same time.
        unlimited = scenario.flags.replace("--rate 2000", "--e2e 2000")
        warm = dataclasses.replace(scenario, messages=4 * scenario.messages, warm=0, flags=unlimited)
        progress("warm-up", scenario.name, broker, load.messages(running, warm, JVM_WARM_UP_SECONDS), CPU)


def run_rounds(load: Load, brokers: list[Contender], scenarios: list[Scenario], rounds: int, results: Results) -> None:
    with contextlib.ExitStack() as stack:
        running: dict[Contender, Running] = {}
        for broker in (each for each in brokers if any(each.runs(one) for one in scenarios)):
            with turn(broker, stack.enter_context(started(broker))) as running[broker]:
                if broker.kind == "artemis":
                    warm_up_jvm(load, broker, running[broker], scenarios)
        for number in range(rounds):
            for scenario in scenarios:
                order = [each for each in running if each.runs(scenario)]
                first = number % len(order)
                for broker in order[first:] + order[:first]:
                    with turn(broker, running[broker]) as measured:
                        result = {**load.messages(measured, scenario), "version": measured.version}
                    results[scenario.name].setdefault(broker.label, []).append(result)
                    progress(f"round {number + 1}", scenario.name, broker, result, CPU)


def runs_jms(broker: Contender, scenario: jms.JmsScenario) -> bool:
    return scenario.kind not in ("tls", "paged", "pair") if broker.kind == "floor" else broker.kind in ("hind", "artemis")


def run_jms(load: jms.JmsLoad, brokers: list[Contender], scenarios: list[jms.JmsScenario], rounds: int, results: Results) -> None:
    """The first rounds warm up the JVMs, and are not recorded. A pair is not suspended, because it would fail over."""
    for start, group in ((started, jms.SINGLE), (pair, jms.PAIRED)):
        chosen = [each for each in scenarios if each in group]
        with contextlib.ExitStack() as stack:
            running = {each: stack.enter_context(start(each)) for each in brokers if any(runs_jms(each, one) for one in chosen)}
            for number in range(-JMS_WARM_UP_ROUNDS, rounds):
                for scenario, broker in ((one, each) for one in chosen for each in running if runs_jms(each, one)):
                    with turn(broker, running[broker]) if start is started else contextlib.nullcontext():
                        result = {**load.messages(running[broker], scenario), "version": running[broker].version}
                    if number >= 0:
                        results[scenario.name].setdefault(broker.label, []).append(result)
                    progress(f"round {number + 1}" if number >= 0 else "warm-up", scenario.name, broker, result, CPU)


def run_idle(load: Load, brokers: list[Contender], results: Results) -> None:
    """Each broker is started afresh, since memory that earlier work has freed would hide the growth. None has a key store to open."""
    connections = min(IDLE_CONNECTIONS, raise_file_limit() - 500)
    for broker in (each for each in brokers if each.kind != "floor"):
        with started(broker, is_plain=True) as running:
            time.sleep(AFTER_START_SECONDS)
            result = {**load.idle(running, connections), "version": running.version, FIRST_PORT: 1000 * running.first_port_seconds}
        results[IDLE][broker.label] = [result]
        progress("fresh", IDLE, broker, result, MEMORY)


def medians(runs: dict[str, list[Result]], field: str) -> dict[str, float]:
    # The load generator omits some fields when they are zero.
    complete = {label: [run.get(field, 0) for run in some if "error" not in run] for label, some in runs.items()}
    return {label: statistics.median(values) for label, values in complete.items() if values}


def best_peer(figures: dict[str, float], ours: list[str]) -> str | None:
    return min((label for label in figures if label not in ours and figures[label] > 0), key=figures.__getitem__, default=None)


def cell(runs: list[Result], figure: float | None, digits: int) -> str:
    if figure is None:
        return "incomplete" if runs else "–"
    failed = sum("error" in run for run in runs)
    return f"{figure:,.{digits}f}" + (f" ({failed} of {len(runs)} incomplete)" if failed else "")


def table(title: str, field: str, digits: int, rows: dict[str, dict[str, list[Result]]], labels: list[str], ours: list[str]) -> None:
    if not rows:
        return
    header(title, *labels, "Best peer", *(f"{label} ÷ best peer" for label in ours))
    for name, runs in rows.items():
        figures = medians(runs, field)
        best = best_peer(figures, ours)
        ratios = [f"{figures[label] / figures[best]:.2f}" if best and label in figures else "–" for label in ours]
        row(name, *(cell(runs.get(label, []), figures.get(label), digits) for label in labels), best or "–", *ratios)


def floor_table(relays: dict[str, list[Result]], results: Results, ours: list[str]) -> None:
    header("Broker CPU per message against the floor", "Floor, µs", *(f"{label} ÷ floor" for label in ours))
    for scenario in (each for each in NAMED if each.name in relays):
        figures = medians({**results[scenario.name], FLOOR: relays[scenario.name]}, CPU)
        if floor := figures.get(FLOOR, 0) / 2:
            row(scenario.title, f"{floor:.1f}", *(f"{figures[label] / floor:.2f}" if label in figures else "–" for label in ours))


def print_versions(results: Results, labels: list[str]) -> None:
    versions = {label: runs[0]["version"] for by_broker in results.values() for label, runs in by_broker.items() if runs[0]["version"]}
    print("\nMeasured: " + ", ".join(f"{label} {versions[label]}".strip() for label in labels if label in versions) + ".")


def main() -> None:
    # Ended from outside, the program still stops its brokers and removes their folders.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    options = arguments()
    scenarios = [each for each in [*SCENARIOS, *FURTHER] if re.search(options.only, each.name)]
    idle = re.search(options.only, IDLE)
    with_java = [each for each in [*jms.SINGLE, *jms.PAIRED] if re.search(options.only, each.name)]
    if not scenarios and not idle and not with_java:
        sys.exit(f"no scenario matches {options.only}")
    brokers = contenders(options)
    results: Results = defaultdict(dict)
    with tempfile.TemporaryDirectory(prefix="hind-mqload.") as folder:
        program = find(options.mqload) if options.mqload else build_mqload(Path(folder))
        load = Load(program or sys.exit(f"no load generator at {options.mqload} (--mqload)"), options.scale)
        run_rounds(load, brokers, scenarios, options.rounds, results)
        if idle:
            run_idle(load, brokers, results)
    if artemis := find(options.artemis) if with_java else None:
        with jms.started_clients(artemis, options.scale) as clients:
            run_jms(clients, brokers, with_java, options.rounds, results)
    if options.json:
        options.json.write_text(json.dumps(results, indent=1) + "\n")

    relays = {name: runs.pop(FLOOR) for name, runs in results.items() if FLOOR in runs}
    labels, ours = [each.label for each in brokers if each.kind != "floor"], [each.label for each in brokers if each.kind == "hind"]
    print_versions(results, labels)
    table("Broker CPU per message, µs", CPU, 1, {each.title: results[each.name] for each in scenarios}, labels, ours)
    table("Median latency, ms", LATENCY, 3, {each.title: results[each.name] for each in scenarios if each.fixed_rate}, labels, ours)
    of_java = {each.title: results[each.name] for each in with_java if artemis}
    table("Broker CPU per message with the Java clients, µs", CPU, 1, of_java, [*ours, "Artemis"], ours)
    table("Wake-ups per message with the Java clients", WAKE_UPS, 2, of_java, [*ours, "Artemis"], ours)
    table("Median latency with the Java clients, ms", LATENCY, 3, of_java, [*ours, "Artemis"], ours)
    if relays:
        floor_table(relays, results, ours)
    if idle:
        table("Resident memory, KiB", MEMORY, 2, {"An idle MQTT connection": results[IDLE]}, labels, ours)
        table("Broker CPU, µs", CONNECTING, 0, {"Opening an MQTT connection": results[IDLE]}, labels, ours)
        table("Resident memory, MiB", FRESH_MEMORY, 1, {"Idle after the first start": results[IDLE]}, labels, ours)
        table("Start, ms", FIRST_PORT, 0, {"From the command to the first open port": results[IDLE]}, labels, ours)
    if options.chart:
        costs = {each.title: medians(results[each.name], CPU) for each in scenarios}
        groups = [(title, figures[best], figures) for title, figures in costs.items() if (best := best_peer(figures, ours))]
        options.chart.write_text(chart.draw(groups, set(ours)), encoding="utf-8")
    if any("error" in run for runs in results.values() for label in ours for run in runs.get(label, [])):
        sys.exit("a run of Hind was incomplete")


if __name__ == "__main__":
    main()
