# SPDX-License-Identifier: Apache-2.0
"""A fresh Hind for one growth measurement, and ways to fill it."""

import contextlib
import itertools
import json
from collections.abc import Callable, Iterator

from measure.wire import TIMEOUT, Mqtt, Stomp, batches, message
from support.broker import Broker, address_setting, changes, core_settings, wait_until

QUEUE, SHARED_TOPIC = "work", "fleet/all"


class Subject:
    def __init__(self, broker: Broker) -> None:
        assert broker.process is not None
        self.broker = broker
        self.pid: int = broker.process.pid
        self.links = contextlib.ExitStack()
        self.admin = self.stomp()
        self.queue_count()

    def stomp(self) -> Stomp:
        return self.links.enter_context(contextlib.closing(Stomp(self.broker.port("stomp"))))

    def mqtt(self, client: str) -> Mqtt:
        link = self.links.enter_context(contextlib.closing(Mqtt(self.broker.port("mqtt"), client, clean=True)))
        link.confirm()
        return link

    def resident(self) -> int:
        """In bytes."""
        return int(self.broker.memory_kib()) * 1024

    def queue_count(self) -> int:
        return int(self.admin.manage("broker", "getQueueCount"))

    def message_count(self, queue: str = QUEUE) -> int:
        return int(self.admin.manage(f"queue.{queue}", "getMessageCount"))

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        wait_until(condition, TIMEOUT, what, pause=0.02)

    def add_messages(self, count: int, *headers: str, size: int = 100) -> None:
        self.admin.pipeline(itertools.repeat(message(QUEUE, *headers, size=size), count))

    def add_queues(self, count: int, name: Callable[[int], str] = "queue.{}".format) -> None:
        """Durable and empty, each with its own address. Management creates them, since a queue that has had a consumer is larger."""
        before = self.queue_count()
        configs = (json.dumps({"name": each, "address": each, "routing-type": "ANYCAST"}) for each in map(name, range(count)))
        for batch in batches((self.admin.request("broker", "createQueue", config) for config in configs), 200):
            self.admin.socket.sendall(b"".join(batch))
            self.admin.read(b"MESSAGE", len(batch))
        if (created := self.queue_count() - before) != count:
            raise AssertionError(f"{created} of {count} queues were created")

    def add_sessions(self, count: int, own_filter: bool) -> None:
        """Persistent, offline, and subscribed to the shared topic."""
        connected = self.admin.manage("broker", "getConnectionCount")
        for first in range(0, count, 100):
            links = []
            for number in range(first, min(first + 100, count)):
                links.append(Mqtt(self.broker.port("mqtt"), f"unit-{number}", clean=False))
                links[-1].subscribe([SHARED_TOPIC, f"fleet/unit/{number}"] if own_filter else [SHARED_TOPIC])
            for link in links:
                link.confirm()
                link.close()
        self.wait("the sessions are offline", lambda: self.admin.manage("broker", "getConnectionCount") <= connected)


@contextlib.contextmanager
def fresh(program: str, expiry_scan_ms: int = 3_600_000) -> Iterator[Subject]:
    """Only the addresses below `paged` page, and those below `full` block. A changed broker.xml is noticed soon."""
    settings = changes(core_settings(message_expiry_scan_period=expiry_scan_ms, configuration_file_refresh_period=200),
                       address_setting("paged.#", max_size_bytes="1M", address_full_policy="PAGE"),
                       address_setting("full.#", max_size_messages=1, address_full_policy="BLOCK"))
    with Broker(program, ["--global-max-size", "8G"], start_seconds=TIMEOUT, configure=settings) as broker:
        subject = Subject(broker)
        with subject.links:
            yield subject
