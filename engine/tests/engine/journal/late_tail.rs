// SPDX-License-Identifier: Apache-2.0
//! A broker goes on writing after another has recovered the same files and begun a higher epoch.

use hind_engine::journal::record::Record;
use hind_engine::journal::request::{Batch, Segment};
use hind_engine::journal::{LateTail, Position, Recovered, Storage};
use hind_model::id::QueueId;

use crate::journal::disk::{Disk, branch, settings};
use crate::journal::random::{Random, seeds};
use crate::journal::session::message_on;

const FILE: usize = 4096;

type Log = Vec<(Position, Record)>;

fn recover(disk: &Disk) -> (Storage, Recovered, Log) {
    let mut log = Vec::new();
    let recovered = disk.recover(settings(FILE as u64), &mut |_, position, record| {
        log.push((position, record));
    });
    let (storage, recovered) = recovered.expect("a late tail is no damage");
    (storage, recovered, log)
}

/// Recovers the disk and begins this epoch on it.
fn take_over(disk: &mut Disk, epoch: u64) -> Storage {
    let (mut storage, ..) = recover(disk);
    storage.begin(branch(epoch), vec![[1; 16]]);
    disk.turn(&mut storage);
    storage
}

/// Appends one unit of messages of these sizes, and treats it as synced, so that the next batch begins with a note.
fn batch(storage: &mut Storage, sizes: &[usize]) -> Batch {
    for (index, size) in sizes.iter().enumerate() {
        let id = storage.branch().expect("begun").epoch * 1000 + storage.appended().0;
        let message = message_on(id, *size, &[QueueId(1)]);
        storage.append(&message, index + 1 < sizes.len(), true);
    }
    let batch = storage.take_batch().expect("has records");
    storage.on_stored(batch.end);
    batch
}

/// Epoch 1 has records 1 and 2 in segment 1; epoch 2 has records 3 and 4 in segment 2. Returns the broker of epoch 1.
fn taken_over() -> (Disk, Storage) {
    let mut disk = Disk::recycling(FILE);
    let mut old = take_over(&mut disk, 1);
    disk.write(&batch(&mut old, &[10]));
    let mut new = take_over(&mut disk, 2);
    disk.write(&batch(&mut new, &[10]));
    (disk, old)
}

#[test]
fn records_behind_the_start_of_a_higher_epoch_are_reported_and_not_applied() {
    let (mut disk, mut old) = taken_over();
    let (.., expected) = recover(&disk);
    for _ in 0..5 {
        disk.write(&batch(&mut old, &[10]));
    }
    let (mut storage, recovered, log) = recover(&disk);
    assert_eq!(log, expected);
    assert_eq!(storage.live().len(), 3, "two messages and the epoch start");
    let tail = LateTail {
        branch: branch(1),
        first: Position(3),
        last: Position(7),
        segments: vec![Segment(1)],
    };
    assert_eq!((recovered.late, recovered.last), (vec![tail], Position(4)));
}

#[test]
fn the_bare_header_of_a_discarded_epoch_does_not_make_the_next_segment_late() {
    const HEADER: u64 = 64;
    let after_discarding = |epoch| {
        let mut disk = Disk::recycling(FILE);
        take_over(&mut disk, 1);
        take_over(&mut disk, epoch);
        disk.cut(Segment(2), HEADER);
        disk
    };
    let mut continued = after_discarding(2);
    let mut storage = take_over(&mut continued, 3);
    continued.write(&batch(&mut storage, &[10]));
    // Compaction has released segment 1.
    let mut disk = Disk::recycling(FILE);
    disk.write_at(Segment(2), 0, &after_discarding(5).read(Segment(2)));
    disk.write_at(Segment(3), 0, &continued.read(Segment(3)));
    let (_, recovered, log) = recover(&disk);
    assert_eq!(
        (recovered.last, recovered.late, log.len()),
        (Position(3), vec![], 2)
    );
}

#[test]
fn notes_in_a_late_segment_behind_the_log_prove_no_damage() {
    let (mut disk, mut old) = taken_over();
    let (.., expected) = recover(&disk);
    for _ in 0..10 {
        let mut late = batch(&mut old, &[1000]);
        // Segment 2 is the other broker's.
        late.writes.retain(|write| write.segment != Segment(2));
        disk.write(&late);
    }
    let (_, recovered, log) = recover(&disk);
    assert_eq!(log, expected);
    let [tail] = &recovered.late[..] else {
        panic!("{:?}", recovered.late);
    };
    assert_eq!(tail.segments, [1, 3, 4].map(Segment));
    assert_eq!((tail.first, tail.last), (Position(3), Position(12)));
}

