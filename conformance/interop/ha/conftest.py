# SPDX-License-Identifier: Apache-2.0

from contextlib import ExitStack

import pytest

from ha.network import Network
from support.loopback_cluster import LoopbackCluster


@pytest.fixture
def network():
    """Its end also ends every process on its hosts."""
    with Network() as made:
        yield made


@pytest.fixture
def cluster_of(hind):
    """Makes a `LoopbackCluster` for brokers with these names. Its end also ends them, and prints their logs."""
    with ExitStack() as stack:
        def make(*names):
            clusters.append(LoopbackCluster(stack, hind, names))
            return clusters[-1]

        clusters = []
        yield make
        for member in (member for cluster in clusters for member in cluster.members):
            member.print_log(40)


@pytest.fixture
def passive_flags(request, against):
    """The flags of `create` for the value of --while-passive, or else of the test's marker. Without either, there are none."""
    mark = request.node.get_closest_marker("while_passive")
    value = request.config.getoption("--while-passive") or (mark and mark.args[0])
    return ["--while-passive", value] if value and against == "hind" else []
