# SPDX-License-Identifier: Apache-2.0
"""The brokers of a pair and their witness can be upgraded in either order."""

import pytest

from support.broker import ACTIVE
from support.replicated_pair import wait_for_log
from support.witnessed_pair import WitnessedPair


@pytest.mark.parametrize("earlier", ["brokers", "witness"])
def test_a_pair_fails_over_with_a_witness_of_another_release(hind, previous, tmp_path, stack, earlier):
    brokers, witness = (previous, hind) if earlier == "brokers" else (hind, previous)
    pair = WitnessedPair(brokers, tmp_path, stack, witness_program=witness)
    pair.primary.kill9()
    wait_for_log(pair.backup, 0, ACTIVE)
    assert "HIND5208" not in pair.primary.log_text() + pair.backup.log_text()
    assert len(pair.witness.log.read_text().splitlines()) == 1
