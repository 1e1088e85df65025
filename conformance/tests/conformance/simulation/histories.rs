// SPDX-License-Identifier: Apache-2.0
//! The seeds in which addresses keep histories, and the bugs that their checks must find.

use hind_conformance::simulator::depth::history::SEEDS;
use hind_conformance::simulator::planted::Planted;

use super::{PLANTED_BUDGET, assert_found, assert_met, listed, pass_kinds, violation};

const EXERCISED: [&str; 19] = [
    "check.history_files",
    "check.history_promises",
    "history.damaged",
    "history.deleted_by_age",
    "history.deleted_by_size",
    "history.deleted_by_total",
    "history.deleted_for_disk",
    "history.reader_overtaken",
    "lost.history_spoiled",
    "pair.takes_over",
    "repair.file",
    "stream.from_first",
    "stream.from_last",
    "stream.from_next",
    "stream.from_offset",
    "stream.from_time",
    "stream.resumed",
    "stream.selected",
    "stream.unconfirmed_again",
];

#[test]
fn histories_keep_each_committed_message_once_and_streams_have_no_gap_for_all_seeds() {
    let kinds = listed(include_str!("../../../src/simulator/tested_seeds.txt"));
    let kinds = Vec::from_iter(kinds.map(|(first, _)| first).filter(|it| *it >= SEEDS));
    assert_met(&pass_kinds(&kinds, &EXERCISED), &EXERCISED);
}

#[test]
fn planted_bugs_in_histories_are_found() {
    for (planted, verdict) in [
        (Planted::ForgetsStoredOffsets, "again, or before"),
        (Planted::SuspendsHistory, "lacks"),
        (Planted::KeepsHistoryTooLong, "exceeds"),
    ] {
        assert_found(planted, SEEDS..SEEDS + PLANTED_BUDGET, |seed| {
            violation(seed, planted).is_some_and(|it| it.what.contains(verdict))
        });
    }
}
