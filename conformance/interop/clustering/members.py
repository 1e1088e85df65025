# SPDX-License-Identifier: Apache-2.0
"""Members of a cluster on loopback."""

import json
import re
import subprocess
from collections.abc import Sequence
from typing import Any

from support.broker import PASSWORD, USER, Broker, Change
from support.jolokia import BROKER, Managed, address, execute, read
from support.loopback_cluster import SECONDS, wait

# The flags of `create` that all members share.
MEMBER = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret"]


def await_bridges(nodes: Sequence[Managed]) -> None:
    def connected(node: Managed) -> int:
        return sum(it["state"] == "connected" for it in json.loads(node.value(execute(BROKER, "listClusterNodes()"))))

    for node in nodes:
        node.wait_for_web()
    wait(lambda: all(connected(it) == len(nodes) - 1 for it in nodes), "all cluster bridges")


def await_remote_queues(node: Managed, name: str, count: int = 1) -> None:
    """The node must have the address itself."""
    wait(lambda: len(node.value(read(address(name), "RemoteQueueNames"))) == count, f"{count} remote queues of {name}")


def backlog(node: Managed) -> dict[str, int]:
    """The number of messages on each queue that has any."""
    options = json.dumps({"field": "", "operation": "", "value": ""})
    listed: Any = json.loads(node.value(execute(BROKER, "listQueues(String,int,int)", options, 1, 1_000)))
    return {it["name"]: int(it["messageCount"]) for it in listed["data"] if int(it["messageCount"]) and not it["name"].startswith("notif.")}


def queues(name: str, routing: str, *names: str) -> Change:
    """A change of broker.xml: an address with these queues."""
    inside = "".join(f'<queue name="{it}"/>' for it in names)
    return lambda xml: xml.replace("<addresses>", f'<addresses><address name="{name}"><{routing}>{inside}</{routing}></address>', 1)


def without_credentials(xml: str) -> str:
    """A change of broker.xml: Artemis's default cluster user and password."""
    return re.sub(r"<cluster-(user|password)>.*</cluster-\1>", "", xml)


def scale_down(node: Managed) -> None:
    """Scales the node down to the first other one, and waits for its end."""
    node.value(execute(BROKER, "scaleDown(String)", "node0"))
    node.process.wait(SECONDS)


def command(broker: Broker, *words: str) -> subprocess.CompletedProcess[str]:
    login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
    return subprocess.run([broker.program, *words, *login], capture_output=True, text=True, timeout=SECONDS, check=False)


def causes(broker: Broker, queue: str) -> list[str]:
    return [finding["cause"] for finding in json.loads(command(broker, "why", queue, "--json").stdout)["findings"]]
