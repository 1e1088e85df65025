// SPDX-License-Identifier: Apache-2.0
//! Chooses a pair's [`VoterSet`] from the brokers of the cluster. `ha/PROTOCOL.md`, §7.

use std::time::Duration;

use hind_model::time::Instant;

use super::majority;
use crate::identity::VoterSet;

/// A voter that has been absent for this long is removed.
const ABSENCE_MAX: Duration = Duration::from_secs(3600);
/// The same limit while one more failure would leave no majority.
const ABSENCE_MAX_AT_RISK: Duration = Duration::from_secs(30);

/// The brokers that could vote.
///
/// An absent voter stays in the set until a new candidate appears or its absence has lasted too long.
#[derive(Debug, Default)]
pub(crate) struct Candidates {
    /// The reachable candidates (`host:port`, sorted); empty if they are too few to vote.
    addresses: Vec<String>,
    /// The set is to change even without a new candidate.
    removes_absent: bool,
    /// Since when at least one voter of the current set has been unreachable.
    absent_since: Option<Instant>,
}

impl Candidates {
    /// Notes the reachable candidates, and how many are required for voting. `None` ends voting.
    pub fn update(
        &mut self,
        current: &VoterSet,
        reachable: Option<(Vec<String>, usize)>,
        now: Instant,
    ) {
        let Some((mut addresses, required)) = reachable else {
            self.addresses.clear();
            self.removes_absent = true;
            return;
        };
        let voters = &current.seats;
        let present = voters.iter().filter(|it| addresses.contains(it)).count();
        let since = self.absent_since.unwrap_or(now);
        self.absent_since = (present < voters.len()).then_some(since);
        let limit = match present == majority(voters.len()) {
            true => ABSENCE_MAX_AT_RISK,
            false => ABSENCE_MAX,
        };
        self.removes_absent = self
            .absent_since
            .is_some_and(|since| since.after(limit) <= now);
        if addresses.len() < required {
            addresses.clear();
        }
        self.addresses = addresses;
    }

    /// The set that should replace `current`, if any. It has other voters only if the pair `follows_cluster`, and its
    /// version is above the one that the peer knows.
    pub fn next_set(
        &self,
        current: &VoterSet,
        follows_cluster: bool,
        peer_version: u64,
    ) -> Option<VoterSet> {
        let has_new = self.addresses.iter().any(|it| !current.seats.contains(it));
        let voters = match follows_cluster && (self.removes_absent || has_new) {
            true => &self.addresses,
            false => &current.seats,
        };
        let is_due = *voters != current.seats || peer_version > current.version;
        is_due.then(|| VoterSet {
            version: peer_version.max(current.version).saturating_add(1),
            seats: voters.clone(),
        })
    }

    /// A new set is in force, so earlier absences no longer count.
    pub fn restart_absence_timer(&mut self) {
        self.absent_since = None;
    }
}
