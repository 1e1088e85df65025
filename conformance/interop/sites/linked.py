# SPDX-License-Identifier: Apache-2.0
"""Two sites on loopback: `near` makes a broker connection to `far`."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

from support import qpid_proton
from support.broker import PASSWORD, USER, Broker, Change, changes, core_settings, wait_until
from support.stomp_py import Client

SECONDS = 30
HEADERS = "org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer"
QUICK = '<property key="linkRecoveryInitialDelay" value="50"/><property key="linkRecoveryDelay" value="200"/>'
# For `create`. Artemis starts sooner with these.
PLAIN_INSTANCE = ["--no-web", "--no-autotune", "--nio"]


def addresses(anycast: str = "", multicast: str = "") -> Change:
    """A change of broker.xml: queues and topics, each a list of names separated by spaces."""
    queues = "".join(f'<address name="{it}"><anycast><queue name="{it}"/></anycast></address>' for it in anycast.split())
    topics = "".join(f'<address name="{it}"><multicast/></address>' for it in multicast.split())
    return lambda xml: xml.replace("<addresses>", f"<addresses>{queues}{topics}", 1)


def connection(port: int, inside: str, name: str = "far") -> str:
    """An `<amqp-connection>`."""
    return (f'<amqp-connection name="{name}" uri="tcp://127.0.0.1:{port}" user="{USER}" password="{PASSWORD}" retry-interval="100">'
            f"{inside}</amqp-connection>")


def connected(port: int, inside: str, *more: Change) -> Change:
    """A change of broker.xml: one broker connection."""
    return changes(core_settings(broker_connections=connection(port, inside)), *more)


@dataclass(frozen=True)
class Site:
    """A broker of either kind, as its clients see it."""

    broker: Broker

    def client(self) -> Client:
        return Client(self.broker.port("stomp"))

    def send(self, destination: str, *bodies: str, routing: str = "ANYCAST", **headers: Any) -> None:
        with self.client() as producer:
            for body in bodies:
                producer.send(destination, body, routing=routing, persistent="true", **headers)

    @contextmanager
    def consumer(self, destination: str, routing: str = "ANYCAST", **headers: Any) -> Iterator[Client]:
        with self.client() as consumer:
            consumer.subscribe(destination, ack="auto", routing=routing, **headers)
            yield consumer

    def manage(self, resource: str, operation: str, *parameters: object) -> Any:
        """The result of an operation; `None` if it fails."""
        with qpid_proton.Client(self.broker) as client, suppress(AssertionError):
            return client.manage(resource, operation, *parameters)
        return None

    def count(self, queue: str) -> Any:
        return self.manage(f"queue.{queue}", "getMessageCount")

    def await_count(self, queue: str, expected: int) -> None:
        wait_until(lambda: self.count(queue) == expected, SECONDS, f"{expected} messages on {queue}", pause=0.05)

    def await_consumers(self, queue: str, expected: int) -> None:
        wait_until(lambda: self.manage(f"queue.{queue}", "getConsumerCount") == expected, SECONDS, f"{expected} consumers on {queue}", pause=0.05)

    def await_queues(self, address: str, expected: int) -> list[str]:
        def queues() -> list[str]:
            return list(self.manage(f"address.{address}", "getQueueNames") or [])

        wait_until(lambda: len(queues()) == expected, SECONDS, f"{expected} queues on {address}", pause=0.05)
        return queues()
