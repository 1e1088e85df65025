// SPDX-License-Identifier: Apache-2.0
//! A replica appends the active broker's records to its own journal and reaches the same state.

use bytes::Bytes;
use hind_engine::journal::record::{BranchStart, Key, Record, SettingKind, SettingRecord};
use hind_engine::journal::request::Batch;
use hind_engine::journal::{Position, Storage, StreamError};
use hind_model::id::{QueueId, SettingId};

use crate::journal::disk::{Disk, branch, settings};
use crate::journal::model::Model;
use crate::journal::random::{Random, seeds};
use crate::journal::session::{Session, message_on};

/// A replica with its disk.
pub struct Replica {
    pub storage: Storage,
    pub model: Model,
    pub disk: Disk,
}

impl Replica {
    pub fn new(file_size: u64) -> Self {
        Self {
            storage: Storage::new(settings(file_size)),
            model: Model::default(),
            disk: Disk::recycling(file_size as usize),
        }
    }

    pub fn follow(&mut self, piece: Bytes) -> Result<(), StreamError> {
        let model = &mut self.model;
        self.storage
            .follow(piece, &mut |live, _, record| model.apply(live, &record))
    }

    /// What is read back from its disk.
    pub fn recover(disk: Disk, file_size: u64) -> Self {
        let mut model = Model::default();
        let visit = &mut |live: &mut _, _, record: Record| model.apply(live, &record);
        let (storage, _) = disk.recover(settings(file_size), visit).expect("no damage");
        Self {
            storage,
            model,
            disk,
        }
    }
}

/// A batch as it arrives.
pub fn stream(batch: &Batch) -> Bytes {
    batch.stream().concat().into()
}

/// Cuts a stream between some of its records.
pub fn pieces(mut stream: Bytes, random: &mut Random) -> Vec<Bytes> {
    let mut pieces = vec![];
    let mut end = 0;
    while end < stream.len() {
        let length = u32::from_le_bytes(stream[end + 8..end + 12].try_into().expect("four"));
        end += (40 + length as usize).next_multiple_of(8);
        if random.one_in(3) {
            pieces.push(stream.split_to(end));
            end = 0;
        }
    }
    pieces.push(stream);
    pieces
}

#[test]
fn a_replica_has_what_the_active_broker_has_in_files_of_another_size() {
    for seed in seeds(30) {
        let mut active = Session::new(seed, 4096);
        active.lazy = seed % 3 == 0;
        let mut replica = Replica::new(3000 + 500 * (seed % 7));
        let size = replica.storage.settings().file_size;
        for _ in 0..150 {
            let batch = active.turn();
            if active.random.one_in(3) {
                active.sync();
            }
            let random = &mut active.random;
            let arrived = batch.map_or(vec![], |batch| pieces(stream(&batch), random));
            for piece in arrived {
                replica.follow(piece).expect("goes on");
                if random.one_in(2) {
                    replica.disk.turn(&mut replica.storage);
                }
            }
            assert!(replica.model == active.model, "seed {seed}");
            assert!(replica.storage.keys_to_compact(u64::MAX).is_empty());
        }
        replica.disk.turn(&mut replica.storage);
        assert_eq!(replica.storage.appended(), active.storage.appended());
        assert_eq!(replica.storage.stored(), active.storage.appended());
        assert_eq!(replica.storage.branch(), active.storage.branch());
        let mut recovered = Replica::recover(replica.disk.clone(), size);
        assert!(recovered.model == active.model, "seed {seed}");
        assert_eq!(recovered.storage.appended(), active.storage.appended());
        let keys = active.storage.live().len();
        assert_eq!(recovered.storage.live().len(), keys);
        let (own, theirs) = (replica.storage.footprint(), active.storage.footprint());
        assert_eq!(own.live_bytes, theirs.live_bytes);
        assert!(
            own.total_bytes < 2 * theirs.total_bytes + 8 * size,
            "{own:?} {theirs:?}"
        );
    }
}

