// SPDX-License-Identifier: Apache-2.0
//! The files of a journal: their order, torn and damaged records, compaction and transactions.

use hind_migration::Directory;

use crate::files::Files;
use crate::writer::*;

fn file(id: u64) -> JournalFile {
    JournalFile::new(id)
}

#[test]
fn files_are_read_by_their_ids_and_in_both_formats() {
    let journal = [
        file(9).send(30),
        JournalFile::of_format(1, 7).send(10),
        file(8).send(20),
    ];
    let files = broker(journal).with(Directory::Journal, "short.amq", vec![1; 15]);
    assert_eq!(files.import().bodies("q"), [10, 20, 30]);
}

#[test]
fn an_unknown_file_format_is_named() {
    let (why, skipped) = broker([file(1).send(10), JournalFile::of_format(3, 2)]).refusal();
    assert!(
        why.starts_with("journal/1.amq, offset 0: the header"),
        "{why}"
    );
    assert_eq!(skipped.bodies("q"), [10]);
}

#[test]
fn a_recycled_file_yields_no_record_of_its_earlier_use() {
    let stale = file(1).send(10).send(11).send(12).bytes;
    for padding in 0..80 {
        let mut recycled = file(5)
            .insert(20, padded_message(20, padding))
            .update(20, reference(Q));
        recycled.bytes.extend(&stale[recycled.bytes.len()..]);
        let imported = broker([recycled]).import();
        assert_eq!(imported.bodies("q"), [20]);
        assert_eq!(imported.summary.warnings, [""; 0]);
    }
}

#[test]
fn a_tail_that_is_torn_at_any_length_loses_only_its_transaction() {
    let before = file(5).send(10);
    let whole = before.clone().within(99).send(11).commit(2).bytes;
    let stale = file(1).send(100).send(101).send(102).send(103).bytes;
    for length in before.bytes.len()..whole.len() {
        for rest in [&[][..], &[0; 600], &stale[length..]] {
            let bytes = [&whole[..length], rest].concat();
            let is_whole = bytes.starts_with(&whole);
            let imported = broker([]).with(Directory::Journal, "0.amq", bytes).import();
            assert_eq!(
                imported.bodies("q"),
                [10, 11][..1 + usize::from(is_whole)],
                "{length}"
            );
        }
    }
}

#[test]
fn a_torn_tail_is_mentioned() {
    let mut torn = file(1).send(10).send(11);
    torn.bytes.pop();
    let warnings = broker([torn]).import().summary.warnings;
    assert!(warnings[0].starts_with("journal/0.amq ends with an incomplete record"));
}

#[test]
fn blocks_of_asynchronous_writes_are_no_damage() {
    for size in [512, 4_096, 131_072] {
        let first = file(1).padded(size, 0).send(10).padded(size, 0);
        let journal = first.send(11).padded(size, b'x').send(12);
        assert_eq!(broker([journal]).import().bodies("q"), [10, 11, 12]);
    }
}

#[test]
fn damage_to_the_frame_of_a_record_in_the_middle_is_named() {
    for block in [1, 512] {
        let before = file(1).send(10).insert(11, message(11));
        let with = before.clone().update(11, reference(Q));
        let (start, end) = (before.bytes.len(), with.bytes.len());
        // The operation and the file's id, the length of the payload, and the closing length.
        for at in (start..start + 5)
            .chain(start + 14..start + 18)
            .chain(end - 4..end)
        {
            let mut damaged = with.clone().padded(block, 0).send(12);
            damaged.bytes[at] ^= 0x40;
            let (why, skipped) = broker([damaged]).refusal();
            assert!(
                why.starts_with(&format!("journal/0.amq, offset {start}: ")),
                "{why}"
            );
            assert_eq!(skipped.bodies("q"), [10, 12]);
        }
    }
}

#[test]
fn a_zeroed_record_in_the_middle_is_damage() {
    let start = file(1).send(10).bytes.len();
    let mut damaged = file(1).send(10).send(11);
    damaged.bytes[start..].fill(0);
    assert_eq!(broker([damaged.send(12)]).refusal().1.bodies("q"), [10, 12]);
}

#[test]
fn a_reference_whose_message_is_missing_is_named() {
    let warnings = broker([file(2).update(10, reference(Q))])
        .import()
        .summary
        .warnings;
    assert!(warnings[0].contains("journal/0.amq, offset 16: message 10"));
    let prepared = file(2).within(90).update(10, reference(Q)).prepare(1, "x");
    let (why, _) = broker([prepared]).refusal();
    assert!(
        why.ends_with("message 10, whose record is missing"),
        "{why}"
    );
    let reclaimed = file(2).update(10, reference(Q)).delete(10);
    assert_eq!(broker([reclaimed]).import().summary.warnings, [""; 0]);
}

