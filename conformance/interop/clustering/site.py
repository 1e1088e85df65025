# SPDX-License-Identifier: Apache-2.0
"""The brokers and clients of one scenario, and the steps that it is written in."""

import re
from collections.abc import Callable, Iterable
from pathlib import Path

from clustering.clients import Clients
from clustering.load import Stream, subscription
from ha.network import Network, address
from ha.node import Node
from support.broker import Change, address_setting, changes, wait_until

STEP_SECONDS = 120


def subscriptions(topics: Iterable[str]) -> Change:
    """A change of broker.xml: a durable subscription on each topic."""
    queues = [f'<address name="{topic}"><multicast><queue name="{subscription(topic)}"/></multicast></address>' for topic in topics]
    return lambda xml: xml.replace("<addresses>", f"<addresses>{''.join(queues)}", 1)


def group_name(name: str) -> Change:
    """A change of broker.xml: the pair that the broker belongs to."""

    def change(xml: str) -> str:
        xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", xml)
        return re.sub(r"<(primary|backup)>", rf"\g<0><group-name>{name}</group-name>", xml)

    return change


class Site:
    def __init__(self, network: Network, folder: Path) -> None:
        self.network, self.folder = network, folder
        self.nodes: list[Node] = []
        self.clients: Clients | None = None

    def create(self, program: Path, name: str, members: list[str], flags: list[str], change: Change) -> Node:
        """A broker as `create` writes it for a static cluster, with redistribution. It replaces an earlier one of this name."""
        others = ",".join(f"tcp://{address(other)}:61616" for other in members if other != name)
        flags = ["--clustered", "--static-cluster", others, *flags]
        redistributes = changes(*(address_setting(match, redistribution_delay=0) for match in ["*.flow", "*.hold"]))
        node = Node(self.network, name, program, self.folder, flags, changes(redistributes, change))
        self.nodes.append(node)
        return node

    def start_clients(self, streams: list[Stream], jms: list[str], jms_hosts: list[str]) -> None:
        self.clients = Clients(self.network, self.folder, streams, jms, jms_hosts)
        self.clients.start()
        self.served("the start")

    def served(self, after: str) -> None:
        assert self.clients
        print(f"    {after}: ", end="", flush=True)
        print(f"served after {self.clients.wait_until_served():.1f} s", flush=True)

    def wait(self, condition: Callable[[], object], what: str) -> None:
        wait_until(condition, STEP_SECONDS, what, pause=0.1)

    def separate(self, some: list[Node], others: list[Node], is_cut: bool) -> None:
        """Cuts or restores the links between two groups of brokers, in both directions. Clients still reach all."""
        change = self.network.cut if is_cut else self.network.heal
        for one in some:
            for other in others:
                change(one.name, other.name)
                change(other.name, one.name)

    def end(self) -> None:
        if self.clients:
            self.clients.programs.end()
        for node in self.nodes:
            node.end()
