# SPDX-License-Identifier: Apache-2.0
"""The client programs of a run: started once, never again; whatever ends before it is told to would have needed a restart."""

import subprocess
import sys
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from ha.fill import Fill
from ha.ledger import Ledger
from ha.network import Network
from support.broker import die_with_parent, wait_until
from support.maven import JAVA, class_path, sources
from support.paths import INTEROP

PYTHON_PROTOCOLS = ["stomp", "mqtt", "amqp"]


class Provider(NamedTuple):
    """A JMS client: its Maven profile, the folder of what the load needs to know of it, and how it names its brokers."""

    profile: str
    folder: str
    broker: str
    url: str

    def class_path(self) -> str:
        return class_path("load", self.profile, sources("ha", self.folder))


CORE = Provider("artemis", "ha-artemis", "tcp://{}:61616", "({})?ha=true&reconnectAttempts=-1")
CORE_2_57 = CORE._replace(profile="jakarta")
# Half a minute without a broker is not to cost another half, and one that is cut off is to be missed within seconds.
AMQP = Provider("qpid-javax", "ha-qpid", "amqp://{}:5672?amqp.idleTimeout=8000&transport.connectTimeout=3000",
                "failover:({})?failover.maxReconnectDelay=1000")
OPENWIRE = Provider("openwire-5.19", "ha-openwire", "tcp://{}:61616",
                    "failover:({})?maxReconnectDelay=1000&nested.connectionTimeout=3000&nested.wireFormat.maxInactivityDuration=8000")
# Behind a load balancer they ignore the addresses that the brokers announce.
BALANCED = {"core-balanced": CORE._replace(
                url="{}?initialConnectAttempts=-1&reconnectAttempts=-1&useTopologyForLoadBalancing=false"),
            "amqp-jms-balanced": AMQP._replace(url=f"{AMQP.url}&failover.amqpOpenServerListAction=IGNORE")}
JMS_PROVIDERS = {"core": CORE, "core57": CORE_2_57, "amqp-jms": AMQP, "openwire": OPENWIRE, **BALANCED}
# By how many of the brokers their URL names, too; the one that they find tells them of the other.
JMS_PROTOCOLS = {f"{name}{known}": (provider, brokers) for name, provider in JMS_PROVIDERS.items()
                 for known, brokers in [("", slice(None)), ("-a", slice(0, 1)), ("-b", slice(1, 2))]}
USUAL = [*PYTHON_PROTOCOLS, "core", "core57", "amqp-jms"]
FILL = "fill"
FILL_SECONDS = 600
DRAIN_SECONDS = 300
OUTPUT_LINES = 200


class Programs:
    """One process a protocol on the clients' host; each writes its own records into `folder`."""

    def __init__(self, network: Network, folder: Path, hosts: list[str], protocols: Sequence[str], rate: float) -> None:
        self.network, self.folder, self.hosts, self.rate = network, folder, hosts, rate
        self.protocols = protocols
        build_jms(protocols)
        self.ledger = Ledger([self.records(program) for program in [*protocols, FILL]])
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.ended_early: list[str] = []
        self.drain_seconds = DRAIN_SECONDS
        self.core_options = ""

    def start(self) -> None:
        for protocol in self.protocols:
            self.open(protocol, self.command(protocol))

    def fill(self, fill: Fill) -> None:
        """Stores that many messages; they are part of the ledger."""
        self.drain_seconds += fill.messages // 1000  # one by one, and each is noted
        self.open(FILL, [sys.executable, "-m", "ha.fill", self.records(FILL), *fill, *self.hosts])
        wait_until(lambda: b"stored" in self.output(FILL).read_bytes(), FILL_SECONDS, "all that is to be there before", pause=0.1)

    def open(self, name: str, words: Sequence[object]) -> None:
        with self.output(name).open("wb") as out:
            self.processes[name] = subprocess.Popen(
                self.network.command("clients", words), stdin=subprocess.PIPE, stdout=out, stderr=out,
                cwd=INTEROP, start_new_session=True, preexec_fn=die_with_parent)

    def output(self, name: str) -> Path:
        return self.folder / f"{name}.out"

    def records(self, protocol: str) -> Path:
        return self.folder / f"{protocol}.records"

    def command(self, protocol: str) -> list[object]:
        if protocol in PYTHON_PROTOCOLS:
            return [sys.executable, "-m", "ha.load", protocol, self.records(protocol), self.rate, *self.hosts]
        provider, known = JMS_PROTOCOLS[protocol]
        url = provider.url.format(",".join(map(provider.broker.format, self.hosts[known])))
        if provider.folder == CORE.folder:
            url += self.core_options
        flags = ["-Xmx96m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", provider.class_path()]
        return [*JAVA, *flags, "hind.interop.Load", url, self.records(protocol), self.rate, protocol]

    def wait_for_answers(self, count: int, seconds: float) -> bool:
        """Until each producer that knows both brokers has had `count` answers to what it sent from now on; whether it came to that."""
        since = time.monotonic()
        streams = [f"{protocol}.{kind}" for protocol in self.protocols for kind in ["flow", "hold"]]

        def answered() -> bool:
            ledger = self.ledger.read()
            return all(ledger.answers_since(stream, since) >= count for stream in streams)
        try:
            wait_until(answered, seconds, "answers", pause=0.2)
        except AssertionError:
            return False
        return True

    def finish(self) -> None:
        """The producers stop, everything is consumed, the programs end."""
        for protocol, process in self.processes.items():
            if process.poll() is None:
                assert process.stdin
                process.stdin.write(b"\n")
                process.stdin.close()
            else:
                self.ended_early.append(protocol)
        for protocol, process in self.processes.items():
            status: int | None
            try:
                status = process.wait(self.drain_seconds)
            except subprocess.TimeoutExpired:
                status = None
                process.kill()
            if status != 0 and protocol not in self.ended_early:
                self.ended_early.append(protocol)

    def print_outputs(self, names: set[str]) -> None:
        """Prints the end of what these programs wrote."""
        for name in sorted(names & self.processes.keys()):
            lines = self.output(name).read_text(encoding="utf-8", errors="replace").splitlines()
            print(f"    output of {name}:", *lines[-OUTPUT_LINES:], sep="\n        ", flush=True)

    def end(self) -> None:
        for process in self.processes.values():
            if process.poll() is None:
                process.kill()
                process.wait()


def build_jms(protocols: Iterable[str]) -> None:
    """Compiles the JMS program against the clients of these protocols; Maven fetches them."""
    for protocol in protocols:
        if protocol in JMS_PROTOCOLS:
            JMS_PROTOCOLS[protocol][0].class_path()
