// SPDX-License-Identifier: Apache-2.0
//! A sample pair for the tests of the voter and the proposer.

use hind_model::time::Instant;

use crate::arbiter::Register;
use crate::identity::{BrokerId, NodeId};
use crate::quorum::voter::Asker;

pub const NODE: NodeId = NodeId([9; 16]);
pub const A: BrokerId = BrokerId([1; 16]);
pub const B: BrokerId = BrokerId([2; 16]);

pub fn at(millis: u64) -> Instant {
    Instant::from_nanos(millis * 1_000_000)
}

pub fn asker(broker: BrokerId, electorate: u64) -> Asker {
    Asker {
        node: NODE,
        broker,
        electorate,
    }
}

/// Both are in sync.
pub fn held_by(holder: BrokerId, epoch: u64) -> Register {
    Register {
        epoch,
        holder,
        in_sync: vec![A, B],
    }
}
