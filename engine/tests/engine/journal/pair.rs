// SPDX-License-Identifier: Apache-2.0
//! A pair's journals through crashes, torn and cut tails, catch-up and failover. A replica that has caught up equals the
//! active broker.

use std::collections::VecDeque;

use hind_engine::journal::history::{History, last_common};
use hind_engine::journal::request::{Request, Segment};
use hind_engine::journal::{Branch, Position};

use crate::journal::disk::{Crash, Disk};
use crate::journal::random::{Random, seeds};
use crate::journal::replica::{Replica, pieces, stream};
use crate::journal::session::Session;

type Branches = Vec<(Branch, Position)>;

struct Pair {
    random: Random,
    active: Session,
    /// The active broker's epoch history.
    branches: Branches,
    replica: Replica,
    /// The replica's epoch history.
    known: Branches,
    /// The replica's log is a whole state, and no part of one.
    whole: bool,
    link: Link,
    seen: Seen,
}

enum Link {
    Down,
    /// The replica is given what the active broker's files have from one position to another.
    CatchingUp {
        segments: VecDeque<Segment>,
        from: Position,
        to: Position,
    },
    Live,
}

/// Counts of the situations that a run has covered.
#[derive(Default, Debug)]
struct Seen {
    caught_up: u32,
    began_anew: u32,
    cut: u32,
    took_over: u32,
}

impl Pair {
    fn new(seed: u64) -> Self {
        let mut pair = Self {
            random: Random(seed),
            active: Session::new(seed, 4096),
            branches: vec![],
            replica: Replica::new(2048 + 512 * (seed % 9)),
            known: vec![],
            whole: false,
            link: Link::Down,
            seen: Seen::default(),
        };
        pair.branch_begun();
        pair
    }

    fn branch_begun(&mut self) {
        let branch = self.active.storage.branch().expect("has begun");
        self.branches.push((branch, self.active.storage.appended()));
    }

    fn common(&self) -> Position {
        let ours = History {
            branches: &self.branches,
            end: self.active.storage.appended(),
        };
        let theirs = History {
            branches: &self.known,
            end: self.replica.storage.appended(),
        };
        last_common(ours, theirs)
    }

    fn turn(&mut self) {
        let batch = self.active.turn();
        if self.random.one_in(3) {
            self.active.sync();
        }
        match &self.link {
            Link::Down if self.random.one_in(4) => self.join(),
            Link::Down => {}
            Link::CatchingUp { .. } => self.catch_up(),
            Link::Live => {
                for piece in batch.map_or(vec![], |it| pieces(stream(&it), &mut self.random)) {
                    self.replica.follow(piece).expect("goes on");
                    self.store();
                }
                assert!(self.replica.model == self.active.model);
            }
        }
    }

    /// The replica writes, and syncs now and then.
    fn store(&mut self) {
        let Replica { storage, disk, .. } = &mut self.replica;
        if let Some(batch) = storage.take_batch() {
            disk.write(&batch);
        }
        if self.random.one_in(2) {
            disk.sync();
            let released = storage.on_stored(storage.appended());
            disk.release(&released);
        }
    }

    fn join(&mut self) {
        let common = self.common();
        let size = self.replica.storage.settings().file_size;
        let log = &self.replica.storage;
        let whole = log.is_whole_at(common);
        if whole && common < log.appended() {
            self.seen.cut += 1;
            let first = common.next();
            let segment = self.replica.storage.segment_of(first).expect("has it");
            let offset = self.replica.disk.read(segment).offset_of(first);
            let offset = offset.expect("the segment has it");
            let mut disk = std::mem::take(&mut self.replica.disk);
            disk.cut(segment, offset);
            self.replica = Replica::recover(disk, size);
            assert_eq!(self.replica.storage.appended(), common);
        }
        let log = &self.active.storage;
        let mut from = common.next();
        if !whole || log.segments_from(from).is_none() {
            self.seen.began_anew += 1;
            self.whole = false;
            if let Some(Request::Cut { segment, offset }) = self.replica.storage.clear_request() {
                self.replica.disk.cut(segment, offset);
            }
            let disk = std::mem::take(&mut self.replica.disk);
            assert!(disk.files.is_empty());
            self.replica = Replica::recover(disk, size);
            from = log.oldest();
        }
        self.known.clone_from(&self.branches);
        self.active.storage.keep_from(Some(from));
        self.read_from(from);
    }

