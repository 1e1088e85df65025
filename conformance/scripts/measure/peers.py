# SPDX-License-Identifier: Apache-2.0
"""Starts each broker of the comparison in a temporary folder, on free loopback ports."""

import contextlib
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from measure import rabbitmq
from measure.load import Scenario
from measure.mqtt_peers import CONFIGURATIONS, tls_listener
from measure.process import START_SECONDS, Running, port, spawned, wait_for_ports
from support.broker import Broker, Standby, address_setting, free_offset, free_offsets, wait_until
from support.paths import TLS_SAMPLES
from support.replicated_pair import half

# The addresses below this name page from 1 MiB on.
PAGED = "paged"
PAGING = address_setting(f"{PAGED}.#", max_size_bytes="1M", address_full_policy="PAGE")


@dataclass(frozen=True)
class Contender:
    label: str
    kind: str  # "hind", "artemis", "rabbitmq", "floor" or a key of CONFIGURATIONS
    program: str

    def runs(self, scenario: Scenario) -> bool:
        protocol = scenario.protocol
        if self.kind == "floor":
            return scenario.fixed_rate
        if self.kind == "rabbitmq":
            return protocol in rabbitmq.PROTOCOLS and "--tls" not in scenario.flags
        return protocol == "mqtt" or self.kind not in CONFIGURATIONS

    @property
    def works_when_idle(self) -> bool:
        """Whether its virtual machine runs timers, a compiler or a garbage collector between the runs."""
        return self.kind in ("artemis", "rabbitmq")


def started(contender: Contender, *, is_plain: bool = False) -> contextlib.AbstractContextManager[Running]:
    if contender.kind == "floor":
        return relay(contender)
    if contender.kind == "rabbitmq":
        return rabbitmq.started(contender.program)
    return (mqtt_broker if contender.kind in CONFIGURATIONS else instance)(contender, is_plain=is_plain)


def add_tls_and_paging(broker: Broker) -> int:
    """Makes `create` add an acceptor with TLS and the settings of `PAGED`. Returns the port of that acceptor."""
    number, keys = broker.further_port(1), f"keyStorePath={TLS_SAMPLES / 'server.p12'};keyStorePassword=store-secret"
    acceptor = f'<acceptors><acceptor name="tls">tcp://127.0.0.1:{number}?sslEnabled=true;{keys}</acceptor>'
    broker.configure = lambda xml: PAGING(xml).replace("<acceptors>", acceptor, 1)
    return number


@contextlib.contextmanager
def pair(contender: Contender) -> Iterator[Running]:
    """Hind or Artemis as a replicated pair whose backup is in sync."""
    first, second = free_offsets(2)
    flags = ["--no-web"] if contender.kind == "artemis" else []
    with (half(Broker, contender.program, first, second, *flags, configure=PAGING) as primary,
          half(Standby, contender.program, second, first, "--backup", *flags, configure=PAGING) as backup):
        yield Running(primary.process.pid, first, backup_pid=backup.process.pid)


@contextlib.contextmanager
def instance(contender: Contender, *, is_plain: bool) -> Iterator[Running]:
    """Hind or Artemis, with the configuration that its `create` writes and, unless it is plain, `add_tls_and_paging`."""
    broker = Broker(contender.program, ["--no-web"] if contender.kind == "artemis" else [])
    tls_port = 0 if is_plain else add_tls_and_paging(broker)
    with contextlib.ExitStack() as stack:
        stack.push(broker)
        broker.create()
        began = time.monotonic()
        broker.launch()
        seconds = wait_for_ports(broker.process, map(broker.port, ["core", "amqp", "mqtt", "stomp"]), broker.log, began)
        if contender.kind == "artemis":
            version = wait_until(lambda: re.search(r"AMQ221001.* version (\S+)", broker.log_text()), START_SECONDS, "Artemis's start")[1]
        else:
            wait_until(lambda: broker.ready in broker.log_text(), START_SECONDS, f"{contender.label}'s start")
            version = reported_version(contender)
        yield Running(broker.process.pid, broker.offset, version, seconds, tls_port=tls_port)


@contextlib.contextmanager
def relay(contender: Contender) -> Iterator[Running]:
    """A relay in front of a Hind of its own. It makes each of that broker's socket calls twice, and nothing else."""
    with tempfile.TemporaryDirectory(prefix="hind-compare.") as folder, instance(contender, is_plain=True) as broker:
        program, log, offset = f"{folder}/relay", Path(folder) / "log", free_offset()
        subprocess.run(["cc", "-std=c23", "-O2", "-Wall", "-Wextra", "-Werror", "-o", program, Path(__file__).with_name("relay.c")], check=True)
        ports = [port(protocol, side) for protocol in ("core", "amqp", "mqtt", "stomp") for side in (offset, broker.offset)]
        with spawned([program, *map(str, ports)], log, os.environ) as process:
            wait_for_ports(process, ports[::2], log, time.monotonic())
            yield Running(process.pid, offset)


@contextlib.contextmanager
def mqtt_broker(contender: Contender, *, is_plain: bool) -> Iterator[Running]:
    with tempfile.TemporaryDirectory(prefix="hind-compare.") as folder:
        home, offset, version = Path(folder), free_offset(), reported_version(contender)
        config, log = home / ("config.toml" if contender.kind == "rumqttd" else "broker.conf"), home / "log"
        tls_port = port("amqp", offset)
        config.write_text(CONFIGURATIONS[contender.kind](home, offset) + ("" if is_plain else tls_listener(contender.kind, home, tls_port)))
        began = time.monotonic()
        with spawned([contender.program, "-c", str(config)], log, os.environ) as process:
            yield Running(process.pid, offset, version, wait_for_ports(process, [port("mqtt", offset)], log, began),
                          tls_port=tls_port)


def reported_version(contender: Contender) -> str:
    """Empty if the program prints none."""
    command = [contender.program, "-h" if contender.kind == "mosquitto" else "--version"]
    printed = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30, check=False).stdout
    found = re.search(r"\d+\.\d+\.\d+", printed)
    return found[0] if found else ""
