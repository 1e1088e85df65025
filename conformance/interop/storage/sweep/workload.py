# SPDX-License-Identifier: Apache-2.0
"""What all workloads share: their settings, and how a single broker or a pair is checked."""

import re
from collections.abc import Sequence
from typing import ClassVar

from storage.sweep.client import STREAM, Client
from storage.sweep.deployment import Deployment
from storage.sweep.ledger import Ledger
from storage.sweep.node import Node
from storage.sweep.volume import Volume
from support.broker import DEFAULT_PORTS, Change, address_setting, changes, core_settings, free_offsets
from support.replicated_pair import CREDENTIALS

JOURNAL, CHURN, PAGED, LARGE = "journal", "churn", "paged", "large"
# The size of the messages of each queue.
SIZES = {JOURNAL: 6_000, CHURN: 30_000, PAGED: 1_500, LARGE: 150_000, STREAM: 1_500}
SETTINGS = changes(
    core_settings(journal_file_size="64K", journal_compact_min_files=2, max_disk_usage=-1, id_cache_size=200),
    # A consumer that acknowledges nothing must get every message, however often it comes.
    address_setting(PAGED, max_size_messages=2, page_size_bytes=4096, prefetch_page_bytes=4096, max_read_page_bytes="1M",
                    max_delivery_attempts=-1),
    *(address_setting(queue, max_delivery_attempts=-1) for queue in (JOURNAL, CHURN, LARGE)),
    address_setting(STREAM, history_enabled="true", page_size_bytes=4096),
)


class Workload:
    """The constructor creates the nodes and brings them to the first step. Faults hit only the steps of `run`."""

    name: ClassVar[str]
    # Operations that show that the workload reaches its subject, as parts of `STEP:KIND:FILE`.
    reaches: ClassVar[tuple[str, ...]]

    def __init__(self, deployment: Deployment) -> None:
        self.deployment = deployment
        self.ledger = Ledger()
        self.client = Client(deployment, self.ledger)
        self.step = deployment.injector.begin

    def run(self) -> None:
        raise NotImplementedError

    def bring_up(self) -> None:
        """Starts what is down, and waits until the deployment is whole."""
        raise NotImplementedError

    def check(self) -> None:
        self.send_last_messages()
        self.drain()

    def send(self, **counts: int) -> None:
        for queue, count in counts.items():
            self.client.send(queue, count, SIZES[queue])

    def consume(self, **counts: int) -> None:
        for queue, count in counts.items():
            self.client.consume(queue, count)

    def churn(self) -> None:
        """Passes five segments through the journal."""
        for _ in range(5):
            self.send(churn=2)
            self.client.drain(CHURN)

    def send_last_messages(self) -> None:
        """A message that must not come would come before the last one of its queue."""
        self.send(**dict.fromkeys(self.ledger.queues() or [JOURNAL], 1))

    def drain(self) -> None:
        for queue in self.ledger.queues():
            self.client.drain(queue)


class Single(Workload):
    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.broker = deployment.add_broker("broker", SETTINGS)

    def bring_up(self) -> None:
        self.deployment.start(self.broker)
        self.deployment.wait(self.broker.is_active, "the start of the broker")


class Pair(Workload):
    def __init__(self, deployment: Deployment, flags: Sequence[str], configure: Change, volume: Volume | None = None) -> None:
        super().__init__(deployment)

        def add(name: str, offset: int, peer: int, *role: str) -> Node:
            member = [*flags, *role, *CREDENTIALS, "--static-cluster", f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + peer}"]
            return deployment.add_broker(name, changes(SETTINGS, configure), member, offset, volume)

        first, second = free_offsets(2)
        self.primary = add("primary", first, second)
        self.backup = add("backup", second, first, "--backup")

    def start_alone(self, broker: Node) -> None:
        self.deployment.start(broker)
        self.deployment.wait(broker.is_active, f"the activation of {broker.name}")

    def fail_over(self) -> None:
        """Kills the active broker of a whole pair."""
        active, passive = (self.primary, self.backup) if self.primary.is_active() else (self.backup, self.primary)
        self.deployment.kill(active)
        self.deployment.wait(passive.is_active, f"the takeover by {passive.name}")


def policy(primary: str, backup: str) -> Change:
    """Adds elements to `<primary>` and `<backup>`."""
    def change(xml: str) -> str:
        xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", xml)
        return xml.replace("<primary>", f"<primary>{primary}").replace("<backup>", f"<backup>{backup}")
    return change


class Replicated(Pair):
    """Without failback, so that the roles change only when the workload or the fault ends a broker."""

    def __init__(self, deployment: Deployment, arbiter: str = "<isolation-policy>safe</isolation-policy>", configure: Change = str) -> None:
        roles = policy(arbiter, arbiter + "<allow-failback>false</allow-failback>")
        super().__init__(deployment, ["--replicated", "--while-passive", "redirect"], changes(roles, configure))

    def bring_up(self) -> None:
        self.deployment.start(self.primary, self.backup)
        self.deployment.wait(self.is_whole, "a pair in sync")

    def is_whole(self) -> bool:
        return self.primary.is_in_sync() and self.backup.is_in_sync() and self.primary.is_active() != self.backup.is_active()

    def check(self) -> None:
        """Both brokers must have everything, the replica without the help of its peer."""
        self.send_last_messages()
        for queue in self.ledger.queues():
            self.client.read(queue)
        self.bring_up()
        self.fail_over()
        self.drain()
