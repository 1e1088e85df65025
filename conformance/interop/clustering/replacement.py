# SPDX-License-Identifier: Apache-2.0
"""A cluster of three Artemis brokers is replaced by Hind under load, one node at a time: drain, scale down, swap, start.

The producers never pause. The drain moves a node's clients to the other nodes first, because Artemis 2.44 loses messages that one of its
members is sending to another that scales down (AMQ224143, AMQ222188). The scale-down moves the backlog of the held stream.
"""

from pathlib import Path

from clustering.drain import drain
from clustering.load import Stream
from clustering.site import Site, subscriptions
from ha.network import CLUSTER_HOSTS, address
from ha.node import ACTIVE, Node
from support.broker import changes

MEMBERS = CLUSTER_HOSTS[::2]
SCALE_DOWN = """<ha-policy><primary-only><scale-down>
    <connectors><connector-ref>node0</connector-ref><connector-ref>node1</connector-ref></connectors>
</scale-down></primary-only></ha-policy>"""
BRIDGE_CONNECTED, SCALED_DOWN = "AMQ221027", "AMQ221078"
# If Artemis 2.44 connects to its target before it has the target's topology entry, it ends there and keeps its messages.
TARGET_NOT_IN_TOPOLOGY = "at org.apache.activemq.artemis.core.server.impl.PrimaryOnlyActivation.freezeConnections"
ATTEMPTS = 3


def scales_down(xml: str) -> str:
    return xml.replace("<acceptors>", f"{SCALE_DOWN}<acceptors>", 1)


def play(site: Site, hind: Path, artemis: Path, drains: bool) -> None:
    def start(program: Path, name: str) -> Node:
        node = site.create(program, name, MEMBERS, [], changes(scales_down, subscriptions(["mqtt.flow"])))
        node.launch()
        return node

    def joined(node: Node) -> None:
        node.wait_for(ACTIVE)
        site.wait(lambda: sum(at > node.started for at in node.moments(BRIDGE_CONNECTED)) >= 2, f"{node.name} has two cluster bridges")

    def scale_down(node: Node) -> None:
        """As the manual says: the data may go only after the node has logged its scale-down."""
        for _ in range(ATTEMPTS):
            if drains:
                drain(site, hind, node)
            node.stop(120)
            if node.says(SCALED_DOWN):
                return
            assert node.says(TARGET_NOT_IN_TOPOLOGY), f"{node.name} stopped without a scale-down"
            print(f"    Artemis on {node.name} failed before its scale-down, and starts again")
            node.launch()
            joined(node)
        raise AssertionError(f"{node.name} did not scale down in {ATTEMPTS} attempts")

    def beginning_at(first: int) -> list[str]:
        return [address(name) for name in MEMBERS[first:] + MEMBERS[:first]]

    nodes = [start(artemis, name) for name in MEMBERS]
    for node in nodes:
        joined(node)
    streams = [
        Stream("stomp.flow", "stomp", beginning_at(0), beginning_at(1)),
        Stream("amqp.flow", "amqp", beginning_at(1), beginning_at(2)),
        # No large messages: Artemis 2.44 can strand one that it is sending to another Artemis when that scales down (AMQ224143).
        Stream("small.flow", "stomp", beginning_at(2), beginning_at(0)),
        Stream("mqtt.flow", "mqtt", beginning_at(0), beginning_at(2)),
        Stream("stomp.hold", "stomp", beginning_at(0), beginning_at(1), is_held=True),
    ]
    site.start_clients(streams, [], [])
    for node in nodes:
        scale_down(node)
        site.served(f"scale-down of Artemis on {node.name}")
        joined(start(hind, node.name))
        site.served(f"start of Hind on {node.name}")
