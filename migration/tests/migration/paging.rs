// SPDX-License-Identifier: Apache-2.0
//! Pages, and the records of the journal that say what is left of them.

use hind_migration::Directory;
use hind_model::id::QueueId;

use crate::writer::*;

fn file() -> JournalFile {
    JournalFile::new(1)
}

fn on_both(id: u64) -> Vec<u8> {
    paged(message(id), None, &[Q, R])
}

#[test]
fn a_paged_message_stays_on_the_queues_that_have_not_consumed_it() {
    let complete = (42, page_acknowledge(R, 9, 2).1);
    let journal = file()
        .insert(50, page_acknowledge(Q, 9, 1))
        .insert(51, complete);
    let imported = broker([journal.insert(52, page_acknowledge(R, 10, -1))])
        .with_page(9, &[on_both(10), on_both(11)])
        .with_page(10, &[paged(message(12), None, &[R, 77]), on_both(13)])
        .import();
    assert_eq!(
        (imported.bodies("q"), imported.bodies("r")),
        (vec![10, 13], vec![12, 13])
    );
    assert_eq!(imported.summary.queues[0].paged, 2);
}

#[test]
fn pages_follow_the_journal_of_every_queue_of_their_address_whatever_the_ids() {
    let entries = [paged(message(11), None, &[R]), on_both(21), on_both(12)];
    let imported = broker([file().send(20)]).with_page(1, &entries).import();
    assert_eq!(
        (imported.bodies("q"), imported.bodies("r")),
        (vec![20, 21, 12], vec![11, 21, 12])
    );
    assert!(imported.paged[0].message.id > imported.messages("q")[0].id);
}

#[test]
fn a_paged_message_of_a_transaction_shares_its_outcome() {
    let journal = file()
        .within(90)
        .insert(50, page_transaction(90, 1))
        .commit(1);
    let journal = journal
        .within(91)
        .insert(51, page_transaction(91, 1))
        .rollback();
    let journal = journal
        .within(92)
        .insert(52, page_transaction(92, 1))
        .prepare(1, "x");
    let entries = [0, 1, 2, 3].map(|it| paged(message(10 + it), Some(90 + it), &[Q]));
    let imported = broker([journal]).with_page(1, &entries).import();
    assert_eq!(imported.bodies("q"), [10]);
    let sent = imported
        .state
        .prepared
        .iter()
        .flat_map(|it| it.1.messages());
    assert_eq!(Vec::from_iter(sent.map(|it| imported.body(it))), [12]);
}

#[test]
fn acknowledgements_of_a_non_durable_queue_do_not_use_up_a_page_transaction() {
    let journal = file()
        .insert(50, page_transaction(90, 1))
        .update(50, page_transaction(90, 1));
    let files = broker([journal]).with_page(1, &[paged(message(10), Some(90), &[Q, 77])]);
    assert_eq!(files.import().bodies("q"), [10]);
}

#[test]
fn a_paged_message_that_a_prepared_branch_has_acknowledged_moves_to_the_journal() {
    let journal = file()
        .within(90)
        .insert(50, page_acknowledge(Q, 1, 1))
        .prepare(1, "x");
    let imported = broker([journal])
        .with_page(1, &[10, 11, 12].map(on_both))
        .import();
    assert_eq!(
        (imported.bodies("q"), imported.bodies("r")),
        (vec![10, 11, 12], vec![10, 11, 12])
    );
    let (record, _) = imported
        .state
        .prepared
        .iter()
        .next()
        .expect("it is in doubt");
    let logged = Vec::from_iter(imported.state.logged_ids().map(|id| (QueueId(Q), id)));
    assert_eq!((logged.len(), &record.acknowledged), (1, &logged));
}

#[test]
fn a_large_paged_message_gets_its_body() {
    let files = broker([]).with_page(1, &[paged(large_message(10), None, &[Q])]);
    assert!(
        files
            .clone()
            .refusal()
            .0
            .starts_with("large-messages/10.msg")
    );
    let files = files.with(Directory::LargeMessages, "10.msg", b"10".into());
    assert_eq!(files.import().bodies("q"), [10]);
}

#[test]
fn a_page_that_is_torn_at_any_length_loses_only_its_last_entry() {
    let last = on_both(11);
    for length in 1..last.len() {
        for zeros in [0, last.len() - length] {
            let entries = [on_both(10), last[..length].to_vec(), vec![0; zeros]];
            let imported = broker([])
                .with_page(1, &entries)
                .with_page(2, &[on_both(12)])
                .import();
            assert_eq!(imported.bodies("q"), [10, 12], "{length}");
            assert_eq!(imported.summary.warnings.len(), 1);
        }
    }
}

#[test]
fn damage_to_the_frame_of_an_entry_in_the_middle_is_named() {
    let length = on_both(11).len();
    for at in [0, 1, 2, 3, 4, length - 1] {
        let mut entries = [10, 11, 12].map(on_both);
        entries[1][at] ^= 0x20;
        let (why, skipped) = broker([]).with_page(1, &entries).refusal();
        assert!(
            why.starts_with(&format!("paging/f/000000001.page, offset {length}: ")),
            "{why}"
        );
        assert_eq!(skipped.bodies("q"), [10]);
    }
}

#[test]
fn a_malformed_entry_matters_only_while_a_queue_may_need_it() {
    let entries = [paged((45, vec![9]), None, &[Q]), on_both(11)];
    let acknowledged = file().insert(50, page_acknowledge(Q, 1, 0));
    let (_, skipped) = broker([acknowledged.clone()])
        .with_page(1, &entries)
        .refusal();
    assert_eq!(skipped.bodies("q"), [11]);
    let consumed = broker([acknowledged.insert(51, page_acknowledge(R, 1, 0))]);
    assert_eq!(consumed.with_page(1, &entries).import().bodies("q"), [11]);
}

#[test]
fn pages_without_an_address_are_named() {
    let files = broker([]).with(Directory::Paging, "g/000000001.page", on_both(10));
    assert!(
        files
            .clone()
            .refusal()
            .0
            .starts_with("paging/g/address.txt")
    );
    let files = files.with(Directory::Paging, "g/address.txt", b"b\r\n".into());
    assert!(files.import().summary.warnings[0].starts_with("The address \"b\" has 1 pages"));
}

#[test]
fn a_page_is_read_a_mebibyte_at_a_time() {
    let ids = 10..110;
    let entries = Vec::from_iter(
        ids.clone()
            .map(|id| paged(padded_message(id, 33_333), None, &[Q])),
    );
    let mut files = broker([]).with_page(1, &entries);
    let imported = files.try_import(false).expect("it is readable");
    assert_eq!(imported.bodies("q"), Vec::from_iter(ids));
    assert_eq!(files.longest_read, 1 << 20);
}
