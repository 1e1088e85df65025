# SPDX-License-Identifier: Apache-2.0
"""The scenarios of the comparison, and one run of the load generator `mqload`."""

import json
import shutil
import subprocess
import sys
import uuid
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from measure.peers import Running
from support.broker import PASSWORD, USER

Result = dict[str, Any]
MEASURED_SECONDS, TOTAL_SECONDS = 8, 15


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
SCENARIOS = [
    Scenario("mqtt-qos0", "MQTT QoS 0, 100 B, one to one", "mqtt", 150_000, 10_000, "--qos 0 --e2e 900 --size 100"),
    Scenario("mqtt-fan-qos0", "MQTT QoS 0 to 50 subscribers", "mqtt", 4000, 400, f"--qos 0 --e2e 100 {FAN}"),
    Scenario("mqtt-fan-qos1", "MQTT QoS 1 to 50 subscribers", "mqtt", 1500, 200, f"--qos 1 --window 20 --e2e 20 {FAN}"),
    Scenario("mqtt-rate-clean", "MQTT QoS 1 at 2,000 a second, clean session", "mqtt", 4000, 500, RATE),
    # Hind and Artemis sync these messages to disk before they acknowledge them. The other brokers do not.
    Scenario("mqtt-rate-persistent", "MQTT QoS 1 at 2,000 a second, persistent session", "mqtt", 4000, 500, f"{RATE} --durable-sub"),
    Scenario("stomp-sync", "STOMP, persistent, one at a time", "stomp", 1500, 0, "--window 1"),
    Scenario("stomp-rate", "STOMP, persistent, 2,000 a second", "stomp", 4000, 500, RATE),
    Scenario("amqp-sync", "AMQP, persistent, one at a time", "amqp", 1500, 0, "--window 1"),
    Scenario("amqp-rate", "AMQP, persistent, 2,000 a second", "amqp", 4000, 500, RATE),
]


def build_mqload(folder: Path) -> str:
    """Builds the load generator into the folder, and returns its path."""
    go = shutil.which("go") or sys.exit("Go is not installed; install it, or name a built load generator with --mqload")
    program = str(folder / "mqload")
    subprocess.run([go, "build", "-buildvcs=false", "-o", program], cwd=Path(__file__).resolve().parents[2] / "mqload", check=True)
    return program


@dataclass(frozen=True)
class Load:
    program: str
    scale: float

    def messages(self, broker: Running, scenario: Scenario) -> Result:
        counts = f"--n {self.scaled(scenario.messages)} --warm {self.scaled(scenario.warm)} --max-sec {MEASURED_SECONDS}"
        return self.run("pc", broker, scenario.protocol, f"{counts} --dest q{uuid.uuid4().hex[:10]}- {scenario.flags}", TOTAL_SECONDS)

    def idle(self, broker: Running, connections: int) -> Result:
        return self.run("idle", broker, "mqtt", f"--conns {self.scaled(connections)}", 3 * TOTAL_SECONDS)

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.scale)) if count else 0

    def run(self, mode: str, broker: Running, protocol: str, flags: str, seconds: int) -> Result:
        """The result has an `error` if the run was incomplete."""
        command = [self.program, mode, "--proto", protocol, "--addr", broker.address(protocol), "--broker-pid", str(broker.pid)]
        command += ["--user", USER, "--pass", PASSWORD, *flags.split()]
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False)
            result: Result = json.loads(done.stdout)
        except subprocess.TimeoutExpired:
            return {"error": f"not done after {seconds} s"}
        except json.JSONDecodeError:
            return {"error": f"no result: {done.stderr.strip()[:200]}"}
        if result["delivered"] < result["expected"]:
            result.setdefault("error", f"{result['delivered']} of {result['expected']}")
        return result