#[test]
fn notes_of_a_late_segment_that_the_new_epoch_overwrites_prove_no_damage() {
    let mut disk = Disk::recycling(FILE);
    let mut old = take_over(&mut disk, 1);
    disk.write(&batch(&mut old, &[10]));
    let (mut new, ..) = recover(&disk);
    while disk.files.len() < 2 || disk.files[&2][2000..].iter().all(|byte| *byte == 0) {
        disk.write(&batch(&mut old, &[100]));
    }
    new.begin(branch(2), vec![[1; 16]]);
    disk.turn(&mut new);
    let (_, recovered, log) = recover(&disk);
    assert_eq!((log.len(), recovered.branch), (3, Some(branch(2))));
}

#[test]
fn an_overlap_within_one_epoch_or_into_a_unit_is_still_damage() {
    let mut other = Disk::recycling(FILE);
    let mut twin = take_over(&mut other, 1);
    other.write(&batch(&mut twin, &[10]));
    let mut same_epoch = other.clone();
    same_epoch.write(&batch(&mut twin, &[3850]));
    take_over(&mut other, 2);
    // Both second segments begin at position 3.
    for (second, units) in [(same_epoch, [1, 2]), (other, [2, 1])] {
        let mut disk = Disk::recycling(FILE);
        let mut old = take_over(&mut disk, 1);
        for records in units {
            disk.write(&batch(&mut old, &vec![10; records]));
        }
        disk.files.insert(2, second.files[&2].clone());
        let damage = disk.recover(settings(FILE as u64), &mut |_, _, _| ());
        let damage = damage.expect_err("is damage");
        assert!(damage.what.contains("begins before the end"), "{damage}");
    }
}

#[test]
fn a_late_tail_does_not_hide_that_the_segment_of_the_next_epoch_is_missing() {
    let (mut disk, mut old) = taken_over();
    for _ in 0..5 {
        disk.write(&batch(&mut old, &[10]));
    }
    take_over(&mut disk, 3);
    disk.files.remove(&2).expect("holds a message");
    let damage = disk.recover(settings(FILE as u64), &mut |_, _, _| ());
    assert_eq!(damage.expect_err("is damage").segment, Segment(3));
}

/// The old broker's write is interrupted at any byte by the new broker's recovery. The rest of it, and further batches,
/// arrive afterwards in the files that existed by then.
#[test]
fn whenever_the_takeover_happens_late_writes_leave_the_log_unchanged() {
    let mut with_tail = 0;
    for seed in seeds(300) {
        let mut random = Random(seed);
        let sizes = |random: &mut Random| -> Vec<usize> {
            let records = 1 + random.below(4);
            (0..records).map(|_| random.below(900)).collect()
        };
        let mut disk = Disk::recycling(FILE);
        let mut old = take_over(&mut disk, 1);
        for _ in 0..random.below(8) {
            disk.write(&batch(&mut old, &sizes(&mut random)));
        }
        let interrupted = batch(&mut old, &sizes(&mut random));
        let writes = &interrupted.writes[..=random.below(interrupted.writes.len())];
        for (index, write) in writes.iter().enumerate() {
            let mut bytes = write.pieces.concat();
            if index + 1 == writes.len() {
                bytes.truncate(random.below(bytes.len() + 1) * random.below(2));
            }
            disk.write_at(write.segment, write.offset, &bytes);
        }
        let inherited = *disk.files.keys().next_back().expect("a segment");
        let (mut new, ..) = recover(&disk);
        new.begin(branch(2), vec![[1; 16]]);
        for _ in 0..=random.below(6) {
            disk.write(&batch(&mut new, &sizes(&mut random)));
        }
        let (.., expected) = recover(&disk);
        let further = [(); 3].map(|()| batch(&mut old, &sizes(&mut random)));
        for mut late in [interrupted].into_iter().chain(further) {
            late.writes.retain(|write| write.segment.0 <= inherited);
            disk.write(&late);
        }
        let (_, recovered, log) = recover(&disk);
        assert!(log == expected, "seed {seed}");
        with_tail += recovered.late.len();
        // The next run releases the stale segments, and the messages stay the same.
        take_over(&mut disk, 3);
        let messages = |mut log: Log| {
            log.retain(|(_, record)| matches!(record, Record::Message(_)));
            log
        };
        assert!(messages(recover(&disk).2) == messages(log), "seed {seed}");
    }
    assert!(with_tail > 0, "no seed left a late tail");
}
