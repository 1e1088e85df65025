#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A replicated pair with a network check fails over, and loses no acknowledged message.

    sudo python3 conformance/interop/pinger_pair.py --hind target/release/hind [SCENARIO...]

The brokers, the gateway and the clients each have a network namespace. The clients always reach both brokers, and one
producer sends to each broker alone, so that a broker that acknowledges when it must not is noticed.
"""

import contextlib
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from ha.network import Network, address, ip
from ha.node import ACTIVE, STARTING, STOPPED, SYNCHRONIZED, Node
from ha.programs import JMS_PROTOCOLS, PYTHON_PROTOCOLS, Programs, build_jms
from ha.run import SHORT
from isolation import BACK, CUT_OFF, SECONDS, cut, heal
from support.broker import arguments, changes, core_settings, limit_time, wait_until

GATEWAY = "witness"
SERVICE_SECONDS = 6
TIMED_OUT = 124  # the exit status of timeout(1)
IN_FORCE, OFF = "Failover by network check is in force", "Failover by network check is off"
MERGED = "merged from the other server"
STAYS_PASSIVE = "does not take over"
OFTEN = core_settings(network_check_period=1000)


@dataclass
class Lab:
    network: Network
    home: Path
    hind: Path
    previous: Path | None
    protocols: list[str]
    has_limits: bool

    def node(self, name: str, program: Path, flags: list[str], change: Callable[[str], str], policy: str | None = None) -> Node:
        node = Node(self.network, name, program, self.home, isolation=policy)
        node.kind = [*flags, "--ping", address(GATEWAY)]
        node.create(backup=name == "b")
        node.reset(self.home / f"{name}.log", change)
        return node


class Pair:
    """An in-sync pair under load. Waits and answers count from the last `begin`."""

    def __init__(self, lab: Lab, a: Node, b: Node, programs: Programs) -> None:
        self.lab, self.a, self.b, self.programs = lab, a, b, programs
        self.begin()

    def begin(self) -> None:
        self.since = time.monotonic()
        self.marks = {node.name: node.mark() for node in (self.a, self.b)}

    def cut(self, host: str, *others: str) -> None:
        self.begin()
        cut(self.lab.network, host, *others)
        self.cut_at = time.monotonic()

    def heal(self, host: str, *others: str) -> None:
        self.begin()
        heal(self.lab.network, host, *others)

    def wait_for(self, node: Node, text: str) -> None:
        node.wait_for(text, self.marks[node.name], SECONDS)

    def logged(self, node: Node, text: str) -> bool:
        return bool(node.says(text, self.marks[node.name]))

    def answers(self, node: Node) -> list[float]:
        """When the broker acknowledged the messages that were sent to it alone after the cut."""
        stream = self.programs.ledger.read().acked[f"stomp.only-{'ab'.index(node.name)}"]
        return [answer.answered_at for answer in stream.values() if answer.sent_at > self.cut_at]

    def wait_for_service(self, *nodes: Node) -> None:
        """Until one of these brokers serves."""
        names = " or ".join(node.name for node in nodes)
        answers = wait_until(lambda: [at for node in nodes for at in self.answers(node)], SECONDS, f"service by {names}", pause=0.1)
        seconds = min(answers) - self.since
        print(f"  {names} serves after {seconds:.1f} s", flush=True)
        assert seconds <= SERVICE_SECONDS or not self.lab.has_limits, f"the limit is {SERVICE_SECONDS} s"

    def wait_for_clients(self) -> None:
        assert self.programs.wait_for_answers(SHORT.answers, SECONDS), "not every client is served"

    def wait_until_whole(self) -> None:
        """Until the primary is active and the backup in sync with it."""

        def is_whole() -> bool:
            log = self.a.log.read_bytes()
            started, active, synchronized = (log.rfind(text.encode()) for text in (STARTING, ACTIVE, SYNCHRONIZED))
            return bool(started < active < synchronized and self.marks["a"] <= synchronized)

        wait_until(is_whole, SECONDS, "an in-sync pair", pause=0.1)
        self.wait_for_clients()


@contextlib.contextmanager
def running(lab: Lab, change: Callable[[str], str] = OFTEN, policy: str | None = None, previous: str = "") -> Iterator[Pair]:
    """`previous` names the broker that runs the program of `--previous`."""
    a, b = (lab.node(name, lab.previous if lab.previous and name == previous else lab.hind, ["--replicated"], change, policy)
            for name in "ab")
    programs = Programs(lab.network, lab.home, [a.host, b.host], lab.protocols, SHORT.rate)
    try:
        a.start()
        a.wait_for(ACTIVE)
        b.start()
        for node in (a, b):
            node.wait_for(SYNCHRONIZED)
            if not policy and node.name != previous:
                node.wait_for(OFF if previous else IN_FORCE, seconds=SECONDS)
                assert node.log.read_text(encoding="utf-8").count("both serve (split brain)") == 1
        programs.start()
        pair = Pair(lab, a, b, programs)
        pair.wait_for_clients()
        yield pair
        pair.wait_until_whole()
        programs.finish()
        ledger = programs.ledger.read()
        assert not ledger.lost() and not programs.ended_early, f"lost: {ledger.lost()}, ended: {programs.ended_early}"
        print(f"  {ledger.acknowledged()} acknowledged, 0 lost, {ledger.twice()} delivered twice", flush=True)
    except BaseException:
        for node in (a, b):
            print(f"--- {node.name}\n{node.log.read_text(encoding='utf-8')[-4000:]}", flush=True)
        raise
    finally:
        programs.end()
        a.kill()
        b.kill()


def primary_isolated(lab: Lab) -> None:
    # With the period that `create` writes, 10 s, only the check that follows the loss can be in time.
    with running(lab, changes()) as pair:
        pair.cut("a", "b", GATEWAY)
        pair.wait_for_service(pair.b)
        pair.wait_for(pair.a, CUT_OFF)
        pair.wait_for_clients()
        assert not pair.answers(pair.a), "the isolated primary acknowledged messages"
        pair.heal("a", "b", GATEWAY)


def backup_isolated(lab: Lab) -> None:
    with running(lab, core_settings(network_check_period=3_600_000)) as pair:
        pair.cut("b", "a", GATEWAY)
        pair.wait_for_service(pair.a)
        pair.wait_for(pair.b, STAYS_PASSIVE)
        # The gateway returns first: the failed check must not be repeated.
        heal(lab.network, "b", GATEWAY)
        pair.wait_for_clients()
        assert not pair.logged(pair.b, ACTIVE), "the isolated backup took over"
        pair.heal("b", "a")


def link_cut(lab: Lab) -> None:
    with running(lab) as pair:
        pair.cut("a", "b")
        pair.wait_for_service(pair.a)
        pair.wait_for_service(pair.b)
        pair.wait_for_clients()
        pair.heal("a", "b")
        pair.wait_for(pair.a, MERGED)


def gateway_down(lab: Lab) -> None:
    with running(lab) as pair:
        pair.cut(GATEWAY, "a", "b")
        for node in (pair.a, pair.b):
            pair.wait_for(node, CUT_OFF)
            pair.wait_for(node, STOPPED)
        pair.heal(GATEWAY, "a", "b")
        pair.cut_at = pair.since
        # The broker that stopped last serves first.
        pair.wait_for_service(pair.a, pair.b)


def primary_killed(lab: Lab) -> None:
    with running(lab) as pair:
        pair.begin()
        pair.a.kill()
        pair.cut_at = time.monotonic()
        pair.wait_for_service(pair.b)
        pair.a.start()


def primary_paused(lab: Lab) -> None:
    with running(lab) as pair:
        pair.begin()
        pair.a.suspend()
        pair.cut_at = time.monotonic()
        pair.wait_for_service(pair.b)
        pair.begin()
        pair.a.resume()


def stays_safe(lab: Lab, policy: str | None = None, previous: str = "") -> None:
    """The primary continues after a cut link, and the backup never takes over."""
    with running(lab, policy=policy, previous=previous) as pair:
        pair.cut("a", "b")
        pair.wait_for_service(pair.a)
        pair.wait_for(pair.b, STAYS_PASSIVE)
        pair.heal("a", "b")
        pair.wait_until_whole()
        pair.cut("a", "b", GATEWAY)
        pair.wait_for(pair.a, STOPPED)
        pair.wait_for(pair.b, STAYS_PASSIVE)
        pair.heal("a", "b", GATEWAY)
        pair.wait_until_whole()
        assert not pair.b.says(ACTIVE), "the backup took over"


def icmp_only(lab: Lab) -> None:
    """Neither a gateway that drops TCP, a missing ping program nor an unknown NIC keeps a broker down."""
    rule = ["ipproto", "tcp", "blackhole"]
    ip("-n", lab.network.namespace(GATEWAY), "rule", "add", *rule)
    settings = core_settings(network_check_NIC="no-such-nic", network_check_ping_command="no-such-ping %s")
    node = lab.node("a", lab.hind, [], changes(OFTEN, settings))
    try:
        connect = ["timeout", "0.5", "bash", "-c", f": </dev/tcp/{address(GATEWAY)}/7"]
        assert subprocess.run(lab.network.command("a", connect), check=False).returncode == TIMED_OUT, "the gateway answers TCP"
        for socket_type, groups in [("raw", "1 0"), ("datagram", "0 0")]:
            subprocess.run(lab.network.command("a", ["sh", "-c", f"echo {groups} >/proc/sys/net/ipv4/ping_group_range"]), check=True)
            node.start()
            node.wait_for(ACTIVE, seconds=SECONDS)
            assert node.says("AMQ202010") and node.says("no-such-ping")
            cut(lab.network, "a", GATEWAY)
            node.wait_for(CUT_OFF, seconds=SECONDS)
            heal(lab.network, "a", GATEWAY)
            node.wait_for(BACK, seconds=SECONDS)
            node.kill()
            print(f"  a {socket_type} socket follows the gateway", flush=True)
    finally:
        node.kill()
        ip("-n", lab.network.namespace(GATEWAY), "rule", "delete", *rule)


SCENARIOS: dict[str, Callable[[Lab], None]] = {
    "primary-isolated": primary_isolated,
    "backup-isolated": backup_isolated,
    "link-cut": link_cut,
    "gateway-down": gateway_down,
    "primary-killed": primary_killed,
    "primary-paused": primary_paused,
    "explicit-safe": lambda lab: stays_safe(lab, policy="safe"),
    "icmp-only": icmp_only,
}
WITH_PREVIOUS: dict[str, Callable[[Lab], None]] = {
    "previous-primary": lambda lab: stays_safe(lab, previous="a"),
    "previous-backup": lambda lab: stays_safe(lab, previous="b"),
}


def main() -> None:
    parser = arguments((__doc__ or "").partition("\n")[0])
    parser.add_argument("scenario", nargs="*", help=f"of {', '.join(SCENARIOS | WITH_PREVIOUS)} (default: all)")
    parser.add_argument("--previous", type=Path, help="Hind 0.1.0, for the scenarios with one broker of that version")
    parser.add_argument("--protocol", action="append", default=[], choices=[*PYTHON_PROTOCOLS, *JMS_PROTOCOLS],
                        help="of further clients beside STOMP; may be repeated")
    parser.add_argument("--no-limits", action="store_true", help=f"do not require service within {SERVICE_SECONDS} s")
    options = parser.parse_args()
    scenarios = SCENARIOS | (WITH_PREVIOUS if options.previous else {})
    if unknown := set(options.scenario) - set(scenarios):
        parser.error(f"unknown scenario, or one that needs --previous: {', '.join(sorted(unknown))}")
    limit_time(options.seconds)
    protocols = sorted({"stomp", *options.protocol})
    build_jms(protocols)
    previous = options.previous.resolve() if options.previous else None
    with Network() as network:
        for name in options.scenario or scenarios:
            print(name, flush=True)
            with tempfile.TemporaryDirectory(prefix="hind-pinger-pair.") as home:
                scenarios[name](Lab(network, Path(home), Path(options.hind).resolve(), previous, protocols, not options.no_limits))


if __name__ == "__main__":
    main()
