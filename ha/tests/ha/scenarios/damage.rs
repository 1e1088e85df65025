// SPDX-License-Identifier: Apache-2.0
//! Damaged, missing and restored files, on a single broker and in a pair.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::request::{Completion, Segment};
use hind_engine::journal::{Level, Manifest};
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::identity::TailState;
use hind_ha::input::{Input, Operation};
use hind_ha::integrity::Integrity;
use hind_ha::pair::{HaEvent, Role};
use hind_ha::peer::{Message, PeerRequest};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::Outcome;

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};
use crate::harness::pairs::{Pair, settings};

const PRIMARY: usize = 0;
const BACKUP: usize = 1;

fn small(mut settings: Settings) -> Settings {
    settings.journal.file_size = 4096;
    settings
}

/// A pair in sync, whose brokers know each other's address.
fn pair() -> Pair {
    let mut pair = Pair::with(|primary| {
        let mut settings = small(settings(primary));
        let pair = settings.pair.as_mut().expect("it exists");
        let address = |primary| Arc::from(if primary { "primary:1" } else { "backup:1" });
        (pair.address, pair.peer_address) = (address(primary), Some(address(!primary)));
        settings
    });
    pair.pass(500);
    pair
}

/// Sends messages with the bodies `first..end` to `q`: about 19 fit in a segment.
fn fill(broker: &mut Broker, first: usize, end: usize) {
    broker.connect(1, "a");
    for number in first..end {
        let mut message = message("q", &format!("{number:050}"));
        message.durable = true;
        broker.send(1, message, Some(Anycast));
    }
    broker.input(Input::Disconnected(hind_model::id::ConnectionId(1)));
}

fn fill_pair(pair: &mut Pair, side: usize, first: usize, end: usize) {
    fill(&mut pair.brokers[side], first, end);
    pair.pass(1_500);
}

/// The numbers of the messages on `q`, sorted.
fn numbers(broker: &Broker) -> Vec<usize> {
    let queue = broker.node.engine().state().queues.named("q");
    let bodies = queue.into_iter().flat_map(|queue| queue.entries());
    let mut numbers: Vec<usize> = bodies
        .map(|(_, entry)| match &entry.message.body {
            hind_model::message::Body::Inline(body) => {
                String::from_utf8_lossy(body).parse().expect("it exists")
            }
            large => panic!("{large:?}"),
        })
        .collect();
    numbers.sort_unstable();
    numbers
}

/// Lets time pass and links open until both are in sync; then both must hold exactly these messages.
#[track_caller]
fn heals(pair: &mut Pair, expected: impl IntoIterator<Item = usize>) {
    let is_whole = |pair: &Pair| {
        let mut roles = pair.brokers.iter().map(|it| it.node.role());
        roles.any(|role| matches!(role, Some(Role::Replica { counted: true })))
    };
    for _ in 0..100 {
        if !pair.is_linked() {
            pair.connect();
        }
        pair.pass(100);
        if is_whole(pair) {
            break;
        }
    }
    assert!(
        is_whole(pair),
        "{:#?}",
        pair.brokers.each_ref().map(|it| &it.ha_events)
    );
    let expected: Vec<usize> = expected.into_iter().collect();
    assert_eq!(
        pair.brokers.each_ref().map(numbers),
        [expected.clone(), expected]
    );
}

fn events(broker: &Broker) -> impl Iterator<Item = &Integrity> {
    broker.ha_events.iter().filter_map(|turning| match turning {
        HaEvent::Integrity(event) => Some(event),
        _ => None,
    })
}

/// The data directory of a stopped broker.
#[derive(Clone, Default)]
struct Copy(BTreeMap<Segment, Vec<u8>>, Option<Bytes>, Option<Vec<u8>>);

impl Copy {
    fn of(broker: &Broker) -> Self {
        Self(
            broker.files.clone(),
            broker.state.clone(),
            broker.manifest.clone(),
        )
    }

    fn restore(self, broker: &mut Broker) {
        (broker.files, broker.state, broker.manifest) = (self.0, self.1, self.2);
    }
}

type Fault = fn(&mut Broker);

fn nth(broker: &mut Broker, at: usize) -> &mut Vec<u8> {
    broker.files.values_mut().nth(at).expect("it exists")
}