#[test]
fn a_replica_withholds_an_incomplete_unit_and_a_new_epoch_drops_it() {
    let mut active = Storage::new(settings(4096));
    active.begin(branch(1), vec![]);
    for id in 1..=5 {
        active.append(&message_on(id, 100, &[QueueId(1)]), id > 2 && id < 5, true);
    }
    let batch = active.take_batch().expect("a batch");
    let mut records = pieces_of_one(stream(&batch));
    let last = records.pop().expect("six records");
    let mut replica = Replica::new(4096);
    for record in &records {
        replica.follow(record.clone()).expect("goes on");
        replica.disk.turn(&mut replica.storage);
    }
    assert_eq!(replica.storage.appended(), Position(3));
    assert_eq!(replica.model.messages.len(), 2);
    // A new session begins behind what is there.
    replica.follow(records[3..].concat().into()).expect("again");
    assert_eq!(replica.storage.appended(), Position(3));
    let mut ends = Replica::new(4096);
    ends.follow(records.concat().into()).expect("goes on");
    ends.follow(last).expect("goes on");
    assert_eq!(
        (ends.storage.appended(), ends.model.messages.len()),
        (Position(6), 5)
    );
    // It becomes active.
    replica.storage.begin(branch(2), vec![]);
    replica
        .storage
        .append(&message_on(9, 100, &[QueueId(1)]), false, true);
    replica.disk.turn(&mut replica.storage);
    let Replica { storage, model, .. } = Replica::recover(replica.disk, 4096);
    assert_eq!(storage.appended(), Position(5));
    assert_eq!((model.messages.len(), model.epoch), (3, 2));
}

/// Each record for itself.
fn pieces_of_one(stream: Bytes) -> Vec<Bytes> {
    let mut records = vec![];
    let mut rest = stream;
    while !rest.is_empty() {
        let length = u32::from_le_bytes(rest[8..12].try_into().expect("four"));
        records.push(rest.split_to((40 + length as usize).next_multiple_of(8)));
    }
    records
}

/// Notes stand between the records of two branches that one run begins.
#[test]
fn an_epoch_started_in_the_middle_of_a_run_is_recovered() {
    let mut disk = Disk::default();
    let mut storage = Storage::new(settings(4096));
    for epoch in 1..=20 {
        let start = BranchStart {
            branch: branch(epoch),
            in_sync: vec![[7; 16]; 1 + epoch as usize % 2],
            forced: false,
        };
        storage.start(start);
        disk.turn(&mut storage);
        storage.append(&message_on(epoch, 300, &[QueueId(1)]), false, true);
        disk.turn(&mut storage);
    }
    let visit = &mut |_: &mut _, _, _| ();
    let (_, recovered) = disk.recover(settings(4096), visit).expect("no damage");
    assert_eq!(recovered.last, Position(40));
    assert_eq!(recovered.branch, Some(branch(20)));
}

/// As a page does on a replica: everything that it has had of it has been acknowledged, and then more comes.
#[test]
fn a_key_that_ends_and_returns_in_one_piece_of_the_stream_stays_live() {
    let setting = Record::Setting(SettingRecord {
        id: SettingId(7),
        kind: SettingKind::Divert,
        name: "copies".into(),
        text: "{}".into(),
    });
    let mut active = Storage::new(settings(4096));
    active.begin(branch(1), vec![]);
    for record in [&setting, &Record::SettingRemoved(SettingId(7)), &setting] {
        active.append(record, false, true);
    }
    let batch = active.take_batch().expect("a batch");
    let mut replica = Replica::new(4096);
    replica.follow(stream(&batch)).expect("goes on");
    assert!(replica.storage.live().is_live(Key::Setting(SettingId(7))));
}

