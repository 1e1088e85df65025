# SPDX-License-Identifier: Apache-2.0
"""Three replicated pairs in one cluster, through restarts, kills and partitions."""

from pathlib import Path
from typing import NamedTuple

from clustering.load import Stream
from clustering.site import Site, group_name, subscriptions
from ha.network import CLUSTER_HOSTS
from ha.node import ACTIVE, REPLICA_LOST, SYNCHRONIZED, TAKES_OVER, Node, kill_together
from support.broker import changes

SIX_VOTERS = "these brokers vote.*(?::.*){7}"
TOPICS = {"north": [], "east": [], "south": ["mqtt.flow"]}


class Pair(NamedTuple):
    primary: Node
    backup: Node

    @property
    def hosts(self) -> list[str]:
        return [node.host for node in self]

    def is_whole(self) -> bool:
        """Whether the primary is active, and the backup has been in sync since anything last came between them."""
        active = self.primary.moments(ACTIVE)
        apart = [self.primary.started, self.backup.started, *active, *self.primary.moments(REPLICA_LOST), *self.backup.moments(TAKES_OVER)]
        is_active = bool(active) and active[-1] > self.primary.started
        return is_active and bool(max(self.backup.moments(SYNCHRONIZED), default=0) > max(apart))


class ThreePairs:
    def __init__(self, site: Site, hind: Path) -> None:
        self.site = site
        self.pairs = [Pair(*(self.create(hind, name, half) for half in "ab")) for name in TOPICS]
        self.primaries = [pair.primary for pair in self.pairs]
        self.backups = [pair.backup for pair in self.pairs]

    def create(self, hind: Path, pair: str, half: str) -> Node:
        flags = ["--replicated", *(["--backup"] if half == "b" else [])]
        return self.site.create(hind, f"{pair}-{half}", CLUSTER_HOSTS, flags, changes(group_name(pair), subscriptions(TOPICS[pair])))

    def play(self, jms: list[str]) -> None:
        for node in [*self.primaries, *self.backups]:
            node.launch()
        self.site.wait(lambda: all(node.moments(SIX_VOTERS) for node in self.primaries), "six brokers vote")
        self.wait_until_whole()
        north, east, south = (pair.hosts for pair in self.pairs)
        streams = [
            Stream("stomp.flow", "stomp", north, east),
            Stream("amqp.flow", "amqp", east, south),
            Stream("large.flow", "stomp", south, north, size=150_000, rate=5),
            Stream("mqtt.flow", "mqtt", north, south),
            Stream("stomp.hold", "stomp", east, north, is_held=True),
        ]
        self.site.start_clients(streams, jms, north)
        self.rolling_restart()
        self.full_stop(self.primaries, self.backups, "primaries first")
        self.full_stop(self.backups, self.primaries, "backups first")
        self.kills()
        self.partitions()

    def wait_until_whole(self) -> None:
        self.site.wait(lambda: all(pair.is_whole() for pair in self.pairs), "all pairs are in sync")

    def recovered(self, after: str) -> None:
        self.wait_until_whole()
        self.site.served(after)

    def rolling_restart(self) -> None:
        for node in [*self.primaries, *self.backups]:
            node.stop(120)
            self.site.served(f"SIGTERM of {node.name}")
            node.launch()
            self.recovered(f"start of {node.name}")

    def full_stop(self, first: list[Node], second: list[Node], order: str) -> None:
        for node in [*first, *second]:
            node.stop(120)
        for node in [*first, *second]:
            node.launch()
        self.recovered(f"stop and start of all, {order}")

    def kills(self) -> None:
        for node in self.primaries:
            node.end()
            self.site.served(f"kill -9 of {node.name}")
            node.launch()
            self.recovered(f"start of {node.name}")
        for nodes, what in [(list(self.pairs[1]), "a pair"), ([*self.primaries, *self.backups], "all")]:
            kill_together(*nodes)
            for node in nodes:
                node.launch()
            self.recovered(f"kill -9 and start of {what}")

    def partitions(self) -> None:
        for pair in self.pairs[:2]:
            others = [node for node in self.site.nodes if node is not pair.primary]
            self.site.separate([pair.primary], others, is_cut=True)
            self.site.served(f"isolation of {pair.primary.name}")
            self.site.separate([pair.primary], others, is_cut=False)
            self.recovered(f"return of {pair.primary.name}")
        north, east, _ = self.pairs
        assert self.site.clients
        ledger = self.site.clients.ledger
        self.site.separate(list(north), list(east), is_cut=True)
        before = len(ledger.read().acked["stomp.flow"])
        self.site.wait(lambda: len(ledger.read().acked["stomp.flow"]) > before + 100, "north accepts messages for east")
        self.site.separate(list(north), list(east), is_cut=False)
        self.recovered("partition between north and east")