/// Faults of one journal file; each with the number of the segment that it hits, of five.
const FAULTS: [(Fault, u64); 6] = [
    (|it| drop(it.files.pop_first()), 1),
    (|it| drop(it.files.remove(&Segment(3))), 3),
    (|it| drop(it.files.pop_last()), 5),
    (|it| nth(it, 1)[2_000] ^= 4, 2),
    (|it| nth(it, 0).truncate(1_000), 1),
    (|it| nth(it, 4).truncate(64), 5),
];
const MESSAGES: usize = 85;

#[test]
fn a_single_broker_refuses_a_journal_that_lacks_any_file_and_names_it() {
    for (fault, segment) in FAULTS {
        let mut broker = Broker::start(small(Settings::default()));
        fill(&mut broker, 0, MESSAGES);
        assert_eq!(broker.files.len(), 5);
        let intact = Copy::of(&broker);
        fault(&mut broker);
        broker.refuses_to_start(&Segment(segment).file_name());
        assert_eq!((&broker.state, &broker.manifest), (&intact.1, &intact.2));
    }
}

#[test]
fn a_lost_damaged_or_old_node_state_is_replaced_by_its_copy() {
    let mut broker = Broker::start(Settings::default());
    let old = broker.state.clone();
    let identity = broker.node.identity().expect("it exists").clone();
    for (epoch, state) in (3..)
        .step_by(2)
        .zip([None, Some(Bytes::from_static(b"HINDNODE")), old])
    {
        broker.crash_and_restart();
        broker.state = state;
        broker.crash_and_restart();
        let now = broker.node.identity().expect("it exists");
        assert_eq!(
            (now.node_id, now.broker_id, now.epoch),
            (identity.node_id, identity.broker_id, epoch)
        );
        assert!(events(&broker).any(|it| matches!(it, Integrity::StateRestored(_))));
    }
}

#[test]
fn a_manifest_that_an_older_release_has_not_kept_current_is_ignored() {
    let mut broker = Broker::start(small(Settings::default()));
    fill(&mut broker, 0, MESSAGES);
    let stale = broker.manifest.clone();
    broker.crash_and_restart();
    broker.connect(2, "a");
    broker.consume(2, 1, "q", Some(Anycast));
    for delivery in 1..=MESSAGES as u64 {
        broker.settle(2, 1, delivery, Outcome::Accepted);
    }
    assert!(!broker.files.contains_key(&Segment(1)));
    broker.manifest = stale;
    broker.crash_and_restart();
    assert!(events(&broker).eq(&[Integrity::ManifestCreated(Level::INITIAL)]));
}

#[test]
fn data_of_a_higher_level_is_refused_unchanged_also_in_a_pair() {
    let mut pair = pair();
    pair.kill(BACKUP);
    let backup = &mut pair.brokers[BACKUP];
    let manifest = backup.manifest.as_mut().expect("it exists");
    manifest[8] = 99;
    let checksum = crc32c::crc32c(&[&manifest[..12], &manifest[16..64]].concat());
    manifest[12..16].copy_from_slice(&checksum.to_le_bytes());
    let before = Copy::of(backup);
    backup.refuses_to_start("format level 99");
    assert!((&backup.files, &backup.state, &backup.manifest) == (&before.0, &before.1, &before.2));
}

#[test]
fn the_scrub_finds_rot_and_a_serving_broker_rewrites_its_journal_from_memory() {
    for (fault, _) in FAULTS {
        let mut broker = Broker::start(small(Settings::default()));
        fill(&mut broker, 0, MESSAGES);
        fault(&mut broker);
        if let Some(newest) = broker.files.get_mut(&Segment(5)) {
            // A write extends a truncated file.
            newest.resize(4096, 0);
        }
        (0..40).for_each(|_| broker.pass(100));
        assert_eq!(events(&broker).last(), Some(&Integrity::JournalRewritten));
        let manifest =
            Manifest::decode(broker.manifest.as_ref().expect("it exists")).expect("it exists");
        assert_eq!(broker.files.keys().next(), Some(&manifest.oldest));
        broker.crash_and_restart();
        assert_eq!(numbers(&broker), Vec::from_iter(0..MESSAGES));
    }
}