    fn read_from(&mut self, from: Position) {
        let segments = self.active.storage.segments_from(from);
        self.link = Link::CatchingUp {
            segments: segments.expect("kept").into(),
            from,
            // The replica may have what the active one's disk has not answered for.
            to: self.active.storage.stored().max(Position(from.0 - 1)),
        };
    }

    /// One segment a turn; the last ones together.
    fn catch_up(&mut self) {
        let Link::CatchingUp { segments, from, to } = &mut self.link else {
            return;
        };
        let (from, to) = (*from, *to);
        if let Some(segment) = segments.pop_front() {
            self.copy(segment, from, to);
            return;
        }
        self.active.sync();
        self.read_from(to.next());
        while let Link::CatchingUp { segments, from, to } = &mut self.link
            && let Some(segment) = segments.pop_front()
        {
            let (from, to) = (*from, *to);
            self.copy(segment, from, to);
        }
        self.active.storage.keep_from(None);
        self.link = Link::Live;
        self.whole = true;
        self.seen.caught_up += 1;
        assert!(self.replica.model == self.active.model);
        let live = self.replica.storage.live().len();
        assert_eq!(live, self.active.storage.live().len());
    }

    fn copy(&mut self, segment: Segment, from: Position, to: Position) {
        let content = self.active.disk.read(segment);
        let last = self.active.storage.last_in(segment).min(to);
        // One that a crash has emptied has none.
        let found = content.last_up_to(last);
        assert!(last < from || found.is_none_or(|found| found == last));
        for piece in content.stream(from, to) {
            self.replica.follow(piece).expect("goes on");
            self.store();
        }
    }

    fn crash(&mut self, disk: &mut Disk) {
        let hows = [
            Crash::LosesAll,
            Crash::KeepsAll,
            Crash::Cuts,
            Crash::Scatters,
        ];
        disk.crash(hows[self.random.below(4)], &mut self.random);
    }

    fn replica_dies(&mut self) {
        let synced = self.replica.storage.stored();
        let size = self.replica.storage.settings().file_size;
        let mut disk = std::mem::take(&mut self.replica.disk);
        self.crash(&mut disk);
        self.replica = Replica::recover(disk, size);
        assert!(self.replica.storage.appended() >= synced);
        self.active.storage.keep_from(None);
        self.link = Link::Down;
    }

    fn active_dies(&mut self) {
        let mut disk = std::mem::take(&mut self.active.disk);
        self.crash(&mut disk);
        let recovery = self.active.check_recovery(&disk, self.active.synced);
        self.active.disk = disk;
        self.active.resume(recovery.expect("no damage"));
        self.branch_begun();
        self.link = Link::Down;
    }

    /// The replica becomes active as it is; the disk of the other is the replica's from now on.
    fn replica_takes_over(&mut self) {
        if !self.whole || self.common() != self.replica.storage.appended() {
            return;
        }
        self.seen.took_over += 1;
        let size = self.active.file_size;
        let replica = std::mem::replace(&mut self.replica, Replica::new(size));
        let mut disk = self.active.hand_over(replica);
        std::mem::swap(&mut self.branches, &mut self.known);
        self.branch_begun();
        self.crash(&mut disk);
        self.replica = Replica::recover(disk, size);
        self.link = Link::Down;
    }
}

#[test]
fn a_replica_that_has_caught_up_equals_the_active_broker_after_any_crashes() {
    let mut seen = Seen::default();
    for seed in seeds(40) {
        let mut pair = Pair::new(seed);
        for _ in 0..250 {
            pair.turn();
            match pair.random.below(60) {
                0 => pair.replica_dies(),
                1 => pair.active_dies(),
                2 => pair.replica_takes_over(),
                _ => {}
            }
        }
        seen.caught_up += pair.seen.caught_up;
        seen.began_anew += pair.seen.began_anew;
        seen.cut += pair.seen.cut;
        seen.took_over += pair.seen.took_over;
    }
    let all = [seen.caught_up, seen.began_anew, seen.cut, seen.took_over];
    assert!(all.iter().all(|times| *times > 10), "{seen:?}");
}
