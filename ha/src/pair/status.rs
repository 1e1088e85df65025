// SPDX-License-Identifier: Apache-2.0
//! The state machine's part of a [`PairStatus`].

use std::sync::Arc;

use hind_engine::journal::Level;
use hind_engine::management::facts::Backup;

use super::{Pair, Role};
use crate::identity::{HistoryEntry, NodeState};
use crate::peer::Hello;
use crate::policy::IsolationPolicy;
use crate::status::PairStatus;

impl Pair {
    /// The state of the backup for the engine, with whether acknowledgements wait for it (A9), or that this broker is a spare.
    pub(crate) fn backup_state(&self) -> Backup {
        let may_have_clients = self.serves() || matches!(self.role, Role::Ended);
        let is_awaited = may_have_clients && self.lacks_required_replica();
        match self.backup() {
            Backup::Absent if is_awaited => Backup::AwaitedAbsent,
            Backup::Copying if is_awaited => Backup::AwaitedCopying,
            Backup::Absent if self.is_spare() => Backup::Spare,
            other => other,
        }
    }

    /// M11: whether the peer may serve, or may have served, without this broker.
    pub(crate) fn may_be_split(&self, state: &NodeState) -> bool {
        let mut alone = state
            .history
            .iter()
            .rev()
            .take_while(|it| it.in_sync.len() < 2);
        let is_unsafe = self.isolation == Some(IsolationPolicy::Available)
            || self.offers_check
            || self.has_returned;
        self.level() >= Level::FIFTH
            && match self.backup_state() {
                // A spare may have taken the place of a broker that still serves.
                Backup::InSync => {
                    (is_unsafe || state.history.last().is_some_and(|it| it.forced))
                        && self.misses_broker(state)
                }
                _ => is_unsafe || alone.any(|it| it.forced),
            }
    }

    /// On an active broker with a partner: whether the set has a further broker.
    pub(crate) fn has_spares(&self) -> bool {
        self.misses_primary() || self.known.has_spares() || self.size.brokers() > 2
    }

    /// On an active broker with a partner: whether a further broker of the set has no link.
    pub(crate) fn lacks_link(&self) -> bool {
        self.misses(|_| true)
    }

    /// Whether a broker of the set is absent or not merged.
    fn misses_broker(&self, state: &NodeState) -> bool {
        let history = &state.history;
        let is_ours =
            |theirs: &HistoryEntry| history.iter().rev().any(|it| it.branch == theirs.branch);
        // The replica's `Hello` is from before it joined.
        let in_sync = history.last().map_or(&[][..], |it| &it.in_sync);
        self.misses(|hello| {
            // A history still names the epochs that a merge has cut off.
            let last = hello.history.iter().rfind(|it| it.first <= hello.end);
            in_sync.contains(&hello.broker) || last.is_none_or(is_ours)
        })
    }

    /// Whether a broker of the set has no link that passes a test.
    fn misses(&self, passes: impl Fn(&Hello) -> bool) -> bool {
        let is_present = |address: &Arc<str>| {
            let mut hellos = self.links.values().filter_map(|it| it.hello.as_ref());
            hellos.any(|it| it.address == *address && passes(it))
        };
        let size = self.size.brokers();
        self.misses_primary()
            || !self.known.others().iter().all(is_present)
            || size > 2 && self.count_brokers(|it| it.hello.as_ref().is_some_and(&passes)) < size
    }

    /// Each set has a primary, also if its size is not stored.
    pub(super) fn misses_primary(&self) -> bool {
        let mut hellos = self.links.values().filter_map(|it| it.hello.as_ref());
        !self.settings.primary && !hellos.any(|it| it.primary)
    }

    /// Without an arbiter, nothing tells a restarted broker that another was forced meanwhile, until it has met them all.
    pub(super) fn review_return(&mut self, state: &NodeState) {
        self.has_returned = match self.was_in_sync {
            false => {
                self.isolation.is_some() && state.history.iter().any(|it| it.in_sync.len() > 1)
            }
            true => self.has_returned && self.serves() && self.misses_broker(state),
        };
    }

    /// The status without the parts that need the journal.
    pub(crate) fn status(&self) -> PairStatus {
        let own_state = match self.role {
            Role::Replica { counted: true } => Some(Backup::InSync),
            Role::Replica { .. } | Role::Joining { .. } | Role::Merging { .. } => {
                Some(Backup::Copying)
            }
            _ => self.is_spare().then_some(Backup::Spare),
        };
        let has_asked = !self.arbiter_answers() || self.registered_epoch() > 0;
        let asks = self.is_arbitrated() && own_state.is_none() && has_asked;
        PairStatus {
            shares_store: false,
            replica: own_state.unwrap_or_else(|| self.backup_state()),
            lag: None,
            awaited: None,
            is_suspended: self.is_suspended(),
            is_arbitrated: self.is_arbitrated(),
            arbiter_answers: asks.then(|| self.arbiter_answers()),
        }
    }
}