#[test]
fn a_damaged_broker_is_repaired_from_its_peer_whether_that_serves_or_crashed_with_it() {
    for (fault, _) in FAULTS {
        for (side, both) in [
            (PRIMARY, false),
            (PRIMARY, true),
            (BACKUP, false),
            (BACKUP, true),
        ] {
            let mut pair = pair();
            fill_pair(&mut pair, PRIMARY, 0, MESSAGES);
            if both {
                pair.forget_link();
                pair.brokers[1 - side].crash_and_come_up();
            }
            pair.kill(side);
            fault(&mut pair.brokers[side]);
            pair.restart(side);
            heals(&mut pair, 0..MESSAGES);
            assert_eq!(pair.brokers[side].tails, ["oldreplica.1"]);
        }
    }
}

#[test]
fn the_tail_of_a_damaged_broker_is_merged_into_its_stale_peer() {
    for (fault, _) in &FAULTS[..2] {
        let mut pair = pair();
        fill_pair(&mut pair, PRIMARY, 0, MESSAGES);
        pair.kill(BACKUP);
        pair.pass(2_000);
        let primary = &mut pair.brokers[PRIMARY];
        fill(primary, MESSAGES, 150);
        primary.connect(2, "a");
        primary.consume(2, 1, "q", Some(Anycast));
        for delivery in 1..=3 {
            primary.settle(2, 1, delivery, Outcome::Accepted);
        }
        fault(primary);
        primary.crash_and_come_up();
        primary.input(Input::Operator(Operation::Force));
        assert_eq!(events(primary).last(), Some(&Integrity::DamagedNotForced));
        pair.restart(BACKUP);
        heals(&mut pair, 3..150);
        let kept = &pair.brokers[PRIMARY]
            .node
            .identity()
            .expect("it exists")
            .set_aside;
        assert_eq!(
            kept[0].state,
            TailState::Merged,
            "the backup had all that was damaged"
        );
    }
}

#[test]
fn a_replica_that_finds_rot_copies_the_journal_again() {
    let mut pair = pair();
    fill_pair(&mut pair, PRIMARY, 0, MESSAGES);
    nth(&mut pair.brokers[BACKUP], 1)[2_000] ^= 4;
    pair.pass(10_000);
    heals(&mut pair, 0..MESSAGES);
    assert_eq!(pair.brokers[BACKUP].tails, ["oldreplica.1"]);
    pair.kill(BACKUP);
    pair.restart(BACKUP);
    assert_eq!(events(&pair.brokers[BACKUP]).next(), None);
}

#[test]
fn rot_in_the_active_journal_does_not_keep_a_new_backup_out() {
    let mut pair = pair();
    pair.kill(BACKUP);
    pair.pass(20_000);
    fill(&mut pair.brokers[PRIMARY], 0, MESSAGES);
    nth(&mut pair.brokers[PRIMARY], 1)[2_000] ^= 4;
    pair.restart(BACKUP);
    let found = events(&pair.brokers[PRIMARY]).next().cloned();
    assert!(
        matches!(found, Some(Integrity::JournalRot { what, .. }) if what.contains("hind-data-2.hjn"))
    );
    heals(&mut pair, 0..MESSAGES);
}

#[test]
fn a_wiped_primary_asks_its_backup_and_keeps_the_node_id() {
    for backup_serves in [true, false] {
        let mut pair = pair();
        fill_pair(&mut pair, PRIMARY, 0, 30);
        let node_id = pair.brokers[PRIMARY]
            .node
            .identity()
            .expect("it exists")
            .node_id;
        if !backup_serves {
            pair.forget_link();
            pair.brokers[BACKUP].crash_and_come_up();
        }
        pair.kill(PRIMARY);
        Copy::default().restore(&mut pair.brokers[PRIMARY]);
        pair.restart(PRIMARY);
        heals(&mut pair, 0..30);
        assert_eq!(pair.brokers[PRIMARY].host_commands, [HostCommand::Ajar]);
        assert_eq!(
            pair.brokers[PRIMARY]
                .node
                .identity()
                .expect("it exists")
                .node_id,
            node_id
        );
    }
}

#[test]
fn a_wiped_primary_that_served_before_its_backup_came_gets_the_backups_messages() {
    for backup_was_last in [true, false] {
        let mut pair = pair();
        fill_pair(&mut pair, PRIMARY, 0, 30);
        pair.kill(if backup_was_last { PRIMARY } else { BACKUP });
        pair.pass(2_000);
        pair.kill(BACKUP);
        Copy::default().restore(&mut pair.brokers[PRIMARY]);
        pair.start_alone(PRIMARY);
        fill(&mut pair.brokers[PRIMARY], 30, 40);
        pair.start_alone(BACKUP);
        heals(&mut pair, 0..40);
    }
}

