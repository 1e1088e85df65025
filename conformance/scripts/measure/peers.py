# SPDX-License-Identifier: Apache-2.0
"""Starts each broker of the comparison in a temporary folder, on free loopback ports."""

import contextlib
import getpass
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from support.broker import DEFAULT_PORTS, Broker, BrokerFailure, die_with_parent, free_offset, wait_until


@dataclass(frozen=True)
class Contender:
    label: str
    kind: str  # "hind", "artemis" or a key of MQTT_ONLY
    program: str

    def speaks(self, protocol: str) -> bool:
        return protocol == "mqtt" or self.kind not in MQTT_ONLY


@dataclass(frozen=True)
class Running:
    pid: int
    offset: int

    def address(self, protocol: str) -> str:
        return f"127.0.0.1:{DEFAULT_PORTS[protocol] + self.offset}"


def mosquitto(home: Path, offset: int) -> str:
    return f"""listener {DEFAULT_PORTS["mqtt"] + offset} 127.0.0.1
allow_anonymous true
user {getpass.getuser()}
persistence true
persistence_location {home}/
max_inflight_messages 0
max_queued_messages 1000000
"""


def nats(home: Path, offset: int) -> str:
    return f"""server_name: compare
listen: "127.0.0.1:{DEFAULT_PORTS["core"] + offset}"
jetstream {{ store_dir: "{home}" }}
mqtt {{ listen: "127.0.0.1:{DEFAULT_PORTS["mqtt"] + offset}" }}
"""


def rumqttd(_home: Path, offset: int) -> str:
    """The values of `rumqttd generate-config`, without its console, its metrics and its delay between connections."""
    return f"""id = 0
[router]
id = 0
max_connections = 20000
max_outgoing_packet_count = 200
max_segment_size = 104857600
max_segment_count = 10
[v4.1]
name = "v4-1"
listen = "127.0.0.1:{DEFAULT_PORTS["mqtt"] + offset}"
next_connection_delay_ms = 0
[v4.1.connections]
connection_timeout_ms = 60000
max_payload_size = 20480
max_inflight_count = 100
dynamic_filters = true
"""


MQTT_ONLY: dict[str, Callable[[Path, int], str]] = {"mosquitto": mosquitto, "nats": nats, "rumqttd": rumqttd}


@contextlib.contextmanager
def started(contender: Contender) -> Iterator[Running]:
    if contender.kind in MQTT_ONLY:
        with mqtt_broker(contender) as running:
            yield running
    else:
        with Broker(contender.program, ["--no-web"] if contender.kind == "artemis" else []) as broker:
            yield Running(broker.process.pid, broker.offset)


@contextlib.contextmanager
def mqtt_broker(contender: Contender) -> Iterator[Running]:
    with tempfile.TemporaryDirectory(prefix="hind-compare.") as folder:
        home, offset = Path(folder), free_offset()
        config, log = home / ("config.toml" if contender.kind == "rumqttd" else "broker.conf"), home / "log"
        config.write_text(MQTT_ONLY[contender.kind](home, offset))
        with log.open("wb") as out:
            command = [contender.program, "-c", str(config)]
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, cwd=home, preexec_fn=die_with_parent)
        try:
            wait_until(lambda: process.poll() is not None or listens(DEFAULT_PORTS["mqtt"] + offset), 30, f"{contender.label} listens")
            if process.poll() is not None:
                raise BrokerFailure(f"{contender.label} ended while it started:\n{log.read_text()}")
            yield Running(process.pid, offset)
        finally:
            process.kill()
            process.wait()


def listens(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), 1).close()
    except OSError:
        return False
    return True
