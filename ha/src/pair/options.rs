// SPDX-License-Identifier: Apache-2.0
//! The settings of a replicated broker that [`PairSettings`](super::PairSettings) lacks. That type is released, and
//! cannot gain a field.

use std::time::Duration;

/// Further settings of one broker of a replicated set.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PairOptions {
    /// The broker may refuse connections at its own address while it is passive (`whilePassive=closed`).
    pub closes_port: bool,
    /// `replacement-delay`: how long the place of a lost replica is kept for it.
    pub replacement_delay: Duration,
    /// `min-in-sync`: how many disks must have a record before it is acknowledged.
    pub min_in_sync: u32,
    /// `disk-stall-timeout`: how long a disk operation may take before the broker withdraws; `None` if it never does.
    pub stall_timeout: Option<Duration>,
    /// How often earlier runs of this broker have withdrawn lately.
    pub withdrawals: u32,
    /// The arbiter is a witness or a lock manager, and so keeps a record of the pair's node id.
    pub has_pair_record: bool,
    /// It states its run to its peers, and asks them before it resumes serving. So a cloned disk cannot take its place.
    pub refuses_clones: bool,
    /// It waits for a lease with its own broker id to end, which another run may hold. A lock manager's lease would be too long for that.
    pub awaits_own_lease: bool,
}

impl Default for PairOptions {
    fn default() -> Self {
        Self {
            closes_port: false,
            replacement_delay: Duration::from_secs(5),
            min_in_sync: 1,
            stall_timeout: Some(Duration::from_secs(10)),
            withdrawals: 0,
            has_pair_record: false,
            refuses_clones: false,
            awaits_own_lease: false,
        }
    }
}