#[test]
fn what_a_restored_primary_lacks_is_merged_from_its_backup() {
    // A copy of a stopped broker, or a snapshot of a running one. It serves more records than the backup has.
    for is_snapshot in [false, true] {
        let mut pair = pair();
        fill_pair(&mut pair, PRIMARY, 0, 10);
        if !is_snapshot {
            pair.kill(BACKUP);
            pair.pass(2_000);
        }
        let copy = Copy::of(&pair.brokers[PRIMARY]);
        if !is_snapshot {
            pair.start_alone(PRIMARY);
            pair.restart(BACKUP);
        }
        fill_pair(&mut pair, PRIMARY, 10, 20);
        pair.forget_link();
        pair.kill(BACKUP);
        copy.restore(&mut pair.brokers[PRIMARY]);
        pair.start_alone(PRIMARY);
        pair.brokers[PRIMARY].input(Input::Operator(Operation::Force));
        fill(&mut pair.brokers[PRIMARY], 20, 50);
        pair.restart(BACKUP);
        heals(&mut pair, 0..50);
    }
}

/// Adds and removes messages until compaction has released the first segment. Returns the first copy from before that
/// which overlaps the compacted journal.
fn copy_before_compaction(broker: &mut Broker) -> Copy {
    broker.connect(1, "a");
    let mut copies = Vec::new();
    for _ in 0..1_000 {
        copies.push((broker.node.storage().appended(), Copy::of(broker)));
        let mut garbage = message("garbage", &"x".repeat(200));
        garbage.durable = true;
        broker.send(1, garbage, Some(Anycast));
        let purge = request("queue.garbage", &Ask::Operation("removeAllMessages", ""));
        broker.send(1, purge, None);
        let oldest = broker.node.storage().oldest();
        if oldest.0 > 1 {
            let overlapping = copies.into_iter().find(|(end, _)| oldest <= *end);
            return overlapping.expect("a copy ends in a segment that stays").1;
        }
    }
    panic!("the journal is not compacted");
}

/// Links the brokers, and drops the link when the backup has got so many parts of the journal. `false`: there are fewer.
fn interrupt_copy(pair: &mut Pair, mut parts: usize) -> bool {
    pair.brokers[BACKUP].crash_and_come_up();
    pair.revive(BACKUP);
    while let Some(side) = (0..2).find(|side| !pair.brokers[*side].peers.is_empty()) {
        let request = pair.brokers[side].peers.remove(0);
        parts -= usize::from(matches!(request, PeerRequest::Say(_, Message::Records(_))));
        pair.carry(side, request);
        if parts == 0 {
            pair.forget_link();
            return true;
        }
    }
    false
}

#[test]
fn d9_an_interrupted_first_copy_never_serves_and_is_not_continued_from_a_restored_primary() {
    for parts in 1.. {
        let mut pair = pair();
        pair.kill(BACKUP);
        pair.pass(2_000);
        Copy::default().restore(&mut pair.brokers[BACKUP]);
        fill(&mut pair.brokers[PRIMARY], 0, 30);
        let copy = copy_before_compaction(&mut pair.brokers[PRIMARY]);
        if !interrupt_copy(&mut pair, parts) {
            assert!(parts > 2, "the journal has several parts");
            break;
        }
        pair.kill(PRIMARY);
        pair.start_alone(BACKUP);
        pair.pass(10_000);
        assert!(!pair.brokers[BACKUP].node.activation().serves());
        copy.restore(&mut pair.brokers[PRIMARY]);
        // Another compaction would send the backup what it lacks.
        pair.brokers[PRIMARY]
            .settings
            .base
            .journal
            .compact_min_files = 0;
        pair.start_alone(PRIMARY);
        pair.restart(BACKUP);
        heals(&mut pair, 0..30);
        pair.pass(500);
        pair.kill(PRIMARY);
        assert!(pair.brokers[BACKUP].node.activation().serves());
        pair.start_alone(BACKUP);
        assert_eq!(numbers(&pair.brokers[BACKUP]), Vec::from_iter(0..30));
    }
}

