#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker that is cut off from the network stops serving, and serves again when the network is back.

    sudo python3 conformance/interop/isolation.py --hind target/release/hind

Hosts are network namespaces; the one of the clients is what `create --ping` names. First one broker alone, then a replicated pair
whose primary is cut off from everybody: the backup serves, and the primary comes back as its standby. Then the same in a cluster
that votes. Clients that know both work on meanwhile, and lose nothing.
"""

import contextlib
import subprocess
import tempfile
from pathlib import Path

from support.broker import arguments, limit_time, wait_until
from ha.arbiter import Cluster
from ha.network import Network, address
from ha.node import ACTIVE, PASSWORD, STOPPED, SYNCHRONIZED, USER, Node
from ha.programs import JMS_PROTOCOLS, PYTHON_PROTOCOLS, Programs, build_jms
from ha.run import SHORT

GATEWAY = "clients"
CUT_OFF, BACK = "AMQ201001: Network is unhealthy", "AMQ201000: Network is healthy"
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
    taken = command(network, hind, node, "consumer", "--destination", "queue://kept", "--message-count", str(count), "--receive-timeout", "5000")
    assert taken is not None and f"Consumed: {count} messages" in taken, taken
    more = command(network, hind, node, "consumer", "--destination", "queue://kept", "--message-count", "1", "--receive-timeout", "300", "--break-on-null")
    assert more is not None and "Consumed: 0 messages" in more, more


def cut(network, host, *others):
    for other in others:
        network.cut(host, other)
        network.cut(other, host)


def heal(network, host, *others):
    for other in others:
        network.heal(host, other)
        network.heal(other, host)


def make(network, hind, home, name, kind, **more):
    node = Node(network, name, hind, home, **more)
    node.kind = [*kind, "--ping", address(GATEWAY)]
    node.create(backup=name == "b")
    node.reset(home / f"{name}.log", quickly)
    return node


def alone(network, hind, home, _protocols):
    node = make(network, hind, home, "a", [])
    node.start()
    node.wait_for(ACTIVE)
    send(network, hind, node, 7)
    mark = node.mark()
    cut(network, "a", GATEWAY)
    node.wait_for(CUT_OFF, mark, SECONDS)
    node.wait_for(STOPPED, mark, SECONDS)
    heal(network, "a", GATEWAY)
    node.wait_for(BACK, mark, SECONDS)
    node.wait_for(ACTIVE, mark, SECONDS)
    receive(network, hind, node, 7)
    print("one broker: stopped while it was cut off, and served again with everything", flush=True)
    cut(network, "a", GATEWAY)
    node.wait_for(STOPPED, node.mark(), SECONDS)
    node.terminate(10)
    node.start()
    node.wait_for(CUT_OFF)
    assert not node.says(ACTIVE), "it serves although nobody answers"
    heal(network, "a", GATEWAY)
    node.wait_for(ACTIVE)
    node.terminate()
    print("one broker: ends when it is told to while it waits, and does not begin to serve while it is cut off", flush=True)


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


def pair(network, hind, home, protocols, arbiter=None):
    policy = {"arbiter": arbiter} if arbiter else {"isolation": "safe-standby"}
    others = ["b", GATEWAY, "witness"]
    a, b = (make(network, hind, home, name, ["--replicated"], **policy) for name in "ab")
    a.start()
    a.wait_for(ACTIVE)
    b.start()
    b.wait_for(SYNCHRONIZED)
    if arbiter:
        arbiter.agree(a, b)
    with at_work(network, home, [a, b], protocols) as served:
        send(network, hind, a, 7)
        before, behind = a.mark(), b.mark()
        cut(network, "a", *others)
        b.wait_for(ACTIVE, behind, SECONDS)
        a.wait_for(CUT_OFF, before, SECONDS)
        a.wait_for(STOPPED, before, SECONDS)
        assert not b.says(CUT_OFF, behind), "the backup reaches the network"
        send(network, hind, b, 5)
        served()
        heal(network, "a", *others)
        a.wait_for(BACK, before, SECONDS)
        # Then the primary has everything, and is handed the node back.
        a.wait_for(ACTIVE, before, SECONDS)
        wait_until(lambda: command(network, hind, a, "check", "node", "--up"), SECONDS, "a serves again", pause=0.2)
        receive(network, hind, a, 12)
        served()
    for node in (b, a):
        node.terminate()
    print(f"a pair{' in a cluster that votes' if arbiter else ''}: the backup served while the primary was cut off, and nothing was lost", flush=True)


def voted(network, hind, home, protocols):
    arbiter = Cluster(network, hind, home)
    arbiter.start()
    try:
        pair(network, hind, home, protocols, arbiter)
    finally:
        arbiter.kill()


def main():
    parser = arguments(__doc__.partition("\n")[0])
    parser.add_argument("--protocol", action="append", choices=[*PYTHON_PROTOCOLS, *JMS_PROTOCOLS], help="of the clients of a pair (amqp); may be given again")
    options = parser.parse_args()
    limit_time(options.seconds)
    protocols = options.protocol or ["amqp"]
    build_jms(protocols)
    hind = Path(options.hind).resolve()
    with Network() as network:
        for scenario in (alone, pair, voted):
            with tempfile.TemporaryDirectory(prefix="hind-isolation.") as home:
                scenario(network, hind, Path(home), protocols)


if __name__ == "__main__":
    main()
