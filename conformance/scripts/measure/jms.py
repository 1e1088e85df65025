# SPDX-License-Identifier: Apache-2.0
"""The scenarios with the official Java clients, and the JVM that runs them."""

import contextlib
import json
import subprocess
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from measure.load import Result
from measure.peers import PAGED
from measure.process import Running
from support.broker import PASSWORD, USER
from support.paths import TLS_SAMPLES

SOURCE = Path(__file__).resolve().parents[2] / "mqload" / "java" / "JmsClients.java"
TLS = f"?sslEnabled=true&verifyHost=false&trustStorePath={TLS_SAMPLES / 'trust-JKS.jks'}&trustStorePassword=store-secret"
# By protocol: the client's name, its connection factory, and the scheme of its URL.
CLIENTS = {
    "core": ("Core JMS", "org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory", "tcp"),
    "amqp": ("Qpid JMS", "org.apache.qpid.jms.JmsConnectionFactory", "amqp"),
    "openwire": ("OpenWire JMS", "org.apache.activemq.ActiveMQConnectionFactory", "tcp"),
}


@dataclass(frozen=True)
class JmsScenario:
    """Messages have 1 KiB. Outside a transaction, a persistent send blocks, and the listener acknowledges automatically."""

    kind: str
    description: str
    protocol: str
    messages: int
    rate: int = 0
    persistent: bool = True
    transaction_size: int = 0
    pending_max: int = 0  # sends that do not block, of which so many may be incomplete

    @property
    def name(self) -> str:
        return f"jms-{self.protocol}-{self.kind}"

    @property
    def title(self) -> str:
        return f"{CLIENTS[self.protocol][0]}, {self.description}"


def of_each_client(protocol: str) -> list[JmsScenario]:
    return [
        JmsScenario("blocking", "blocking sends, 1,500 a second", protocol, 4000, 1500),
        JmsScenario("nonpersistent", "non-persistent, 5,000 a second", protocol, 12_000, 5000, persistent=False),
        JmsScenario("transacted", "transactions of 10, 5,000 a second", protocol, 12_000, 5000, transaction_size=10),
    ]


SINGLE = [
    *(scenario for protocol in CLIENTS for scenario in of_each_client(protocol)),
    JmsScenario("async", "persistent sends that do not block, 3,000 a second", "core", 8000, 3000, pending_max=100),
    JmsScenario("tls", "TLS, non-persistent, 5,000 a second", "core", 12_000, 5000, persistent=False),
    JmsScenario("paged", "a backlog into and out of pages", "core", 40_000, transaction_size=100),
]
PAIRED = [JmsScenario("pair", "both brokers of a replicated pair, 1,000 a second", "core", 3000, 1000)]


@dataclass(frozen=True)
class JmsLoad:
    process: subprocess.Popen[str]
    scale: float

    def prepare(self, broker: Running, scenario: JmsScenario, count: int) -> None:
        """Connects the clients, which then exchange `count` messages for each "start", until "close"."""
        _, factory, scheme = CLIENTS[scenario.protocol]
        url = f"tcp://127.0.0.1:{broker.tls_port}{TLS}" if scenario.kind == "tls" else f"{scheme}://{broker.address(scenario.protocol)}"
        is_paged = scenario.kind == "paged"
        queue = f"{PAGED if is_paged else 'jms'}.{uuid.uuid4().hex[:10]}"
        self.ask(factory, url, USER, PASSWORD, queue, count, scenario.rate, scenario.persistent, scenario.transaction_size, is_paged,
                 scenario.pending_max)

    def messages(self, broker: Running, scenario: JmsScenario) -> Result:
        # Whole transactions of any size here.
        count = 100 * max(1, round(scenario.messages * self.scale / 100))
        self.prepare(broker, scenario, count)
        wake_ups, before = broker.wake_ups(), broker.cpu_seconds()
        result: Result = json.loads(self.ask("start"))
        result["broker_cpu_us_per_msg"] = 1e6 * (broker.cpu_seconds() - before) / count
        result["wake_ups_per_msg"] = (broker.wake_ups() - wake_ups) / count
        self.ask("close")
        return result

    def ask(self, *words: object) -> str:
        assert self.process.stdout
        print(*words, file=self.process.stdin, flush=True)
        if not (answer := self.process.stdout.readline()):
            raise ConnectionError("the Java clients have failed; see their output above")
        return answer


@contextlib.contextmanager
def started_clients(artemis: str, scale: float, source: Path = SOURCE) -> Iterator[JmsLoad]:
    """`artemis` is the program of an unpacked distribution, whose `lib` has all three clients."""
    libraries = Path(artemis).resolve().parents[1] / "lib" / "*"
    command = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-Dlog4j2.level=OFF", "-cp", str(libraries), str(source)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield JmsLoad(process, scale)
        finally:
            process.kill()
