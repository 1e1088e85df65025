# SPDX-License-Identifier: Apache-2.0
"""The verdict of an HA run on brokers that stay down."""

import pytest

from ha.node import create_set
from ha.run import BRIEF, Run

pytestmark = [pytest.mark.hind_only, pytest.mark.namespaces("net"), pytest.mark.needs("ip")]


def test_a_run_that_loses_nothing_fails_if_clients_were_not_served_or_the_pair_did_not_form(network, hind, tmp_path):
    def scenario(run):
        run.begin()
        run.kill(run.b)
        run.serves()
        run.kill(run.a)
        run.pace = BRIEF._replace(served_seconds=0, paired_seconds=0)
        run.serves()
        run.paired()
        for node in run.nodes:
            node.launch()

    with Run(create_set(network, "ab", hind, tmp_path, ["--replicated"]), network, tmp_path, BRIEF, ["stomp"]) as run:
        outcome = run.play(scenario)
    assert not outcome.lost
    with pytest.raises(AssertionError, match="^not every client was served .*; a and b were no pair"):
        outcome.check()
