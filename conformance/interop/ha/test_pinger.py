# SPDX-License-Identifier: Apache-2.0
"""A replicated pair with a network check fails over, and loses no acknowledged message.

The brokers, the gateway and the clients each have a network namespace. The clients always reach both brokers, and one
producer sends to each broker alone, so that a broker that acknowledges when it must not is noticed. `--set limits=1` also requires
service within 6 s of each fault.
"""

import contextlib
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from ha.network import Network, address, ip
from ha.node import ACTIVE, BACK, CUT_OFF, STARTING, STOPPED, SYNCHRONIZED, Node, isolation_policy
from ha.programs import Programs
from ha.run import SHORT, Run
from ha.scenarios import disk_hangs
from support.broker import changes, core_settings, wait_until

pytestmark = [pytest.mark.namespaces("net"), pytest.mark.needs("ip")]
FIRST_RELEASE = [pytest.mark.given("--previous-hind"), pytest.mark.previous_level(1)]

SECONDS = 60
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
    passive_flags: list[str]

    def node(self, name: str, program: Path, flags: list[str], change: Callable[[str], str], policy: str | None = None) -> Node:
        flags = [*flags, "--ping", address(GATEWAY), *["--backup"] * (name == "b")]
        return Node(self.network, name, program, self.home, flags, changes(isolation_policy(policy), change))


@pytest.fixture
def lab(network, tmp_path, hind, pytestconfig, setting, passive_flags):
    previous = pytestconfig.getoption("--previous-hind")
    protocols = sorted({"stomp", *pytestconfig.getoption("--protocol")})
    return Lab(network, tmp_path, hind, previous and Path(previous), protocols, bool(setting("limits", 0)), passive_flags)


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
        self.lab.network.separate(host, *others)
        self.cut_at = time.monotonic()

    def heal(self, host: str, *others: str) -> None:
        self.begin()
        self.lab.network.join(host, *others)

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
    """`previous` names the broker that runs the program of `--previous-hind`."""
    if previous:
        # As in an upgraded instance. A new one withholds the password from an older peer that only a broadcast names.
        change = changes(change, lambda xml: xml.replace("<cluster-password-sent-to>configured</cluster-password-sent-to>", ""))
    a, b = (lab.node(name, lab.previous, ["--replicated"], change, policy) if lab.previous and name == previous
            else lab.node(name, lab.hind, ["--replicated", *lab.passive_flags], change, policy) for name in "ab")
    programs = Programs(lab.network, lab.home, [a.host, b.host], lab.protocols, SHORT.rate)
    try:
        a.launch()
        a.wait_for(ACTIVE)
        b.launch()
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
        a.end()
        b.end()


def test_primary_isolated(lab):
    # With the period that `create` writes, 10 s, only the check that follows the loss can be in time.
    with running(lab, changes()) as pair:
        pair.cut("a", "b", GATEWAY)
        pair.wait_for_service(pair.b)
        pair.wait_for(pair.a, CUT_OFF)
        pair.wait_for_clients()
        assert not pair.answers(pair.a), "the isolated primary acknowledged messages"
        pair.heal("a", "b", GATEWAY)


@pytest.mark.while_passive("redirect")
def test_backup_isolated(lab):
    with running(lab, core_settings(network_check_period=3_600_000)) as pair:
        pair.cut("b", "a", GATEWAY)
        pair.wait_for_service(pair.a)
        pair.wait_for(pair.b, STAYS_PASSIVE)
        # The gateway returns first: the failed check must not be repeated.
        lab.network.join("b", GATEWAY)
        pair.wait_for_clients()
        assert not pair.logged(pair.b, ACTIVE), "the isolated backup took over"
        pair.heal("b", "a")


@pytest.mark.while_passive("closed")
def test_link_cut(lab):
    with running(lab) as pair:
        pair.cut("a", "b")
        pair.wait_for_service(pair.a)
        pair.wait_for_service(pair.b)
        pair.wait_for_clients()
        pair.heal("a", "b")
        pair.wait_for(pair.a, MERGED)


def test_gateway_down(lab):
    with running(lab) as pair:
        pair.cut(GATEWAY, "a", "b")
        for node in (pair.a, pair.b):
            pair.wait_for(node, CUT_OFF)
            pair.wait_for(node, STOPPED)
        pair.heal(GATEWAY, "a", "b")
        pair.cut_at = pair.since
        # The broker that stopped last serves first.
        pair.wait_for_service(pair.a, pair.b)


def test_primary_killed(lab):
    with running(lab) as pair:
        pair.begin()
        pair.a.end()
        pair.cut_at = time.monotonic()
        pair.wait_for_service(pair.b)
        pair.a.launch()


@pytest.mark.while_passive("redirect")
def test_primary_paused(lab):
    with running(lab) as pair:
        pair.begin()
        pair.a.suspend()
        pair.cut_at = time.monotonic()
        pair.wait_for_service(pair.b)
        pair.begin()
        pair.a.resume()


@pytest.mark.parametrize(("policy", "previous"), [
    pytest.param("safe", "", id="explicit policy"),
    pytest.param(None, "a", id="primary of 0.1.0", marks=FIRST_RELEASE),
    pytest.param(None, "b", id="backup of 0.1.0", marks=FIRST_RELEASE),
])
def test_stays_safe(lab, policy, previous):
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


def test_icmp_only(lab):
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
            node.launch()
            node.wait_for(ACTIVE, seconds=SECONDS)
            assert node.says("AMQ202010") and node.says("no-such-ping")
            lab.network.separate("a", GATEWAY)
            node.wait_for(CUT_OFF, seconds=SECONDS)
            lab.network.join("a", GATEWAY)
            node.wait_for(BACK, seconds=SECONDS)
            node.end()
            print(f"  a {socket_type} socket follows the gateway", flush=True)
    finally:
        node.end()
        ip("-n", lab.network.namespace(GATEWAY), "rule", "delete", *rule)


@pytest.mark.hind_only
@pytest.mark.parametrize("name", "ab")
def test_a_broker_whose_disk_hangs_withdraws(lab, name):
    nodes = [lab.node(it, lab.hind, ["--replicated", *lab.passive_flags], OFTEN) for it in "ab"]
    with Run(nodes, lab.network, lab.home, SHORT, lab.protocols) as run:
        outcome = run.play(lambda run: disk_hangs(run, name))
        assert run.a.says(IN_FORCE)
    print(f"the longest pause was {max(outcome.gaps.values()):.1f} s")
    outcome.check()
