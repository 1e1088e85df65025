# SPDX-License-Identifier: Apache-2.0
"""A cluster of three Artemis brokers is replaced by Hind under load, one node at a time: scale down, swap, start.

By default the producers pause while an Artemis stops, because Artemis 2.44 loses messages that one of its members is sending to
another that scales down (AMQ224143, AMQ222188). The backlog of the held stream still moves.
"""

import contextlib
from pathlib import Path

from broker import changes
from clustering.load import Stream
from clustering.site import Site, subscriptions
from ha.network import CLUSTER_HOSTS, address
from ha.node import ACTIVE, Node

MEMBERS = CLUSTER_HOSTS[::2]
SCALE_DOWN = """<ha-policy><primary-only><scale-down>
    <connectors><connector-ref>node0</connector-ref><connector-ref>node1</connector-ref></connectors>
</scale-down></primary-only></ha-policy>"""
BRIDGE_CONNECTED = "AMQ221027"


def scales_down(xml: str) -> str:
    return xml.replace("<acceptors>", f"{SCALE_DOWN}<acceptors>", 1)


def play(site: Site, hind: Path, artemis: Path, pauses: bool) -> None:
    def start(program: Path, name: str) -> Node:
        node = site.create(program, name, MEMBERS, [], changes(scales_down, subscriptions(["mqtt.flow"])))
        node.start()
        return node

    def joined(node: Node) -> None:
        node.wait_for(ACTIVE)
        site.wait(lambda: sum(at > node.started for at in node.moments(BRIDGE_CONNECTED)) >= 2, f"{node.name} has two cluster bridges")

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
    assert site.clients
    for node in nodes:
        with site.clients.paused() if pauses else contextlib.nullcontext():
            node.terminate()
        site.served(f"scale-down of Artemis on {node.name}")
        joined(start(hind, node.name))
        site.served(f"start of Hind on {node.name}")
