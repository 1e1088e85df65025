# SPDX-License-Identifier: Apache-2.0
"""A broker that is cut off from the network stops serving, and serves again when the network is back.

Hosts are network namespaces; the one of the clients is what `create --ping` names. First one broker alone, then a replicated pair
whose primary is cut off from everybody: the backup serves, and the primary comes back as its standby. Then the same in a cluster
that votes. Clients that know both work on meanwhile, and lose nothing.
"""

import contextlib
import subprocess

import pytest

from ha.arbiter import Cluster
from ha.network import address
from ha.node import ACTIVE, BACK, CUT_OFF, STOPPED, SYNCHRONIZED, Node, isolation_policy, policy
from ha.programs import Programs
from ha.run import SHORT
from support.broker import PASSWORD, USER, changes, wait_until

pytestmark = [pytest.mark.namespaces("net"), pytest.mark.needs("ip")]

GATEWAY = "clients"
SECONDS = 60


def quickly(xml):
    """Looks ten times as often as `create` writes."""
    changed = xml.replace("<network-check-period>10000<", "<network-check-period>1000<")
    assert changed != xml, "no <network-check-period> in what `create --ping` wrote"
    return changed


def command(network, hind, node, *words):
    """A command for a broker, from the clients' host; what it says if it succeeds."""
    words = [hind, *words, "--url", f"tcp://{node.host}:61616", "--user", USER, "--password", PASSWORD]
    done = subprocess.run(network.command(GATEWAY, words), capture_output=True, text=True, timeout=SECONDS, check=False)
    return done.stdout if done.returncode == 0 else None


def send(network, hind, node, count):
    sent = command(network, hind, node, "producer", "--destination", "queue://kept", "--message-count", str(count))
    assert sent is not None, f"{node.name} takes no messages"


def receive(network, hind, node, count):
    """So many, and no more."""
    consumer = ["consumer", "--destination", "queue://kept", "--message-count"]
    taken = command(network, hind, node, *consumer, str(count), "--receive-timeout", "5000")
    assert taken is not None and f"Consumed: {count} messages" in taken, taken
    more = command(network, hind, node, *consumer, "1", "--receive-timeout", "300", "--break-on-null")
    assert more is not None and "Consumed: 0 messages" in more, more


def make(network, hind, home, name, flags, *more):
    flags = [*flags, "--ping", address(GATEWAY), *["--backup"] * (name == "b")]
    return Node(network, name, hind, home, flags, changes(*more, quickly))


def test_a_single_broker_serves_only_while_it_reaches_the_network(network, hind, tmp_path):
    """It keeps its messages, can be stopped while it waits, and does not begin to serve while it is cut off."""
    node = make(network, hind, tmp_path, "a", [])
    node.launch()
    node.wait_for(ACTIVE)
    send(network, hind, node, 7)
    mark = node.mark()
    network.separate("a", GATEWAY)
    node.wait_for(CUT_OFF, mark, SECONDS)
    node.wait_for(STOPPED, mark, SECONDS)
    network.join("a", GATEWAY)
    node.wait_for(BACK, mark, SECONDS)
    node.wait_for(ACTIVE, mark, SECONDS)
    receive(network, hind, node, 7)
    network.separate("a", GATEWAY)
    node.wait_for(STOPPED, node.mark(), SECONDS)
    node.stop(10)
    node.launch()
    node.wait_for(CUT_OFF)
    assert not node.says(ACTIVE), "it serves although nobody answers"
    network.join("a", GATEWAY)
    node.wait_for(ACTIVE)
    node.stop(120)


@contextlib.contextmanager
def at_work(network, home, nodes, protocols):
    """Clients, and a function that waits until all of them are served; what was acknowledged to them has arrived in the end."""
    programs = Programs(network, home, [node.host for node in nodes], protocols, SHORT.rate)

    def served():
        assert programs.wait_for_answers(SHORT.answers, SECONDS), f"not every client of {', '.join(protocols)} is served"
    try:
        programs.start()
        served()
        yield served
        programs.finish()
        lost = programs.ledger.read().lost()
        assert not lost and not programs.ended_early, f"lost: {lost}, ended: {programs.ended_early}"
        print(f"{', '.join(protocols)}: {programs.ledger.acknowledged()} messages, none lost", flush=True)
    finally:
        programs.end()


def pair(network, hind, home, protocols, flags, arbiter=None):
    configure = policy(arbiter.policy, arbiter.connector) if arbiter else isolation_policy("safe-standby")
    others = ["b", GATEWAY, "witness"]
    a, b = (make(network, hind, home, name, ["--replicated", *flags], configure) for name in "ab")
    a.launch()
    a.wait_for(ACTIVE)
    b.launch()
    b.wait_for(SYNCHRONIZED)
    if arbiter:
        arbiter.agree(a, b)
    with at_work(network, home, [a, b], protocols) as served:
        send(network, hind, a, 7)
        before, behind = a.mark(), b.mark()
        network.separate("a", *others)
        b.wait_for(ACTIVE, behind, SECONDS)
        a.wait_for(CUT_OFF, before, SECONDS)
        a.wait_for(STOPPED, before, SECONDS)
        assert not b.says(CUT_OFF, behind), "the backup reaches the network"
        send(network, hind, b, 5)
        served()
        network.join("a", *others)
        a.wait_for(BACK, before, SECONDS)
        # Then the primary has everything, and is handed the node back.
        a.wait_for(ACTIVE, before, SECONDS)
        wait_until(lambda: command(network, hind, a, "check", "node", "--up"), SECONDS, "a serves again", pause=0.2)
        receive(network, hind, a, 12)
        served()
    for node in (b, a):
        node.stop(120)


@pytest.fixture
def protocols(pytestconfig):
    return pytestconfig.getoption("--protocol") or ["amqp"]


@pytest.mark.while_passive("redirect")
def test_the_backup_serves_while_the_primary_is_cut_off(network, hind, tmp_path, protocols, passive_flags):
    pair(network, hind, tmp_path, protocols, passive_flags)


def test_the_backup_serves_while_the_primary_is_cut_off_from_a_voting_cluster(network, hind, tmp_path, protocols, passive_flags):
    arbiter = Cluster(network, hind, tmp_path)
    arbiter.start()
    try:
        pair(network, hind, tmp_path, protocols, passive_flags, arbiter)
    finally:
        arbiter.kill()
