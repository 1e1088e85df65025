// SPDX-License-Identifier: Apache-2.0
//! The messages of the journal on their queues, duplicate ids and XA branches.

use hind_engine::journal::record::Heuristic;
use hind_migration::Directory;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::properties::{ROUTE_TO, Value};

use crate::files::NOW;
use crate::writer::*;

fn file() -> JournalFile {
    JournalFile::new(1)
}

#[test]
fn a_message_keeps_its_id_and_stays_on_the_queues_that_have_not_acknowledged_it() {
    let journal = file()
        .send(10)
        .update(10, reference(R))
        .update(10, acknowledge(Q));
    let journal = journal.send(11).send(12).delete(12).insert(13, message(13));
    let imported = broker([journal.insert(14, message(14)).update(14, reference(77))]).import();
    assert_eq!(
        (imported.bodies("q"), imported.bodies("r")),
        (vec![11], vec![10])
    );
    assert_eq!(imported.messages("q")[0].id, MessageId(11));
    assert_eq!(imported.count("messages of deleted queues left out"), 1);
}

#[test]
fn messages_are_renumbered_on_the_queue_where_commits_have_overtaken_them() {
    let journal = file()
        .within(90)
        .send(10)
        .outside()
        .send(11)
        .within(90)
        .commit(2)
        .send(12);
    let imported = broker([journal.insert(13, message(13)).update(13, reference(R))]).import();
    assert_eq!(imported.bodies("q"), [11, 10, 12]);
    assert!(imported.messages("q")[1].id.0 > COUNTER);
    assert_eq!(imported.messages("r")[0].id, MessageId(13));
}

#[test]
fn the_last_delivery_count_and_a_future_schedule_are_kept_for_their_queue() {
    let count = |count| (34, [long(Q), int(count)].concat());
    let schedule = |queue, at| (36, [long(queue), long(at)].concat());
    let journal = file()
        .send(10)
        .update(10, reference(R))
        .update(10, count(1))
        .update(10, count(2));
    let journal = journal
        .update(10, schedule(Q, NOW + 1))
        .update(10, schedule(R, NOW));
    let imported = broker([journal]).import();
    let entries = imported.state.queues.iter().flat_map(|it| it.entries());
    let marks = Vec::from_iter(entries.map(|(_, it)| (it.attempts, it.scheduled)));
    assert_eq!(marks, [(2, NOW + 1), (0, 0)]);
    assert_eq!(imported.summary.queues[0].scheduled, 1);
}

#[test]
fn messages_across_the_blocks_of_a_file_are_whole() {
    let ids = 10..40;
    let send = |file: JournalFile, id| {
        file.insert(id, padded_message(id, 30_000))
            .update(id, reference(Q))
    };
    let imported = broker([ids.clone().fold(file(), send)]).import();
    assert_eq!(imported.bodies("q"), Vec::from_iter(ids));
}

#[test]
fn a_large_message_needs_its_file_only_while_it_is_on_a_queue() {
    let journal = file()
        .insert(10, large_message(10))
        .update(10, reference(Q))
        .send(11);
    let (why, skipped) = broker([journal.clone()]).refusal();
    assert!(why.starts_with("large-messages/10.msg"), "{why}");
    assert_eq!(skipped.bodies("q"), [11]);
    let files = broker([journal.clone()]).with(Directory::LargeMessages, "10.msg", b"10".into());
    assert_eq!(files.import().bodies("q"), [10, 11]);
    assert_eq!(
        broker([journal.update(10, acknowledge(Q))])
            .import()
            .bodies("q"),
        [11]
    );
}

#[test]
fn a_malformed_message_is_named() {
    let journal = file()
        .insert(10, (45, vec![9]))
        .update(10, reference(Q))
        .send(11);
    let (why, skipped) = broker([journal]).refusal();
    assert!(
        why.starts_with("journal/0.amq, offset 16: message 10"),
        "{why}"
    );
    assert_eq!(skipped.bodies("q"), [11]);
}

#[test]
fn a_text_duplicate_id_becomes_utf_8_and_a_doubtful_one_is_kept_in_both_forms() {
    let utf_16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let journal = file()
        .insert(11, duplicate_id("a", &utf_16("grün-1")))
        .insert(12, duplicate_id("a", &long(5)))
        .insert(13, duplicate_id("a", &utf_16("価格")));
    let imported = broker([journal]).import();
    let of_address = imported.state.duplicates.iter().filter(|it| &**it.0 == "a");
    assert_eq!(
        Vec::from_iter(of_address.map(|it| it.2.to_vec())),
        ["価格".into(), "grün-1".into(), long(5), utf_16("価格")]
    );
}

#[test]
fn duplicate_ids_keep_their_age_and_those_of_bridges_their_node() {
    let of_bridge = [vec![0xab; 16], long(5)].concat();
    let journal = file()
        .insert(12, duplicate_id("a", b"old"))
        .insert(11, duplicate_id("a", b"new"));
    let journal = journal
        .insert(13, duplicate_id("gone", b"x"))
        .insert(14, duplicate_id("BRIDGE.a", &of_bridge));
    let imported = broker([journal]).import();
    let caches = &imported.state.duplicates;
    let of_address = caches.iter().filter(|it| &**it.0 == "a");
    assert_eq!(Vec::from_iter(of_address.map(|it| it.2)), ["old", "new"]);
    assert!(caches.contains(&format!("::*/{}/", "ab".repeat(16)), &long(5)));
    assert!(imported.summary.warnings[0].starts_with("1 duplicate ids belong to no"));
}

#[test]
fn a_prepared_branch_holds_its_sends_with_their_queues_and_its_acknowledgements() {
    let journal = file()
        .send(11)
        .send(10)
        .within(90)
        .send(20)
        .update(20, reference(R));
    let imported = broker([journal.update(10, acknowledge(Q)).prepare(4, "x")]).import();
    assert_eq!(imported.bodies("q"), [11, 10]);
    let (record, branch) = imported
        .state
        .prepared
        .iter()
        .next()
        .expect("it is in doubt");
    assert_eq!(
        (&*record.xid.global, &*record.xid.branch),
        (&b"x"[..], &b"branch"[..])
    );
    assert_eq!(
        record.acknowledged,
        [(QueueId(Q), imported.messages("q")[1].id)]
    );
    let sent = branch.messages().next().expect("it sends");
    assert_eq!(imported.body(sent), 20);
    let queues = [long(Q), long(R)].concat();
    assert_eq!(sent.properties.get(ROUTE_TO), Some(Value::Bytes(&queues)));
}

#[test]
fn an_ended_branch_leaves_only_a_heuristic_outcome() {
    let journal = file()
        .within(90)
        .send(10)
        .prepare(2, "x")
        .within(91)
        .send(11)
        .prepare(2, "y");
    let journal = journal.within(90).commit(2).within(91).rollback();
    let imported = broker([journal.insert(12, (38, [xid("y"), vec![0]].concat()))]).import();
    assert_eq!(imported.bodies("q"), [10]);
    let outcomes = Vec::from_iter(imported.state.prepared.iter().map(|it| it.0.heuristic));
    assert_eq!(outcomes, [Some(Heuristic::RolledBack)]);
}

#[test]
fn acknowledgements_that_a_mirror_retries_get_a_warning() {
    let warnings = broker([file().insert(10, (53, vec![0]))])
        .import()
        .summary
        .warnings;
    assert!(warnings[0].starts_with("1 acknowledgements from a mirror"));
}
