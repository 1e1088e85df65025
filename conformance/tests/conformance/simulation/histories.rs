// SPDX-License-Identifier: Apache-2.0
//! The depth runs in which addresses keep histories.

use super::{assert_met, pass_kinds};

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
    "cluster.failover",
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
    let kinds = [
        ("History", 8),
        ("History,Paging", 8),
        ("History,CoreInDepth", 4),
        ("History,AmqpInDepth", 4),
        ("History,Pair,Partition", 4),
        ("History,Paging,Pair,Partition,LostFiles,WipeBackup", 4),
    ];
    assert_met(&pass_kinds(&kinds, &EXERCISED), &EXERCISED);
}