#[test]
fn d9_a_merge_with_a_broker_that_was_forced_during_its_first_copy_keeps_every_message() {
    for parts in 1.. {
        let mut pair = pair();
        pair.kill(BACKUP);
        pair.pass(2_000);
        Copy::default().restore(&mut pair.brokers[BACKUP]);
        fill(&mut pair.brokers[PRIMARY], 0, 30);
        copy_before_compaction(&mut pair.brokers[PRIMARY]);
        if !interrupt_copy(&mut pair, parts) {
            assert!(parts > 2, "the journal has several parts");
            break;
        }
        pair.kill(PRIMARY);
        pair.force(BACKUP);
        let twice = numbers(&pair.brokers[BACKUP]);
        pair.start_alone(PRIMARY);
        let mut expected = Vec::from_iter((0..30).chain(twice));
        expected.sort_unstable();
        heals(&mut pair, expected);
    }
}

/// The backup was forced while the primary, now alone, is writing `node.state`.
fn split_while_the_primary_writes() -> Pair {
    let mut pair = pair();
    fill_pair(&mut pair, PRIMARY, 0, 5);
    pair.forget_link();
    pair.force(BACKUP);
    fill(&mut pair.brokers[BACKUP], 5, 10);
    pair.brokers[PRIMARY].hold_state = true;
    pair.pass(4_000);
    assert!(!pair.brokers[PRIMARY].hold_state);
    // The backup gives way and starts again.
    pair.connect();
    pair.open_link();
    pair
}

#[test]
fn a_merge_that_is_offered_while_the_active_broker_writes_its_state_is_taken_up() {
    let mut pair = split_while_the_primary_writes();
    pair.exchange();
    assert!(matches!(
        pair.brokers[BACKUP].node.role(),
        Some(Role::Merging { .. })
    ));
    pair.brokers[PRIMARY].input(Input::Disk(Completion::StateWritten));
    pair.exchange();
    assert_eq!(numbers(&pair.brokers[PRIMARY]), Vec::from_iter(0..10));
}

#[test]
fn a_merge_whose_offer_is_not_answered_begins_again() {
    let mut pair = split_while_the_primary_writes();
    pair.brokers[PRIMARY].input(Input::Disk(Completion::StateWritten));
    for request in std::mem::take(&mut pair.brokers[PRIMARY].peers) {
        pair.carry(PRIMARY, request);
    }
    let said = &mut pair.brokers[BACKUP].peers;
    assert!(matches!(
        said.pop(),
        Some(PeerRequest::Say(_, Message::Tail(_)))
    ));
    heals(&mut pair, 0..10);
}

#[test]
fn a_broker_without_node_state_and_its_copy_rebuilds_its_history_and_doubles_nothing() {
    for side in [PRIMARY, BACKUP] {
        let mut pair = pair();
        fill_pair(&mut pair, PRIMARY, 0, 30);
        pair.kill(1 - side);
        pair.pass(2_000);
        fill(&mut pair.brokers[side], 30, 40);
        pair.kill(side);
        let broker = &mut pair.brokers[side];
        (broker.state, broker.manifest) = (Some(Bytes::from_static(b"HINDNODE")), None);
        broker.crash_and_come_up();
        assert!(matches!(
            events(broker).next(),
            Some(Integrity::StateLost(_))
        ));
        broker.peers.clear();
        pair.revive(side);
        pair.restart(1 - side);
        heals(&mut pair, 0..40);
    }
}

#[test]
fn a_batch_that_is_stored_after_a_failure_releases_no_segment_of_the_manifest() {
    use hind_engine::journal::request::Completion;
    let mut broker = Broker::start(small(Settings::default()));
    broker.connect(1, "a");
    broker.consume(1, 1, "q", Some(Anycast));
    // Each round ends with the failure, so one of them meets the batch that allows a release.
    for _ in 0..MESSAGES {
        broker.hold_disk = true;
        broker.send(1, message("q", &"x".repeat(2_000)), Some(Anycast));
        broker.send(
            1,
            request("queue.q", &Ask::Operation("removeAllMessages", "")),
            None,
        );
        broker.input(Input::Disk(Completion::Failed(
            "cannot write a page".into(),
        )));
        broker.release_disk();
        broker.crash_and_restart();
        broker.connect(1, "a");
    }
    assert!(!broker.files.contains_key(&Segment(1)));
}
