#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures a site's CPU time for each message that crosses its MQTT bridge, for Hind and for Mosquitto, and prints Markdown.

The other broker is a Mosquitto. `mosquitto_pub` sends 100 bytes at QoS 1, and `mosquitto_sub` receives them at the other broker. The
figure covers the site's whole process, so it includes its local client. Both sites have persistence, but only Hind syncs each
message before it acknowledges it. The sites take turns, and each figure is the median of the rounds.
"""

import argparse
import shutil
import statistics
import subprocess
import sys
import time

from measure.process import cpu_seconds
from measure.report import header, row

from support.broker import Broker, core_settings
from support.mosquitto import Mosquitto

MOSQUITTO = shutil.which("mosquitto") or "/usr/sbin/mosquitto"
IN_FLIGHT = 100


class Unlimited(Mosquitto):
    more = ""

    def create(self) -> None:
        super().create()
        with (self.home / "mosquitto.conf").open("a") as configuration:
            configuration.write(f"max_queued_messages 0\nmax_inflight_messages {IN_FLIGHT}\n{self.more}")


def mosquitto_site(port: int) -> Broker:
    site = Unlimited(MOSQUITTO)
    site.more = f"connection cloud\naddress 127.0.0.1:{port}\nbridge_protocol_version mqttv50\ntopic up/# out 1\ntopic down/# in 1\n"
    return site


def hind_site(program: str, port: int) -> Broker:
    bridge = f'<mqtt-bridge name="cloud" uri="tcp://127.0.0.1:{port}"><publish filter="up/#"/><subscribe filter="down/#"/></mqtt-bridge>'
    return Broker(program, ["--no-autotune", "--no-web"], configure=core_settings(mqtt_bridges=bridge))


def cross(source: Broker, target: Broker, topic: str, count: int, *flags: str) -> None:
    session = ["mosquitto_sub", "-p", str(target.port("mqtt")), "-q", "1", "-c", "-i", topic, "-t", topic]
    subprocess.run([*session, "-E"], check=True, timeout=60)
    with subprocess.Popen([*session, "-C", str(count), "-W", "300"], stdout=subprocess.DEVNULL) as receiver:
        sender = ["mosquitto_pub", "-p", str(source.port("mqtt")), "-q", "1", "-t", topic, "-l", "-M", str(IN_FLIGHT), *flags]
        subprocess.run(sender, input=(b"x" * 100 + b"\n") * count, check=True, timeout=300)
    if receiver.returncode:
        sys.exit(f"not all messages to {topic} have arrived")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--messages", type=int, default=50_000, help="at most 65,535, which is mosquitto_pub's limit")
    arguments = parser.parse_args()
    results: dict[tuple[str, str], list[tuple[float, float]]] = {}
    for name in ["Hind", "Mosquitto"] * arguments.rounds:
        with Unlimited(MOSQUITTO) as cloud:
            port = cloud.port("mqtt")
            with hind_site(arguments.hind, port) if name == "Hind" else mosquitto_site(port) as site:
                # A retained message crosses whenever the bridge has subscribed.
                cross(cloud, site, "down/ready", 1, "-r")
                for direction, source, target in [("up", site, cloud), ("down", cloud, site)]:
                    began, used = time.monotonic(), cpu_seconds(site.process.pid)
                    cross(source, target, f"{direction}/n", arguments.messages)
                    cost = (cpu_seconds(site.process.pid) - used) / arguments.messages * 1e6
                    results.setdefault((direction, name), []).append((cost, arguments.messages / (time.monotonic() - began)))
    header("Direction", "Site", "CPU, µs a message", "Messages a second")
    for (direction, name), rounds in sorted(results.items()):
        costs, rates = zip(*rounds, strict=True)
        row(direction, name, f"{statistics.median(costs):.1f}", f"{statistics.median(rates):,.0f}")


if __name__ == "__main__":
    main()
