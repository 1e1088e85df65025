# SPDX-License-Identifier: Apache-2.0
"""A network of its own whose links can be cut silently, one way or both."""

import os
import re
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Self

HOSTS = ["a", "b", "clients", "witness"]
CLUSTER_HOSTS = [f"{pair}-{half}" for pair in ["north", "east", "south"] for half in "ab"]
ALL_HOSTS = [*HOSTS, *CLUSTER_HOSTS, "c", "balancer"]
PREFIX = "hind-ha-"
NOBODY = "02:00:00:00:00:ff"  # no interface has this address: what is sent there is never seen again
NAMESPACES = Path("/run/netns")


class Network:
    """The hosts of two brokers, of their clients and of a third party, each a network namespace, on one switch in another.

    Nothing of it is in the machine's own namespace, so its addresses collide with nobody's, and when the namespaces
    go everything goes. A link is cut by giving one host a wrong hardware address of the other: packets leave and
    arrive nowhere, connections stay open, nobody is told. (This needs neither packet filters nor `netem`.)
    """

    def __init__(self, hosts: Sequence[str] = HOSTS) -> None:
        self.name = f"{PREFIX}{os.getpid()}"
        self.hosts = hosts

    def __enter__(self) -> Self:
        remove_leftovers()
        try:
            self.build()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for host in [*self.hosts, "switch"]:
            remove(self.namespace(host))

    def build(self) -> None:
        switch = self.namespace("switch")
        ip("netns", "add", switch)
        ip("-n", switch, "link", "add", "bridge", "type", "bridge", "mcast_snooping", "0")
        ip("-n", switch, "link", "set", "bridge", "up")
        for host in self.hosts:
            inside = self.namespace(host)
            ip("netns", "add", inside)
            ip("-n", switch, "link", "add", "name", host, "type", "veth", "peer", "name", "eth0", "address", hardware(host), "netns", inside)
            ip("-n", switch, "link", "set", "dev", host, "master", "bridge", "up")
            ip("-n", inside, "link", "set", "lo", "up")
            ip("-n", inside, "address", "add", f"{address(host)}/24", "dev", "eth0")
            ip("-n", inside, "link", "set", "eth0", "up")
            ip("-n", inside, "route", "add", "224.0.0.0/4", "dev", "eth0")
        for host in self.hosts:
            for other in self.hosts:
                if other != host:
                    self.heal(host, other)
        # Not every client gives up a host that does not answer; the system does it for them after 3 s, not after two minutes.
        subprocess.run(self.command("clients", ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/tcp_syn_retries"]), check=True)

    def namespace(self, host: str) -> str:
        return f"{self.name}-{host}"

    def command(self, host: str, words: Sequence[object]) -> list[str]:
        """The command that runs `words` on that host; the process keeps its id."""
        return ["ip", "netns", "exec", self.namespace(host), *map(str, words)]

    def cut(self, source: str, target: str) -> None:
        """From now on nothing that `source` sends reaches `target`; multicast neither."""
        self.lead(source, target, NOBODY, "off")

    def heal(self, source: str, target: str) -> None:
        self.lead(source, target, hardware(target), "on")

    def separate(self, host: str, *others: str) -> None:
        """Cuts the links between the host and the others, in both directions."""
        for other in others:
            self.cut(host, other)
            self.cut(other, host)

    def join(self, host: str, *others: str) -> None:
        """Undoes `separate`."""
        for other in others:
            self.heal(host, other)
            self.heal(other, host)

    def lead(self, source: str, target: str, to: str, multicast: str) -> None:
        neighbour = [address(target), "lladdr", to, "dev", "eth0", "nud", "permanent"]
        ip("-n", self.namespace(source), "neighbour", "replace", *neighbour)
        # Only brokers send multicast, so the target's port may stay closed for all of it.
        ip("-n", self.namespace("switch"), "link", "set", "dev", target, "type", "bridge_slave", "mcast_flood", multicast)


def address(host: str) -> str:
    return f"10.77.0.{ALL_HOSTS.index(host) + 1}"


def hardware(host: str) -> str:
    return f"02:00:00:00:00:{ALL_HOSTS.index(host) + 1:02x}"


def ip(*words: str) -> str:
    done = subprocess.run(["ip", *words], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"ip {' '.join(words)}: {done.stderr.strip()}")
    return done.stdout


def remove(namespace: str) -> None:
    """Ends what still runs in one of our namespaces, and removes it."""
    if (NAMESPACES / namespace).exists():
        for process in ip("netns", "pids", namespace).split():
            with suppress(ProcessLookupError):
                os.kill(int(process), signal.SIGKILL)
        ip("netns", "delete", namespace)


def remove_leftovers() -> None:
    """Removes networks whose harness was killed before it could."""
    for namespace in NAMESPACES.glob(f"{PREFIX}*") if NAMESPACES.exists() else []:
        owner = re.match(rf"{PREFIX}(\d+)-", namespace.name)
        if owner and not Path(f"/proc/{owner.group(1)}").exists():
            remove(namespace.name)
