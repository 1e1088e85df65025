// SPDX-License-Identifier: Apache-2.0
//! Addresses, queues and their options.

use std::time::Duration;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};

use crate::files::Imported;
use crate::writer::*;

fn import(file: JournalFile) -> Imported {
    broker([]).with_bindings(file).import()
}

fn options(imported: &Imported) -> QueueOptions {
    let queue = imported.state.queues.named("q").expect("it exists");
    QueueOptions::from_record(&queue.record.options)
}

/// The fields of a queue, grouped by the version of Artemis that has added them.
fn all_fields() -> Vec<Vec<u8>> {
    let first = [
        text("q"),
        text("a"),
        some_text("n > 1"),
        some_text("user=ü;"),
        vec![1],
    ];
    vec![
        first.concat(),
        [int(3), vec![1, 1]].concat(),
        vec![1],
        vec![0],
        vec![1],
        int(4),
        long(5),
        some_text("key"),
        vec![1],
        vec![1],
        int(6),
        vec![1],
        long(7),
        long(u64::MAX),
        some_text("first"),
        long(8),
        vec![0],
        vec![1],
        vec![0],
    ]
}

#[test]
fn an_update_replaces_every_attribute_of_a_queue() {
    let updated = bindings().within(90).update(Q, (21, all_fields().concat()));
    let imported = import(updated.commit(1));
    let record = &imported.state.queues.named("q").expect("it exists").record;
    assert_eq!(
        (record.id, record.address),
        (QueueId(Q), AddressId(ADDRESS))
    );
    assert_eq!((&*record.filter, &*record.user), ("n > 1", "ü"));
    assert_eq!(
        (record.routing, record.auto_created),
        (RoutingType::Anycast, true)
    );
    let expected = QueueOptions {
        max_consumers: Some(3),
        purge_on_no_consumers: true,
        enabled: false,
        exclusive: true,
        last_value_key: Some("key".into()),
        last_value: true,
        non_destructive: true,
        consumers_before_dispatch: 4,
        delay_before_dispatch: Some(Duration::from_millis(5)),
        group_rebalance: true,
        group_rebalance_pause_dispatch: true,
        group_buckets: Some(6),
        group_first_key: Some("first".into()),
        ring_size: Some(8),
        auto_delete: Some(true),
        auto_delete_delay: Some(Duration::from_millis(7)),
        auto_delete_message_count: Some(u64::MAX),
        configuration_managed: true,
    };
    assert_eq!(options(&imported), expected);
}

#[test]
fn an_older_queue_record_ends_earlier_and_leaves_the_defaults() {
    assert_eq!(options(&import(bindings())), QueueOptions::default());
    let fields = all_fields();
    for count in 1..fields.len() {
        let options = options(&import(
            bindings().update(Q, (21, fields[..count].concat())),
        ));
        assert_eq!(
            (options.exclusive, options.enabled),
            (count > 2, count <= 16)
        );
    }
}

#[test]
fn a_pause_holds_until_its_record_is_deleted() {
    let pause = |kind, id| (kind, [long(id), vec![0, 0]].concat());
    let file = bindings()
        .insert(10, pause(46, ADDRESS))
        .insert(11, pause(22, Q));
    let state = import(file.insert(12, pause(22, R)).delete(12)).state;
    let paused = Vec::from_iter(state.queues.iter().map(|it| it.record.paused));
    assert_eq!(paused, [true, false]);
    assert!(
        state
            .addresses
            .named("a")
            .is_some_and(|it| it.record.paused)
    );
}

#[test]
fn a_queue_without_an_address_record_gets_one_above_the_counter() {
    let state = import(bindings().delete(ADDRESS)).state;
    let address = &state.addresses.named("a").expect("it is created").record;
    assert!(address.id.0 > COUNTER && address.multicast && !address.anycast);
}

#[test]
fn a_second_queue_of_one_name_is_renamed() {
    let imported = import(
        bindings()
            .insert(10, queue("q", "a"))
            .insert(11, queue("q-0", "a")),
    );
    let id = imported.state.queues.named("q-1").map(|it| it.id());
    assert_eq!(
        (id, imported.summary.warnings.len()),
        (Some(QueueId(10)), 1)
    );
}

#[test]
fn a_mirror_queue_and_a_filter_that_does_not_parse_get_warnings() {
    let filtered = [text("q"), text("a"), some_text("n >"), vec![0, 0]].concat();
    let mirror = queue("$ACTIVEMQ_ARTEMIS_MIRROR_b", "$ACTIVEMQ_ARTEMIS_MIRROR_b");
    let imported = import(bindings().update(Q, (21, filtered)).insert(10, mirror));
    let [filter, mirror] = &imported.summary.warnings[..] else {
        panic!("{:?}", imported.summary.warnings);
    };
    assert!(filter.contains("filter") && mirror.contains("mirror"));
}
