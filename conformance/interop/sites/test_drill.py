# SPDX-License-Identifier: Apache-2.0
"""The drill for the loss of a site, `--rounds` times under load: kill a site, take over, bring it back, and switch back."""

import itertools
import random
import time
from contextlib import ExitStack

import pytest

from sites.drill import Drill, back_up
from sites.drill_ledger import BRIDGED, JOBS, RESULTS, RETURNING, UNSETTLED, Disaster, DrillLedger
from sites.dual import await_agreement

pytestmark = pytest.mark.hind_only


@pytest.mark.needs("mvn", "java")
@pytest.mark.parametrize("is_sync", [True, False], ids=["sync", "async"])
def test_the_loss_of_a_site_costs_no_mirrored_message_and_every_duplicate_has_a_cause(hind, tmp_path, request, setting, is_sync):
    seed, rate, rounds = setting("seed", 1), setting("rate", 40.0), request.config.getoption("--rounds")
    chance = random.Random(seed)
    with ExitStack() as stack:
        drill = Drill(stack, hind, tmp_path, is_sync, rate)
        active, passive = drill.sites
        for number, data in zip(range(rounds), itertools.cycle(chance.sample(["intact", "restored", "empty"], 3)), strict=False):
            victim, survivor = (passive, active) if number % 4 == 3 else (active, passive)
            print(f"seed {seed}, round {number}: the {'active' if victim is active else 'passive'} site {victim.host} returns {data}")
            backup = back_up(victim, survivor) if data == "restored" else None
            drill.await_flow()
            await_agreement(*drill.sites)
            time.sleep(chance.random())
            drill.kill(victim, data, backup)
            drill.switch_to(survivor, "--force")
            drill.bring_back(victim)
            drill.switch_to(victim)
            active, passive = victim, survivor
        drill.drain()
        counts, unexplained = drill.ledger.duplicates()
        print(f"{drill.ledger.acknowledged()} confirmed, {len(drill.ledger.awaited)} lost with the data of a site; duplicates:")
        print(*(f"{count:6} {kind}" for kind, count in counts.most_common()), sep="\n")
        # No kind covers the time of a planned switch.
        assert not unexplained, f"{len(unexplained)} of no known kind: {list(unexplained.items())[:10]}\n{drill.ledger.disasters}"


def ledger_of(lines, is_sync=True, data="empty"):
    ledger = DrillLedger([], is_sync)
    ledger.disasters.append(Disaster("a", data, mirrored_until=9, killed=10, started=20, caught_up=30))
    for line in lines:
        ledger.enter(*line.split())
    return ledger


@pytest.mark.parametrize(("lines", "kind"), [
    (["got s 1 9.5 a", "got s 1 11 b"], UNSETTLED),
    (["got s 1 11 b", "got s 1 21 a"], RETURNING),
    (["got s 1 5 a", "got s 1 11 b"], None),
    (["got s 1 29 b", "got s 1 31 a"], None),
    ([f"got {BRIDGED} 1 11 b", f"got {BRIDGED} 1 21 a"], None),
    ([f"got {JOBS} 1 9.5 a", f"acked {RESULTS} 1 9.6 9.7 a", f"got {JOBS} 1 11 b"], None),
], ids=["unsettled", "returning", "long settled", "planned switch", "bridged again", "committed"])
def test_the_ledger_explains_a_duplicate_only_by_its_evidence(lines, kind):
    counts, unexplained = ledger_of(lines).duplicates()
    assert (list(counts), len(unexplained)) == (([kind], 0) if kind else ([], 1))


@pytest.mark.parametrize(("is_sync", "data", "missing"), [(True, "empty", [1, 2, 3]), (False, "intact", [1, 2, 3]), (False, "empty", [1, 3])])
def test_the_ledger_accepts_only_the_loss_of_unmirrored_messages_with_their_site(is_sync, data, missing):
    ledger = ledger_of(["acked s 1 8 8 a", "acked s 2 9.5 9.5 a", "acked s 3 9.5 9.5 b"], is_sync, data)
    assert [number for _, number in ledger.missing()] == missing
