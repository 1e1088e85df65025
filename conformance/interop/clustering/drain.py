# SPDX-License-Identifier: Apache-2.0
"""Takes a member of a cluster out of service as an operator would, while the clients go on working."""

import json
import re
import subprocess
import sys
from pathlib import Path

from clustering.site import Site
from ha.node import Node
from support.broker import PASSWORD, USER
from support.paths import INTEROP

CLIENT_ACCEPTORS = ("amqp", "mqtt", "stomp")
MAIN_PORT = 61616
STORE_AND_FORWARD = "$.artemis.internal.sf."
# By broker and queue: the waiting and the added messages.
Counts = dict[tuple[str, str], tuple[int, int]]


def run(site: Site, *words: object) -> str:
    command = site.network.command("clients", words)
    done = subprocess.run(command, cwd=INTEROP, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def node_id(node: Node) -> str:
    return str(re.findall(r"AMQ221001.*nodeID=([0-9a-f-]+)", node.log.read_text(encoding="utf-8", errors="replace"))[-1])


def forwarding(site: Site, hind: Path, leaving: Node) -> Counts:
    """The store-and-forward queues to and from the node."""
    counts: Counts = {}
    for node in filter(Node.runs, site.nodes):
        name = STORE_AND_FORWARD if node is leaving else node_id(leaving)
        listed = run(site, hind, "queue", "stat", "--json", "--queueName", name, "--url", f"tcp://{node.host}:{MAIN_PORT}",
                     "--user", USER, "--password", PASSWORD)
        queues = json.loads(listed)["data"]
        assert queues, f"{node.name} has no store-and-forward queue with {name} in its name"
        counts |= {(node.name, queue["name"]): (int(queue["messageCount"]), int(queue["messagesAdded"])) for queue in queues}
    return counts


def drain(site: Site, hind: Path, node: Node) -> None:
    """Stops the node's client acceptors, and waits until the clients are served without a message to or from the node."""
    for acceptor in CLIENT_ACCEPTORS:
        run(site, sys.executable, "-m", "ha.manage", node.host, f"acceptor.{acceptor}", "stop", MAIN_PORT)
    site.served(f"stop of the client acceptors of {node.name}")

    def is_idle() -> bool:
        assert site.clients
        before = forwarding(site, hind, node)
        site.clients.wait_until_served()
        return forwarding(site, hind, node) == before and not any(waiting for waiting, _ in before.values())

    site.wait(is_idle, f"no messages to or from {node.name}")
