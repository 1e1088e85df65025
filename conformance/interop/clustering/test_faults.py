# SPDX-License-Identifier: Apache-2.0
"""A cluster under faults, with producers and consumers on different nodes: is an acknowledged message lost, or forwarded twice?

Each broker and the clients have a network namespace. pytest keeps the folder of a failed run.
"""

import pytest

from clustering import replacement
from clustering.site import Site
from clustering.three_pairs import ThreePairs
from ha.network import CLUSTER_HOSTS, Network

pytestmark = [pytest.mark.namespaces("net"), pytest.mark.needs("ip")]


@pytest.fixture
def site(tmp_path):
    with Network([*CLUSTER_HOSTS, "clients"]) as network:
        made = Site(network, tmp_path)
        yield made
        made.end()
        for node in made.nodes:
            node.print_log(60)


def judge(site):
    """Asserts that nothing is lost, and returns the messages that arrived under a second id."""
    clients = site.clients
    clients.finish()
    lost, ended = clients.ledger.lost(), clients.programs.ended_early
    copied = clients.copied()
    print(
        f"{clients.ledger.acknowledged()} acknowledged, {sum(map(len, lost.values()))} lost, {len(copied)} arrived under a second id, "
        f"{clients.ledger.twice()} delivered again, {len(ended)} clients ended early"
    )
    assert not (lost or ended), f"lost: {str(lost)[:1000]}; ended early: {ended}"
    return copied


@pytest.mark.needs("mvn", "java")
@pytest.mark.step("three pairs")
def test_three_pairs_through_restarts_kills_and_partitions(site, hind):
    ThreePairs(site, hind).play(["core"])
    copied = judge(site)
    assert not copied, f"forwarded twice: {copied[:50]}"


@pytest.mark.step("replacement")
def test_hind_replaces_artemis_node_by_node(site, hind, artemis, setting):
    """`--set drain=0` scales each Artemis down with its clients connected."""
    replacement.play(site, hind, artemis, drains=bool(setting("drain", 1)))
    # A consumer moves to another node, and gets its unacknowledged messages there under new ids, so copies are allowed.
    judge(site)