/// Its first segment is lost with the power, the second is not.
#[test]
fn a_log_that_begins_later_than_at_1_is_torn_at_its_beginning() {
    let mut active = Storage::new(settings(4096));
    active.begin(branch(1), vec![]);
    active.take_batch().expect("the branch");
    for id in 1..=20 {
        active.append(&message_on(id, 300, &[QueueId(1)]), false, true);
    }
    let batch = active.take_batch().expect("several segments");
    let mut replica = Replica::new(4096);
    replica.follow(stream(&batch)).expect("an empty log");
    let batch = replica.storage.take_batch().expect("the same records");
    assert!(batch.writes.len() > 1);
    replica.disk.write(&batch);
    replica.disk.lose_first_unsynced_write();
    let recovered = Replica::recover(replica.disk, 4096);
    assert_eq!(recovered.storage.appended(), Position(0));
    assert!(recovered.model == Model::default());
}

#[test]
fn a_record_out_of_sequence_is_refused_and_changes_nothing() {
    let mut active = Session::new(7, 4096);
    let mut batches = vec![];
    while batches.len() < 12 {
        batches.extend(active.turn().iter().map(stream));
        active.sync();
    }
    let mut replica = Replica::new(4096);
    replica.follow(batches[0].clone()).expect("goes on");
    let before = (replica.storage.appended(), replica.model.clone());
    for (wrong, what) in [
        (batches[2].clone(), "out of sequence"),
        (batches[0].clone(), "out of sequence"),
        (batches[1].slice(..batches[1].len() - 8), "is incomplete"),
        (batches[1].slice(8..), "is incomplete"),
        (
            [&batches[1][..], &batches[3][..]].concat().into(),
            "out of sequence",
        ),
    ] {
        let refused = replica.follow(wrong).expect_err("is refused");
        assert!(refused.to_string().contains(what), "{refused}");
        assert!(before == (replica.storage.appended(), replica.model.clone()));
    }
    for batch in &batches[1..] {
        replica.follow(batch.clone()).expect("goes on");
    }
    assert!(replica.model == active.model);
}

/// Any bit but those of the generation, which each broker sets for itself; any end but between two records.
#[test]
fn a_damaged_stream_is_refused() {
    for whole in some_streams() {
        let mut random = Random(whole.len() as u64);
        let mut starts = vec![];
        let mut at = 0;
        for record in pieces_of_one(whole.clone()) {
            starts.push(at);
            at += record.len();
        }
        for _ in 0..40 {
            let at = random.below(whole.len());
            let mut damaged = whole.to_vec();
            let start = starts
                .iter()
                .rfind(|start| **start <= at)
                .expect("a record");
            if random.one_in(4) && at != *start {
                damaged.truncate(at);
            } else if !(4..8).contains(&(at - start)) {
                damaged[at] ^= 1 << random.below(8);
            } else {
                continue;
            }
            let refused = Storage::new(settings(4096)).follow(damaged.into(), &mut |_, _, _| ());
            assert!(refused.is_err(), "changed at {at} of {}", whole.len());
        }
    }
}

#[test]
fn a_changed_record_with_a_right_checksum_never_panics_a_replica() {
    for whole in some_streams() {
        let mut random = Random(whole.len() as u64);
        for _ in 0..40 {
            let mut records = pieces_of_one(whole.clone());
            let nth = random.below(records.len());
            let mut record = records[nth].to_vec();
            let at = 8 + random.below(record.len() - 8);
            let end = record.len().min(at + 1 + random.below(8));
            record[at..end].fill([0xff, 0x7f, 0, 1][random.below(4)]);
            let length = u32::from_le_bytes(record[8..12].try_into().expect("four")) as usize;
            let signed = record.len().min(40_usize.saturating_add(length));
            let checksum = crc32c::crc32c(&record[8..signed]);
            record[..4].copy_from_slice(&checksum.to_le_bytes());
            records[nth] = record.into();
            let mut storage = Storage::new(settings(4096));
            let _ = storage.follow(records.concat().into(), &mut |_, _, _| ());
            let _ = storage.take_batch();
        }
    }
}

/// Batches of a broker's life.
fn some_streams() -> Vec<Bytes> {
    let mut active = Session::new(1, 4096);
    let mut streams = vec![];
    while streams.len() < 100 {
        streams.extend(active.turn().iter().map(stream));
        active.sync();
    }
    streams
}
