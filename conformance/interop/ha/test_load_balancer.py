# SPDX-License-Identifier: Apache-2.0
"""A replicated pair behind a real HAProxy, with the configurations of docs/guides/load-balancer.md. The clients reach only HAProxy."""

import re
from contextlib import ExitStack

import pytest

from ha.network import Network, address
from ha.node import Node
from ha.programs import BALANCED, PYTHON_PROTOCOLS
from ha.run import BRIEF, Run
from support.broker import wait_until
from support.paths import REPOSITORY
from support.servers import Server

pytestmark = [pytest.mark.hind_only, pytest.mark.namespaces("net"), pytest.mark.needs("ip", "haproxy", "mvn", "java")]

BALANCER = "balancer"
PEERS = {"a": "b", "b": "a"}


def configuration(check):
    """The manual's text, with the addresses of this network."""
    page = (REPOSITORY / "docs" / "guides" / "load-balancer.md").read_text(encoding="utf-8")
    whole, section = re.findall(r"```haproxy\n(.*?)```", page, re.DOTALL)
    text = whole if check == "tcp" else whole[:whole.index("listen ")] + section
    return re.sub(r"\b([ab])\.example\b", lambda name: address(name[1]), text)


@pytest.fixture
def network():
    with Network([*PEERS, "clients", BALANCER]) as made:
        made.separate("clients", *PEERS)
        yield made


@pytest.mark.parametrize("check", [
    pytest.param("tcp", marks=pytest.mark.while_passive("closed")),
    pytest.param("readyz", marks=pytest.mark.while_passive("redirect")),
])
def test_haproxy_carries_all_clients_through_a_failover_and_a_failback(network, hind, tmp_path, passive_flags, check):
    if check == "tcp" and "closed" not in passive_flags:
        pytest.skip("a TCP check needs closed ports")
    settings, log = tmp_path / "haproxy.cfg", tmp_path / "haproxy.log"
    settings.write_text(configuration(check), encoding="utf-8")
    nodes = [Node(network, name, hind, tmp_path, ["--replicated", *["--backup"] * (name == "b"), *passive_flags,
                                                  "--http-host", address(name), "--static-cluster", f"tcp://{address(peer)}:61616"])
             for name, peer in PEERS.items()]

    def leads_only_to(name):
        def chosen():
            # HAProxy begins with every server up.
            states = dict.fromkeys(PEERS, "UP") | dict(re.findall(r"Server hind/(\w) is (UP|DOWN)", log.read_text(encoding="utf-8")))
            return states == {name: "UP", PEERS[name]: "DOWN"}
        wait_until(chosen, 60, f"HAProxy's choice of {name} alone", pause=0.05)

    def scenario(run):
        run.start_pair()
        stack.enter_context(Server(log, network.command(BALANCER, ["haproxy", "-db", "-f", settings])))
        leads_only_to("a")
        run.start_clients()
        run.kill(run.a)
        leads_only_to("b")
        run.serves()
        run.start(run.a)
        run.paired()
        leads_only_to("a")
        run.serves()

    with ExitStack() as stack, Run(nodes, network, tmp_path, BRIEF, [*PYTHON_PROTOCOLS, *BALANCED], hosts=[address(BALANCER)]) as run:
        outcome = run.play(scenario)
    print(log.read_text(encoding="utf-8"))
    outcome.check()
