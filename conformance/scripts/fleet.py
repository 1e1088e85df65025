#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how a fleet of MQTT devices comes back, on Hind, FlashMQ, Mosquitto and Artemis, and prints Markdown.

Each device has a persistent session with one subscription, and one waiting message. All devices connect at once, as after a failover.
A device is served when it has its message. It tries again after a failure. Meanwhile a bystander sends itself a message every 5 ms.
Each round starts a fresh broker, and each figure is the median of the rounds. The limit of open files must exceed the number of devices.
"""

import argparse
import json
import math
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from measure.load import Load, Result, build_mqload, raise_file_limit
from measure.peers import Contender, started
from measure.process import Running
from measure.report import header, row

PEERS = [("FlashMQ", "flashmq"), ("Mosquitto", "mosquitto"), ("Artemis", "artemis")]
SECONDS = 300
# The descriptors that a broker needs for itself.
OWN_FILES = 500
COLUMNS = [("All served, s", "wall_s", ".1f"), ("CPU for a device, µs", "broker_cpu_us_per_conn", ",.0f"),
           ("Peak memory, MiB", "broker_peak_rss_mb", ",.0f"), ("Longest round trip, ms", "bystander_ms", ",.0f"),
           ("Repeated attempts", "retries", ",.0f")]


def measure(load: Load, broker: Running, flags: str, transport: str) -> Result:
    def launch(mode: str) -> subprocess.Popen[str]:
        return subprocess.Popen(load.command(mode, broker, "mqtt", f"{flags} {transport}"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    # Without TLS, which would only take longer.
    subprocess.run(load.command("enrol", broker, "mqtt", flags), check=True, timeout=SECONDS)
    broker.settle()
    with launch("bystander") as bystander:
        assert bystander.stdout
        bystander.stdout.readline()
        with launch("fleet") as fleet:
            assert fleet.stdout
            result: Result = {"retries": 0, **json.loads(fleet.stdout.readline())}
            report = bystander.communicate(timeout=SECONDS)[0]
            # A bystander that has lost its connection reports nothing.
            result["bystander_ms"] = json.loads(report)["max_ms"] if report else math.inf
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", action="append", required=True, metavar="[LABEL=]PATH", help="repeat it to compare builds")
    for _, kind in PEERS:
        parser.add_argument(f"--{kind}", default=kind, metavar="PATH", help="default: %(default)s; skipped if absent or empty")
    parser.add_argument("--devices", type=int, default=50_000, help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    options = parser.parse_args()
    if (limit := raise_file_limit()) < options.devices + OWN_FILES:
        sys.exit(f"a process may open only {limit} files; raise that limit, or lower --devices to {limit - OWN_FILES}")
    brokers = [Contender(label or "Hind", "hind", str(Path(path).absolute())) for label, _, path in (it.rpartition("=") for it in options.hind)]
    brokers += [Contender(label, kind, program) for label, kind in PEERS if (program := shutil.which(getattr(options, kind)))]
    header("Broker", "Transport", *(title for title, _, _ in COLUMNS))
    with tempfile.TemporaryDirectory(prefix="hind-mqload.") as folder:
        load = Load(build_mqload(Path(folder)), 1.0)
        for transport, flag in (("TCP", ""), ("TLS", "--tls")):
            runs: dict[Contender, list[Result]] = {each: [] for each in brokers}
            for each in brokers * options.rounds:
                with started(each) as running:
                    runs[each].append(measure(load, running, f"--conns {options.devices} --size 100 --max-sec {SECONDS}", flag))
            for each, results in runs.items():
                figures = [format(statistics.median(it[field] for it in results), form) for _, field, form in COLUMNS]
                if (served := min(it["delivered"] for it in results)) < options.devices:
                    figures[0] = f"only {served:,}"
                if any(math.isinf(it["bystander_ms"]) for it in results):
                    figures[3] = "disconnected"
                row(each.label, transport, *figures)


if __name__ == "__main__":
    main()
