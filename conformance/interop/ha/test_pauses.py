# SPDX-License-Identifier: Apache-2.0
"""The limits on the pauses of a replicated pair's clients. They hold only on an idle machine, so they need `--pauses`."""

import pytest

from ha.node import create_set
from ha.programs import USUAL
from ha.run import SHORT, Run
from ha.scenarios import BOTH_WAYS, killed, link_cut

pytestmark = [pytest.mark.given("--pauses"), pytest.mark.exclusive, pytest.mark.hind_only, pytest.mark.namespaces("net"),
              pytest.mark.needs("ip", "mvn", "java"), pytest.mark.parametrize("while_passive", ["closed", "redirect"])]

CUT_PAUSE_SECONDS_MAX = {"closed": 3, "redirect": 4.5}
FAILOVER_SECONDS_MAX = 1
# Long enough that the pause of a client that waits for the link is over the limit.
CUT_SECONDS = 12


@pytest.fixture
def run(network, hind, tmp_path, while_passive, pytestconfig):
    nodes = create_set(network, "ab", hind, tmp_path, ["--replicated", "--while-passive", while_passive])
    # A Core client that knows only the backup is relayed.
    usual = [*USUAL, "openwire", *["core-b"] * (while_passive == "redirect")]
    with Run(nodes, network, tmp_path, SHORT, pytestconfig.getoption("--protocol") or usual) as made:
        yield made


def print_pauses(outcome):
    for (event, protocol), seconds in outcome.gaps.items():
        print(f"    {event}: {protocol} paused for {seconds:.2f} s")


def test_a_silent_cut_between_the_brokers_pauses_no_client_for_long(run, while_passive):
    outcome = run.play(lambda run: link_cut(run, BOTH_WAYS, CUT_SECONDS))
    print_pauses(outcome)
    outcome.check()
    assert not outcome.call_timeouts
    assert max(outcome.gaps.values()) <= CUT_PAUSE_SECONDS_MAX[while_passive]


def test_the_backup_acknowledges_within_a_second_of_a_kill(run):
    """Each client adds the pause before its own next attempt, which is not limited here."""
    outcome = run.play(lambda run: killed(run, "a"))
    print_pauses(outcome)
    outcome.check()
    killed_at, _ = run.events[0]
    answers = [answer for stream in run.programs.ledger.acked.values() for answer in stream.values()]
    seconds = min(answer.answered_at for answer in answers if answer.broker == run.b.host and answer.sent_at > killed_at) - killed_at
    print(f"    the backup acknowledged {seconds:.2f} s after the kill")
    assert seconds < FAILOVER_SECONDS_MAX
