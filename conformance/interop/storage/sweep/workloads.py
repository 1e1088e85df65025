# SPDX-License-Identifier: Apache-2.0
"""The workloads. Each leaves messages behind, some of them in files that were written before its last start."""

import re

from storage.sweep.client import STREAM
from storage.sweep.deployment import Deployment, Interrupted
from storage.sweep.ledger import Violation
from storage.sweep.node import WAITS_FOR_PEER, WITNESS_STARTED
from storage.sweep.workload import LARGE, PAGED, Pair, Replicated, Single, Workload, policy
from support.broker import ACTIVE
from support.replicated_pair import CREDENTIALS
from support.servers import free_port


class OneQueue(Single):
    """Fills and reads a queue, through an orderly stop and a kill."""

    queue: str
    count: int

    def run(self) -> None:
        self.step("first-start")
        self.bring_up()
        self.step("fill")
        self.send(**{self.queue: self.count})
        self.step("stop")
        self.deployment.stop(self.broker)
        self.step("start")
        self.bring_up()
        self.step("read")
        self.read()
        self.step("refill")
        self.send(**{self.queue: self.count // 2})
        self.deployment.kill(self.broker)
        self.step("recovery")
        self.bring_up()
        self.step("reread")
        self.read()

    def read(self) -> None:
        self.client.consume(self.queue, self.count // 2)


class Paging(OneQueue):
    name, queue, count = "paging", PAGED, 14
    reaches = (":sync:paging/hind-page-N.hpg", "read:read:paging/hind-page-N.hpg", "read:rename:paging/hind-page-N.hpg")


class LargeMessages(OneQueue):
    name, queue, count = "large-messages", LARGE, 4
    reaches = ("fill:sync:large-messages/hind-large-N.hlm", "read:read:large-messages/hind-large-N.hlm")


class History(OneQueue):
    name, queue, count = "history", STREAM, 10
    reaches = (":sync:paging/hind-history-N.hpg", "read:read:paging/hind-history-N.hpg")

    def read(self) -> None:
        self.client.read(STREAM)


class Compaction(Single):
    """Messages that stay hold the first segment, so it is released only after they have been copied."""

    name = "compaction"
    reaches = ("churn:rename:journal/hind-data-N.hjn",)

    def run(self) -> None:
        self.step("first-start")
        self.bring_up()
        self.step("churn")
        self.send(journal=3)
        self.churn()
        first_segment = self.broker.volume.data / "journal" / "hind-data-1.hjn"
        self.deployment.wait(lambda: self.deployment.injector.failed_call or not first_segment.exists(), "a compaction")
        self.deployment.kill(self.broker)
        self.step("recovery")
        self.bring_up()
        self.step("read")
        self.consume(journal=1)


class FirstCopy(Replicated):
    name = "first-copy"
    reaches = ("copy:write:paging/", "copy:write:large-messages/", "copy:write:journal/hind-data-N.hjn")

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.start_alone(self.primary)
        self.send(journal=3, paged=8, large=2)
        self.consume(journal=1, paged=1)
        # A broker keeps the files open that it has written.
        deployment.stop(self.primary)
        self.start_alone(self.primary)

    def run(self) -> None:
        self.step("copy")
        self.bring_up()
        self.step("in-sync")
        self.send(journal=1, paged=3, large=1)
        self.consume(paged=4, large=1)


class Rejoin(Replicated):
    """The backup returns once after a short absence, and the primary after its journal's records have been compacted away."""

    name = "rejoin"
    reaches = ("catch-up:write:large-messages/", "far-behind:mkdir:")

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.bring_up()
        self.send(journal=2, paged=6, large=2)
        deployment.stop(self.backup)
        self.send(journal=1, paged=4, large=1)
        self.consume(journal=1, paged=4, large=1)

    def run(self) -> None:
        self.step("catch-up")
        self.bring_up()
        self.step("takeover")
        self.fail_over()
        self.churn()
        self.step("far-behind")
        self.bring_up()


class Merge(Replicated):
    name = "merge"
    reaches = ("merge:mkdir:", "merge:write:large-messages/")

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.ledger.allows_duplicates = True
        self.bring_up()
        self.send(journal=2, paged=4, large=1)
        deployment.stop(self.backup)
        self.send(journal=2, paged=5, large=1)
        deployment.stop(self.primary)
        self.force_backup()
        self.send(journal=2, paged=5, large=1)

    def force_backup(self) -> None:
        node_id = re.findall(r"nodeID=([0-9a-f-]+)", self.primary.log())[0]
        force = self.deployment.add("force", ["activation", "force", "--node-id", node_id], self.backup.volume, instance="backup")
        self.deployment.start(self.backup)
        self.deployment.wait(lambda: self.backup.last_of(WAITS_FOR_PEER), "a backup that waits for its peer")
        assert self.deployment.run(force), force.log()
        self.start_alone(self.backup)

    def run(self) -> None:
        self.step("merge")
        self.bring_up()
        self.step("read")
        self.consume(journal=1, paged=3, large=1)


class SharedStore(Pair):
    name = "shared-store"
    reaches = ("takeover:lock:journal/server.lock", "takeover:mkdir:", "failback:lock:journal/server.lock")

    def __init__(self, deployment: Deployment) -> None:
        fails_over = "<failover-on-shutdown>true</failover-on-shutdown>"

        def configure(xml: str) -> str:
            return policy(fails_over, fails_over)(re.sub(r"<failover-on-shutdown>\w+</failover-on-shutdown>", "", xml))

        super().__init__(deployment, ["--shared-store"], configure, deployment.add_volume("store"))

    def bring_up(self) -> None:
        self.deployment.start(self.primary, self.backup)
        self.deployment.wait(lambda: self.primary.is_active() and self.backup.is_announced(), "an active primary with a backup")

    def run(self) -> None:
        self.step("first-start")
        self.start_alone(self.primary)
        self.bring_up()
        self.step("fill")
        self.send(journal=2, paged=6, large=2)
        self.step("takeover")
        self.fail_over()
        self.step("read")
        self.consume(journal=1, paged=4, large=1)
        self.send(journal=1, paged=3, large=1)
        self.step("failback")
        self.bring_up()


class Witness(Replicated):
    """After a takeover, the restarted witness must keep the primary from serving its older data."""

    name = "witness"
    reaches = ("first-start:sync:", "takeover:sync:", "witness-restart:read:")

    def __init__(self, deployment: Deployment) -> None:
        address = f"127.0.0.1:{free_port()}"
        connector = f'<connectors><connector name="witness">tcp://{address}</connector>'
        super().__init__(deployment, "<witness>witness</witness>", lambda xml: xml.replace("<connectors>", connector, 1))
        volume = deployment.add_volume("witness")
        volume.data.mkdir()
        self.witness = deployment.add("witness", ["witness", "--listen", address, "--data", volume.data, *CREDENTIALS], volume)

    def start_witness(self) -> None:
        self.deployment.start(self.witness)
        self.deployment.wait(lambda: self.witness.last_of(WITNESS_STARTED), "the start of the witness")

    def bring_up(self) -> None:
        self.start_witness()
        super().bring_up()

    def run(self) -> None:
        self.step("first-start")
        self.bring_up()
        self.send(journal=2)
        self.step("takeover")
        self.fail_over()
        self.send(journal=2)
        self.consume(journal=1)
        self.deployment.kill(self.backup)
        self.deployment.kill(self.witness)
        self.step("witness-restart")
        self.start_witness()
        self.deployment.start(self.primary)
        self.deployment.wait(lambda: self.primary.last_of(ACTIVE, WAITS_FOR_PEER), "the decision of the primary")
        if self.primary.is_active():
            raise Violation("stale activation", "the primary serves without the messages that its backup has confirmed")
        self.bring_up()


class DataRecover(Single):
    """One message's record is damaged. Whatever happens to `data recover`, running it again must save all the others."""

    name = "data-recover"
    reaches = ("recover:read:large-messages/hind-large-N.hlm", "recover:read:paging/hind-page-N.hpg", "recover:rename:")

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.recover = deployment.add("recover", ["data", "recover"], self.broker.volume, instance="broker")
        super().bring_up()
        self.send(journal=14, paged=8, large=2)
        self.consume(journal=1, paged=1)
        deployment.stop(self.broker)
        self.damage_message(4)

    def damage_message(self, number: int) -> None:
        message = self.ledger.messages[number]
        message.may_be_gone = True
        [segment] = [path for path in self.broker.volume.data.glob("journal/*.hjn") if message.body in path.read_bytes()]
        segment.write_bytes(segment.read_bytes().replace(message.body, message.body[:-1] + b"!"))

    def bring_up(self) -> None:
        if self.recover.runs():
            self.deployment.wait(lambda: not self.recover.runs(), "the end of data recover")
        if self.recover.status() != 0 and not self.deployment.run(self.recover):
            if self.deployment.is_excused():
                raise Interrupted
            raise Violation("not recovered", self.recover.last_error())
        super().bring_up()

    def run(self) -> None:
        self.step("recover")
        self.bring_up()
        self.step("read")
        self.consume(journal=1, paged=3, large=1)


ALL: list[type[Workload]] = [Paging, LargeMessages, Compaction, History, FirstCopy, Rejoin, Merge, SharedStore, Witness, DataRecover]
WORKLOADS = {workload.name: workload for workload in ALL}
