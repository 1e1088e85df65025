# SPDX-License-Identifier: Apache-2.0
"""A primary with two backups, replicated or on a shared store, whose active broker is killed again and again under real clients.

`--set rounds=10` repeats the kills of each test with the same brokers and clients. `--protocol` and `--while-passive` apply as in
test_scenarios.py. The STOMP program also sends to each broker alone, so that a second active broker is noticed.
"""

import pytest

from ha.disk import Disk
from ha.network import Network
from ha.node import ACTIVE, REPLICA_LOST, SYNCHRONIZED, WITHDRAWN, create_set, store_flags
from ha.run import BRIEF, Run
from support.broker import wait_until

pytestmark = [pytest.mark.hind_only, pytest.mark.namespaces("net"), pytest.mark.needs("ip", "mvn", "java")]

NAMES = "abc"
PROTOCOLS = ["core", "amqp-jms", "openwire", "stomp"]
SECONDS = 60
# A passive broker has started, or a backup or a primary waits for a shared store.
WAITING = ["AMQ221109", "AMQ221032", "AMQ221034"]


def case(store, while_passive, test):
    return pytest.param(store, marks=[pytest.mark.while_passive(while_passive), pytest.mark.step(f"{store}, {test}")])


def without_failback(xml):
    """Otherwise the primary would be the active broker at every kill."""
    return xml.replace("<backup/>", "<backup></backup>").replace("<backup>", "<backup><allow-failback>false</allow-failback>")


@pytest.fixture
def run(store, hind, tmp_path, passive_flags, pytestconfig):
    with Network([*NAMES, "clients"]) as network:
        nodes = create_set(network, NAMES, hind, tmp_path, [*store_flags(store, tmp_path), *passive_flags])
        with Run(nodes, network, tmp_path, BRIEF, pytestconfig.getoption("--protocol") or PROTOCOLS) as made:
            yield made


def active(run):
    """Waits until exactly one broker is active, and returns it."""
    def only():
        found = [node for node in run.nodes if node.is_active()]
        return found[0] if len(found) == 1 else None
    return wait_until(only, SECONDS, "exactly one active broker", pause=0.05)


def has_waited(node):
    return any(map(node.says, WAITING))


def protected(run):
    """Waits until another broker can take over from the active one, and returns the active one."""
    def has_backup():
        node = active(run)
        others = [other for other in run.nodes if other is not node and other.runs()]
        if node.standing_by == SYNCHRONIZED:
            since = max(node.last(ACTIVE), node.last(REPLICA_LOST))
            return node.last(SYNCHRONIZED) > since and any(other.last(SYNCHRONIZED) > since for other in others) and node
        return any(map(has_waited, others)) and node
    return wait_until(has_backup, SECONDS, "a backup that can take over", pause=0.05)


def start(run, node):
    run.event(f"start of {node.name}")
    node.launch()
    wait_until(lambda: has_waited(node), SECONDS, f"the start of {node.name}", pause=0.05)


def begin(run):
    run.start_pair()
    start(run, run.nodes[2])
    run.start_clients()


def kill_active(run):
    """Returns the killed broker when one other has taken over, and serves every client."""
    def activations():
        return sum(node.log_text().count("AMQ221007") for node in run.nodes)

    node = protected(run)
    before = activations()
    run.kill(node)
    active(run)
    assert run.serves()
    assert activations() == before + 1, f"more than one broker took over from {node.name}"
    return node


@pytest.mark.parametrize("store", [case("replicated", "closed", "in turn"), case("shared-store", "redirect", "in turn")])
def test_three_brokers_are_killed_in_turn_and_restarted(run, setting):
    def scenario(run):
        for node in run.nodes:
            node.reconfigure(without_failback)
        begin(run)
        for _ in range(setting("rounds", 1)):
            killed = []
            # On a shared store a waiting primary goes first, so it is killed between the backups too.
            while len(set(killed)) < len(NAMES):
                assert len(killed) < 2 * len(NAMES), f"a broker never takes over: {[node.name for node in killed]}"
                killed.append(kill_active(run))
                protected(run)
                start(run, killed[-1])
        protected(run)
        run.serves()

    run.play(scenario).check()


@pytest.mark.parametrize("store", [case("replicated", "redirect", "two failures"), case("shared-store", "closed", "two failures")])
def test_a_set_survives_two_failures_without_a_restart_and_fails_back(run, setting):
    def scenario(run):
        begin(run)
        for _ in range(setting("rounds", 1)):
            killed = [kill_active(run), kill_active(run)]
            for node in reversed(killed):
                start(run, node)
            wait_until(lambda: active(run) is run.a, SECONDS, "the failback", pause=0.05)
            assert run.serves()

    run.play(scenario).check()


@pytest.mark.parametrize("name", "ab")
@pytest.mark.parametrize("store", [case("replicated", "closed", "a disk hangs")])
def test_the_spare_replaces_a_broker_whose_disk_hangs(run, name):
    def scenario(run):
        node, spare = run.node(name), run.nodes[2]
        node.disk = Disk(run.folder / "disk", node.instance / "data")
        begin(run)
        run.event(f"disk of {name} hangs")
        with node.disk.frozen():
            node.wait_for(WITHDRAWN, seconds=SECONDS)
            spare.wait_for(SYNCHRONIZED, seconds=SECONDS)
            assert run.serves()

    outcome = run.play(scenario)
    print(f"the longest pause was {max(outcome.gaps.values()):.1f} s")
    outcome.check()
