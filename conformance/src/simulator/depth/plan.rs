// SPDX-License-Identifier: Apache-2.0
//! The fault schedule of a run, drawn from the seed before the run begins.

use std::collections::VecDeque;

use crate::simulator::disk::exhaustion::{self, RequestKind};
use crate::simulator::disk::fault::Fault;
use crate::simulator::random::Random;

/// A fault to inject, or a check to trigger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlannedFault {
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
    /// A client vanishes, and the broker gets no reset.
    Vanish,
    /// The live state is compared with a replay of the journal, as soon as the disk is idle.
    Fold,
    /// The network between some machines is partitioned for a while.
    Cut,
    /// A link between two brokers is reset while both run. One of them may be killed before they meet again.
    PeerReset,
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
    faults: VecDeque<(u64, PlannedFault)>,
    /// How many operations clients carry out.
    pub operations: u64,
    loses_files: bool,
}

impl Plan {
    /// The plan of a run; with damage to pages and to the bodies of large messages if there are `pages`.
    pub fn new(random: &mut Random, pages: bool) -> Self {
        let operations = random.between(OPERATIONS, OPERATIONS + 400);
        let mut faults = Vec::new();
        let mut add = |times: u64, planned: PlannedFault, random: &mut Random| {
            for _ in 0..times {
                faults.push((random.between(50, operations - 50), planned));
            }
        };
        for _ in 0..random.between(FAULTS + 1, FAULTS + 3) {
            let fault = random.pick(&Fault::ALL);
            add(1, PlannedFault::Disk(fault), random);
        }
        for (low, high, planned) in [
            (1, 2, PlannedFault::Kill),
            (0, 1, PlannedFault::PowerLoss),
            (0, 1, PlannedFault::Stop),
            (1, 2, PlannedFault::Pause),
            (2, 5, PlannedFault::Reset),
            (0, 2, PlannedFault::Vanish),
            (2, 4, PlannedFault::Fold),
        ] {
            let times = random.between(low, high);
            add(times, planned, random);
        }
        if pages {
            let of_files = [Fault::OF_PAGES, Fault::OF_BODIES].concat();
            for _ in 0..random.below(5) {
                let fault = random.pick(&of_files);
                let at = random.between(50, operations - 50);
                faults.push((at, PlannedFault::Disk(fault)));
            }
        }
        faults.sort_by_key(|(at, _)| *at);
        Self {
            faults: faults.into(),
            operations,
            loses_files: false,
        }
    }

    /// The network of a pair fails, too.
    pub fn add_cuts(&mut self, random: &mut Random) {
        for _ in 0..random.between(1, 3) {
            self.insert(PlannedFault::Cut, random);
        }
    }

    /// Links between brokers are reset, too, and each spare adds failures, so that several fall into one replacement.
    pub fn add_failures_of_set(&mut self, machines: usize, random: &mut Random) {
        use PlannedFault::{Cut, Kill, PeerReset, PowerLoss, Stop};
        for _ in 0..random.between(1, 3) {
            self.insert(PeerReset, random);
        }
        for _ in 0..3 * (machines - 2) {
            self.insert(random.pick(&[Kill, Kill, PowerLoss, Stop, Cut]), random);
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
                    true => self.faults.push_front((50, PlannedFault::Disk(fault))),
                    false => self.insert(PlannedFault::Disk(fault), random),
                }
            }
        }
    }

    /// Files are lost, too. They take the place of damage to pages and bodies, which could hit the peer's copy.
    pub fn add_losses(&mut self, random: &mut Random) {
        let of_files = [Fault::OF_PAGES, Fault::OF_BODIES].concat();
        self.faults
            .retain(|(_, it)| !matches!(it, PlannedFault::Disk(fault) if of_files.contains(fault)));
        self.loses_files = true;
        for _ in 0..random.between(2, 4) {
            self.insert(PlannedFault::Loss, random);
        }
    }

    /// Whether [`add_losses`](Self::add_losses) was called.
    pub fn loses_files(&self) -> bool {
        self.loses_files
    }

    /// A loss that was due after so many `operations` comes a little later, if the run lasts that long.
    pub fn postpone_loss(&mut self, operations: u64) {
        if operations + 50 < self.operations {
            self.insert_at(operations + 20, PlannedFault::Loss);
        }
    }

    fn insert(&mut self, planned: PlannedFault, random: &mut Random) {
        self.insert_at(random.between(50, self.operations - 50), planned);
    }

    fn insert_at(&mut self, at: u64, planned: PlannedFault) {
        let place = self.faults.partition_point(|(before, _)| *before <= at);
        self.faults.insert(place, (at, planned));
    }

    /// The next fault, if it is due after `operations`.
    pub fn next(&mut self, operations: u64) -> Option<PlannedFault> {
        let due = self.faults.front().is_some_and(|(at, _)| *at <= operations);
        if due {
            self.faults.pop_front().map(|(_, planned)| planned)
        } else {
            None
        }
    }

    /// Whether there is nothing left to go wrong.
    pub fn is_over(&self) -> bool {
        self.faults.is_empty()
    }
}
