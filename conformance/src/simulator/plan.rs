// SPDX-License-Identifier: Apache-2.0
//! The fault schedule of a run, drawn from the seed before the run begins.

use std::collections::VecDeque;

use super::disk::exhaustion::{self, RequestKind};
use super::disk::fault::Fault;
use super::random::Random;

/// A fault to inject, or a check to trigger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mishap {
    /// A disk fault.
    Disk(Fault),
    /// The process is killed between two of its actions.
    Kill,
    /// The machine loses power between two actions of the process.
    PowerLoss,
    /// An operator stops the broker in order and starts it again.
    Stop,
    /// The process is suspended for a while.
    Pause,
    /// A client's link breaks, and both ends learn of it.
    Reset,
    /// A client vanishes, and the broker is not told.
    Vanish,
    /// The live state is compared with a replay of the journal, as soon as the disk is idle.
    Fold,
    /// The network between the machines of a pair is partitioned for a while.
    Cut,
    /// The process is killed, and files of its data directory are damaged or lost.
    Loss,
}

/// How many client operations a run has at least.
pub const OPERATIONS: u64 = 2_000;
/// How many disk faults a run meets at least.
pub const FAULTS: u64 = 5;

/// The faults of a run, each due after a number of client operations.
#[derive(Debug)]
pub struct Plan {
    mishaps: VecDeque<(u64, Mishap)>,
    /// How many operations clients carry out.
    pub operations: u64,
    loses_files: bool,
}

impl Plan {
    /// The plan of a run; with damage to pages and to the bodies of large messages if there are `pages`.
    pub fn new(random: &mut Random, pages: bool) -> Self {
        let operations = random.between(OPERATIONS, OPERATIONS + 400);
        let mut mishaps = Vec::new();
        let mut add = |times: u64, mishap: Mishap, random: &mut Random| {
            for _ in 0..times {
                mishaps.push((random.between(50, operations - 50), mishap));
            }
        };
        for _ in 0..random.between(FAULTS + 1, FAULTS + 3) {
            let fault = random.pick(&Fault::ALL);
            add(1, Mishap::Disk(fault), random);
        }
        for (low, high, mishap) in [
            (1, 2, Mishap::Kill),
            (0, 1, Mishap::PowerLoss),
            (0, 1, Mishap::Stop),
            (1, 2, Mishap::Pause),
            (2, 5, Mishap::Reset),
            (0, 2, Mishap::Vanish),
            (2, 4, Mishap::Fold),
        ] {
            let times = random.between(low, high);
            add(times, mishap, random);
        }
        if pages {
            let faults = [Fault::OF_PAGES, Fault::OF_BODIES].concat();
            for _ in 0..random.below(5) {
                let fault = random.pick(&faults);
                let at = random.between(50, operations - 50);
                mishaps.push((at, Mishap::Disk(fault)));
            }
        }
        mishaps.sort_by_key(|(at, _)| *at);
        Self {
            mishaps: mishaps.into(),
            operations,
            loses_files: false,
        }
    }

    /// The network of a pair fails, too.
    pub fn add_cuts(&mut self, random: &mut Random) {
        for _ in 0..random.between(1, 3) {
            self.insert(Mishap::Cut, random);
        }
    }

    /// Disk space or file descriptors run out at about half the kinds of request, if the seed is one for that.
    pub fn add_exhaustion(&mut self, seed: u64, random: &mut Random) {
        if !exhaustion::applies_to(seed) {
            return;
        }
        for (kind, _) in RequestKind::ALL {
            if random.chance(50) {
                let fault = Fault::Exhausted(kind.resource(random), kind);
                match kind.is_rare() {
                    true => self.mishaps.push_front((50, Mishap::Disk(fault))),
                    false => self.insert(Mishap::Disk(fault), random),
                }
            }
        }
    }

    /// Files are lost, too. They take the place of damage to pages and bodies, which could hit the peer's copy.
    pub fn add_losses(&mut self, random: &mut Random) {
        let of_files = [Fault::OF_PAGES, Fault::OF_BODIES].concat();
        self.mishaps
            .retain(|(_, it)| !matches!(it, Mishap::Disk(fault) if of_files.contains(fault)));
        self.loses_files = true;
        for _ in 0..random.between(2, 4) {
            self.insert(Mishap::Loss, random);
        }
    }

    /// Whether [`add_losses`](Self::add_losses) was called.
    pub fn loses_files(&self) -> bool {
        self.loses_files
    }

    /// A loss that was due after so many `operations` comes a little later, if the run lasts that long.
    pub fn postpone_loss(&mut self, operations: u64) {
        if operations + 50 < self.operations {
            self.insert_at(operations + 20, Mishap::Loss);
        }
    }

    fn insert(&mut self, mishap: Mishap, random: &mut Random) {
        self.insert_at(random.between(50, self.operations - 50), mishap);
    }

    fn insert_at(&mut self, at: u64, mishap: Mishap) {
        let place = self.mishaps.partition_point(|(before, _)| *before <= at);
        self.mishaps.insert(place, (at, mishap));
    }

    /// The next fault, if it is due after `operations`.
    pub fn next(&mut self, operations: u64) -> Option<Mishap> {
        let due = self
            .mishaps
            .front()
            .is_some_and(|(at, _)| *at <= operations);
        if due {
            self.mishaps.pop_front().map(|(_, mishap)| mishap)
        } else {
            None
        }
    }

    /// Whether there is nothing left to go wrong.
    pub fn is_over(&self) -> bool {
        self.mishaps.is_empty()
    }
}
