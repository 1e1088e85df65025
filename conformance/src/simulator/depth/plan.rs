// SPDX-License-Identifier: Apache-2.0
//! The fault schedule of a run, drawn from the seed before the run begins.

use std::collections::VecDeque;

use crate::simulator::disk::exhaustion::RequestKind;
use crate::simulator::disk::fault::Fault;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::feature::Features;
use crate::simulator::random::Random;

/// A fault to inject, or a check to trigger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlannedFault {
    /// A fault of a machine or of its network.
    Host(Feature),
    /// One particular disk fault.
    Disk(Fault),
    /// A client's link breaks, and both ends learn of it.
    Break,
    /// A client vanishes, and the broker gets no reset.
    Vanish,
    /// The live state is compared with a replay of the journal, as soon as the disk is idle.
    Fold,
}

/// How many client operations a run has at least.
pub const OPERATIONS: u64 = 2_000;
/// How many disk faults a run with [`DiskErrors`] meets at least.
pub const FAULTS: u64 = 5;

/// The faults of a run, each due after a number of client operations.
#[derive(Debug)]
pub struct Plan {
    faults: VecDeque<(u64, PlannedFault)>,
    /// How many operations clients carry out.
    pub operations: u64,
}

impl Plan {
    /// The plan of a run with these features, on so many machines.
    pub fn new(features: Features, machines: usize, random: &mut Random) -> Self {
        use PlannedFault::{Break, Disk, Fold, Host, Vanish};
        let mut plan = Self {
            faults: VecDeque::new(),
            operations: random.between(OPERATIONS, OPERATIONS + 400),
        };
        // Each spare adds failures, so that several fall into one replacement.
        let spares = machines.saturating_sub(2) as u64;
        for (feature, planned, low, high) in [
            (StompInDepth, Fold, 2, 4),
            (Kill, Host(Kill), 1 + spares, 2 + spares),
            (PowerLoss, Host(PowerLoss), 1, 1 + spares),
            (Stop, Host(Stop), 1, 1 + spares),
            (Suspend, Host(Suspend), 1, 2),
            (Reset, Break, 2, 5),
            (Reset, Vanish, 0, 2),
            (Reset, Host(Reset), 1, 3),
            (Partition, Host(Partition), 1, 3 + spares),
            (SplitBrain, Host(SplitBrain), 0, 1),
            (Witness, Host(Witness), 1, 2),
            (Voters, Host(Witness), 1, 2),
            (SlowDisk, Host(SlowDisk), 1, 2),
            (FullDisk, Host(FullDisk), 1, 2),
            (DiskErrors, Host(DiskErrors), 3, FAULTS),
            (Exhaustion, Host(Exhaustion), 2, 3),
            (BitRot, Host(BitRot), 1, 1),
            (LostFiles, Host(LostFiles), 2, 4),
            (WipeBackup, Host(WipeBackup), 1, 2),
            (Outages, Host(Outages), 2, 5),
            (Stalls, Host(Stalls), 1, 3),
            (EmptyPrimary, Host(EmptyPrimary), 1, 1),
        ] {
            if features.has(feature) {
                for _ in 0..random.between(low, high) {
                    plan.insert(planned, random);
                }
            }
        }
        for (kind, _) in RequestKind::ALL {
            if features.has(Exhaustion) && kind.is_rare() && random.chance(50) {
                plan.insert_at(50, Disk(Fault::Exhausted(kind.resource(random), kind)));
            }
        }
        // The model cannot tell which MQTT messages a damaged file held, and with a peer or lost files the fault would not be single.
        if features.has(BitRot)
            && features.has(Paging)
            && !features.any(&[MqttInDepth, Pair, LostFiles])
        {
            let of_files = [Fault::OF_PAGES, Fault::OF_BODIES].concat();
            for _ in 0..random.below(5) {
                plan.insert(Disk(random.pick(&of_files)), random);
            }
        }
        plan
    }

    /// A fault that was due after so many `operations` comes a little later, if the run lasts that long.
    pub fn postpone(&mut self, planned: PlannedFault, operations: u64) {
        if operations + 50 < self.operations {
            self.insert_at(operations + 20, planned);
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
