# SPDX-License-Identifier: Apache-2.0
"""A static cluster of replicated sets and single nodes on loopback."""

import json
import re
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from support import jolokia
from support.broker import DEFAULT_PORTS, WEB_STARTED, Broker, Change, changes, free_offset, wait_until
from support.stomp_py import Client

PRIMARY, BACKUP, SINGLE = ["--replicated"], ["--replicated", "--backup"], ["--clustered"]
SECONDS = 60


def in_role(elements: str) -> Change:
    """A change of broker.xml: elements in `<primary>` or `<backup>`."""
    def change(xml: str) -> str:
        xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", xml)
        return re.sub(r"<(primary|backup)>", rf"\g<0>{elements}", xml, count=1)
    return change


def group(name: str) -> Change:
    return in_role(f"<group-name>{name}</group-name>")


def connector(name: str, address: str) -> Change:
    return lambda xml: xml.replace("<connectors>", f'<connectors><connector name="{name}">tcp://{address}</connector>', 1)


def witnesses(*addresses: str) -> Change:
    """A change of broker.xml: the pair's arbiter."""
    named = {f"witness-{number}": address for number, address in enumerate(addresses)}
    return changes(*(connector(*it) for it in named.items()), in_role("".join(f"<witness>{name}</witness>" for name in named)))


def while_passive(value: str) -> Change:
    """A change of broker.xml: `whilePassive` of all acceptors."""
    def change(xml: str) -> str:
        return re.sub(r"(<acceptor name=[^>]*>[^<]*)", rf"\1;whilePassive={value}", re.sub(r";whilePassive=\w+", "", xml))
    return change


class Member(Broker):
    """A broker that is created first, and launched when the test wants."""

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port('core')}"

    def health(self, path: str = "/healthz") -> Any:
        """Empty while its web server is not up."""
        try:
            return self.http(path).json() if WEB_STARTED in self.log_text(self.log_start) else {}
        except OSError:
            return {}

    def serves(self) -> bool:
        return bool(self.health("/readyz").get("ok"))

    def can_take_over(self) -> bool:
        health = self.health("/readyz?standby")
        return bool(health.get("ok") and health["role"] == "passive")

    def topology(self) -> dict[str, str | None]:
        """The backup of each active broker that this one knows."""
        answer = self.http(jolokia.BASE, jolokia.execute(jolokia.BROKER, "listNetworkTopology()")).json()
        return {node["primary"]: node.get("backup") for node in json.loads(answer["value"])}

    def voters(self) -> set[str]:
        """The voter set that it has logged last."""
        logged = re.findall(r"these brokers vote.*decides: (.*)", self.log_text())
        return set(logged[-1].strip().split(", ")) if logged else set()

    def send(self, queue: str, body: str) -> None:
        with Client(self.port("stomp")) as client:
            client.send(queue, body, persistent="true")

    def receive(self, queue: str) -> str:
        with Client(self.port("stomp")) as client:
            client.subscribe(queue, ack="auto")
            return str(client.message(SECONDS).body.decode())


def wait(condition: Callable[[], object], what: str) -> None:
    wait_until(condition, SECONDS, what, pause=0.05)


def wait_in_sync(active: Member, replica: Member) -> None:
    def is_in_sync() -> bool:
        return active.serves() and active.health().get("replica") == "in-sync" and replica.can_take_over()
    wait(is_in_sync, f"{replica.address} is the replica of {active.address}")


def launch(members: Iterable[Member]) -> None:
    for member in members:
        member.launch()


class LoopbackCluster:
    """Reserves the ports of its brokers, so that each can be created with the addresses of the others."""

    def __init__(self, stack: ExitStack, program: Path, names: Iterable[str]) -> None:
        self.stack, self.program = stack, program
        self.offsets = {name: free_offset() for name in names}
        self.members: list[Member] = []

    def address(self, name: str) -> str:
        return f"127.0.0.1:{DEFAULT_PORTS['core'] + self.offsets[name]}"

    def create(self, name: str, role: list[str], *edits: Change, knows: Iterable[str] = ()) -> Member:
        """Its static connectors name the brokers in `knows`, or else all others."""
        others = ",".join(f"tcp://{self.address(other)}" for other in knows or self.offsets if other != name)
        flags = [*role, "--name", "b", "--no-autotune", "--max-hops", "1", "--static-cluster", others,
                 "--cluster-user", "cluster", "--cluster-password", "cluster-secret"]
        member = Member(self.program, flags, offset=self.offsets[name], configure=changes(*edits))
        self.stack.push(member.__exit__)
        member.create()
        member.log.touch()
        self.members.append(member)
        return member

    def logged(self, text: str) -> list[str]:
        """The lines of all brokers that contain `text`."""
        return [f"{it.address}: {line}" for it in self.members for line in it.log_text().splitlines() if text in line]