/// The old file has 10 and 11; its compacted form has 12 instead of 11, to tell the two apart.
fn compacting() -> (Files, Vec<u8>) {
    let compacted = file(1).send(10).send(12).bytes;
    let files = broker([file(1).send(10).send(11), file(2).send(20)])
        .with(Directory::Journal, "5.amq.cmp", compacted)
        .with(Directory::Journal, "6.amq.tmp", file(3).send(30).bytes);
    let names = |name: &str| [&int(1)[..], &[0, name.len() as u8], name.as_bytes()].concat();
    let lists = [names("0.amq"), names("5.amq.cmp"), int(0)].concat();
    (files, file(0).insert(1, (0, lists)).bytes)
}

const CONTROL: &str = "journal-rename-control.ctr";

#[test]
fn a_compaction_without_a_complete_control_file_has_not_happened() {
    let (files, control) = compacting();
    assert_eq!(files.clone().import().bodies("q"), [10, 11, 20]);
    for length in 0..control.len() {
        let files = files
            .clone()
            .with(Directory::Journal, CONTROL, control[..length].to_vec());
        assert_eq!(files.import().bodies("q"), [10, 11, 20]);
    }
}

#[test]
fn a_compaction_with_a_control_file_is_finished_from_any_step() {
    let (files, control) = compacting();
    let mut files = files.with(Directory::Journal, CONTROL, control);
    assert_eq!(files.clone().import().bodies("q"), [10, 12, 20]);
    files.files.retain(|name, _| name.path != "0.amq");
    assert_eq!(files.clone().import().bodies("q"), [10, 12, 20]);
    files.files.retain(|name, _| name.path != "5.amq.cmp");
    let renamed = files.with(Directory::Journal, "5.amq", file(1).send(10).send(12).bytes);
    assert_eq!(renamed.import().bodies("q"), [10, 12, 20]);
}

#[test]
fn only_committed_transactions_take_effect() {
    let journal = file(1).send(10).send(11).send(12);
    let journal = journal
        .within(90)
        .send(20)
        .update(10, acknowledge(Q))
        .commit(3);
    let journal = journal
        .within(91)
        .send(21)
        .update(11, acknowledge(Q))
        .rollback();
    let journal = journal.within(92).send(22).delete(11);
    let imported = broker([journal.within(93).delete(12).commit(1)]).import();
    assert_eq!(imported.bodies("q"), [11, 20]);
    assert_eq!(imported.count("unfinished transactions rolled back"), 1);
}

#[test]
fn a_commit_counts_only_the_records_in_its_own_file() {
    let first = file(1).within(90).send(10).within(91).send(11);
    let second = file(2).within(90).send(12).commit(2).within(91).commit(0);
    assert_eq!(broker([first, second]).import().bodies("q"), [10, 12, 11]);
}

#[test]
fn a_transaction_that_lacks_a_record_is_named() {
    let open = file(1).send(10).within(90).send(11);
    for journal in [open.clone().commit(3), open.prepare(3, "x")] {
        let (why, skipped) = broker([journal]).refusal();
        assert!(why.contains("transaction 90 does not have"), "{why}");
        assert_eq!(skipped.bodies("q"), [10]);
        assert!(skipped.state.prepared.is_empty());
    }
}

#[test]
fn deletions_hold_after_a_long_journal_is_pruned() {
    let first = (100..66_000).fold(
        file(1).send(10).send(11).send(12).delete(10),
        JournalFile::delete,
    );
    assert_eq!(
        broker([first, file(2).delete(12)]).import().bodies("q"),
        [11]
    );
}

#[test]
fn an_unknown_record_type_is_named_unless_the_record_is_deleted() {
    let unknown = || (99, vec![1, 2]);
    for files in [
        broker([file(1).insert(10, unknown())]),
        broker([file(1).within(90).insert(10, unknown()).prepare(1, "x")]),
        broker([]).with_bindings(bindings().insert(10, unknown())),
    ] {
        assert!(
            files
                .refusal()
                .0
                .ends_with("record 10 has the unknown type 99")
        );
    }
    let deleted = broker([file(1).insert(10, unknown()).delete(10)]);
    assert_eq!(deleted.import().summary.skipped_count, 0);
}
