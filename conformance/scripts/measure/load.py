# SPDX-License-Identifier: Apache-2.0
"""The scenarios of the comparison, and one run of the load generator `mqload`."""

import json
import resource
import shutil
import subprocess
import sys
import uuid
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from measure.process import Running
from support.broker import PASSWORD, USER

Result = dict[str, Any]
# A run stops sending after this time, and counts with the messages that it has sent. A run at a fixed rate needs 2 s.
SENDING_SECONDS, FIXED_RATE_SECONDS, CONNECTING_SECONDS = 1.5, 2.5, 8
# The load generator ends a stalled run by itself; this limit is for a broker that hangs in a handshake.
TOTAL_SECONDS = 60


@dataclass(frozen=True)
class Scenario:
    name: str
    title: str
    protocol: str
    messages: int
    warm: int
    flags: str

    @property
    def fixed_rate(self) -> bool:
        return "--rate" in self.flags


RATE = "--window 1000 --rate 2000"
FAN = "--size 100 --consumers 50"
# `--e2e` bounds the backlog, so that a slow broker drains soon after the last send.
PERSISTENT = "--window 200 --e2e 2000"
NON_PERSISTENT = "--window 0 --e2e 2000 --persistent=false --size 100"
MQTT_QOS1 = "--qos 1 --window 200 --e2e 900"


def full_speed(protocol: str, title: str, persistent: int, non_persistent: int) -> list[Scenario]:
    """The two scenarios that every protocol with queues has, with these numbers of messages."""
    return [
        Scenario(f"{protocol}-persistent", f"{title}, persistent, 1 KiB, 200 in flight", protocol, persistent, 4000, PERSISTENT),
        Scenario(f"{protocol}-nonpersistent", f"{title}, non-persistent, 100 B", protocol, non_persistent, 10_000, NON_PERSISTENT),
    ]


SCENARIOS = [
    Scenario("mqtt-qos0", "MQTT QoS 0, 100 B, one to one", "mqtt", 150_000, 10_000, "--qos 0 --e2e 900 --size 100"),
    Scenario("mqtt-qos1", "MQTT QoS 1, one to one", "mqtt", 250_000, 10_000, f"{MQTT_QOS1} --size 100"),
    Scenario("mqtt-fan-qos0", "MQTT QoS 0 to 50 subscribers", "mqtt", 12_000, 400, f"--qos 0 --e2e 100 {FAN}"),
    Scenario("mqtt-fan-qos1", "MQTT QoS 1 to 50 subscribers", "mqtt", 5000, 200, f"--qos 1 --window 20 --e2e 20 {FAN}"),
    Scenario("mqtt-rate-clean", "MQTT QoS 1 at 2,000 a second, clean session", "mqtt", 4000, 500, RATE),
    # Hind and Artemis sync these messages to disk before they acknowledge them. The brokers that speak only MQTT do not.
    Scenario("mqtt-rate-persistent", "MQTT QoS 1 at 2,000 a second, persistent session", "mqtt", 4000, 500, f"{RATE} --durable-sub"),
    Scenario("mqtt-persistent", "MQTT QoS 1, persistent session, 200 in flight", "mqtt", 60_000, 4000, f"{MQTT_QOS1} --durable-sub"),
    Scenario("stomp-sync", "STOMP, persistent, one at a time", "stomp", 1500, 0, "--window 1"),
    Scenario("stomp-rate", "STOMP, persistent, 2,000 a second", "stomp", 4000, 500, RATE),
    *full_speed("stomp", "STOMP", 60_000, 300_000),
    Scenario("amqp-sync", "AMQP, persistent, one at a time", "amqp", 1500, 0, "--window 1"),
    Scenario("amqp-rate", "AMQP, persistent, 2,000 a second", "amqp", 4000, 500, RATE),
    *full_speed("amqp", "AMQP", 60_000, 300_000),
    *full_speed("core", "Core", 60_000, 200_000),
    *full_speed("openwire", "OpenWire", 60_000, 200_000),
]
# These run only in the comparison.
FURTHER = [
    Scenario(f"{protocol}-{name}", f"{protocol.upper()}, persistent, 200 in flight, {title}", protocol, 60_000, 4000, f"{PERSISTENT} {flags}")
    for protocol in ("stomp", "amqp")
    for name, title, flags in (("parallel", "8 to 8 over 4 queues", "--producers 8 --consumers 8 --queues 4"), ("tls", "TLS", "--tls"))
]


def build_mqload(folder: Path) -> str:
    """Builds the load generator into the folder, and returns its path."""
    go = shutil.which("go") or sys.exit("Go is not installed; install it, or name a built load generator with --mqload")
    program = str(folder / "mqload")
    subprocess.run([go, "build", "-buildvcs=false", "-o", program], cwd=Path(__file__).resolve().parents[2] / "mqload", check=True)
    return program


def raise_file_limit() -> int:
    """Lets the processes that are started from now on open as many files as the system allows, and returns that number."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    return limit


@dataclass(frozen=True)
class Load:
    program: str
    scale: float

    def messages(self, broker: Running, scenario: Scenario, seconds: float | None = None) -> Result:
        """`seconds` replaces the usual limit on the time of sending."""
        seconds = seconds or (FIXED_RATE_SECONDS if scenario.fixed_rate else SENDING_SECONDS)
        counts = f"--n {self.scaled(scenario.messages)} --warm {self.scaled(scenario.warm)} --max-sec {seconds}"
        return self.run("pc", broker, scenario.protocol, f"{counts} --dest q{uuid.uuid4().hex[:10]}- {scenario.flags}")

    def idle(self, broker: Running, connections: int) -> Result:
        return self.run("idle", broker, "mqtt", f"--conns {self.scaled(connections)} --max-sec {CONNECTING_SECONDS}")

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.scale)) if count else 0

    def command(self, mode: str, broker: Running, protocol: str, flags: str) -> list[str]:
        address = f"127.0.0.1:{broker.tls_port}" if "--tls" in flags else broker.address(protocol)
        command = [self.program, mode, "--proto", protocol, "--addr", address, "--broker-pid", str(broker.pid)]
        command += ["--user", USER, "--pass", PASSWORD, *flags.split()]
        if broker.queue_prefix and protocol != "mqtt":
            command += ["--version", "slash"]
        return command

    def run(self, mode: str, broker: Running, protocol: str, flags: str) -> Result:
        """The result has an `error` if the run was incomplete."""
        command = self.command(mode, broker, protocol, flags)
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=TOTAL_SECONDS, check=False)
            result: Result = json.loads(done.stdout)
        except subprocess.TimeoutExpired:
            return {"error": f"not done after {TOTAL_SECONDS} s"}
        except json.JSONDecodeError:
            return {"error": f"no result: {done.stderr.strip()[:200]}"}
        if result["delivered"] < max(1, result["expected"]):
            result.setdefault("error", f"{result['delivered']} of {result['expected']}")
        if "error" in result and done.stderr:
            result["error"] += f" ({done.stderr.strip()[:200]})"
        return result
