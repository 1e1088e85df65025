# SPDX-License-Identifier: Apache-2.0
"""The ledger's verdicts on records written by hand."""

import tempfile
from pathlib import Path

from ha.ledger import Ledger

A, B = "10.77.0.1", "10.77.0.2"


def ledger_of(*lines):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "records"
        path.write_text("".join(f"{line}\n" for line in lines), encoding="ascii")
        return Ledger([path]).read()


def test_what_was_acknowledged_and_never_came_is_lost():
    ledger = ledger_of(f"acked s.hold 0 1.0 1.1 {A}", f"acked s.hold 1 1.2 1.3 {A}", f"failed s.hold 2 1.4 1.5 {A}", f"got s.hold 1 2.0 {B}")
    assert ledger.lost() == {"s.hold": [0]}


def test_what_came_again_is_counted_once():
    ledger = ledger_of(*[f"got s.flow 7 2.0 {A}"] * 3, f"got s.flow 8 2.1 {A}")
    assert ledger.twice() == 1


def test_an_answer_to_what_was_sent_after_another_broker_served_is_late():
    ledger = ledger_of(f"acked s.flow 0 1.0 1.1 {A}", f"acked s.flow 1 5.0 5.1 {B}",
                       f"acked s.only-0 0 4.9 9.0 {A}", f"acked s.only-0 1 5.2 9.0 {A}")
    late = ledger.late_answers([(0.5, A), (4.0, B)])
    assert [answer.sent_at for answer in late] == [5.2]


def test_a_broker_that_became_active_again_is_not_late():
    ledger = ledger_of(f"acked s.flow 0 5.0 5.1 {B}", f"acked s.flow 1 7.0 7.1 {A}", f"acked s.flow 2 8.0 8.1 {A}")
    assert ledger.late_answers([(0.5, A), (4.0, B), (7.2, A)]) == []


def test_a_gap_belongs_to_the_event_at_which_it_began():
    ledger = ledger_of(*[f"acked s.flow {number} {moment} {moment} {A}" for number, moment in enumerate([1, 2.75, 6, 20.25, 28])])
    assert ledger.gaps([3, 20, 25]) == {(0, "s"): 14.25, (1, "s"): 7.75}


def test_of_two_events_at_once_the_first_is_the_cause():
    ledger = ledger_of(*[f"acked s.flow {number} {moment} {moment} {A}" for number, moment in enumerate([1, 2.25, 6])])
    assert ledger.gaps([2.125, 2.5])[0, "s"] == 3.75


def test_a_send_that_waited_out_its_clients_limit_is_counted_apart():
    ledger = ledger_of(f"acked c.flow 0 1 1 {A}", f"failed c.flow 1 2 32 {A}", f"acked c.flow 2 33 33 {B}")
    assert (ledger.gaps([2]), ledger.call_timeouts()) == ({}, 1)
