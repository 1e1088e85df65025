// SPDX-License-Identifier: Apache-2.0
//! The state machine's part of a [`PairStatus`].

use hind_engine::journal::Level;
use hind_engine::management::facts::Backup;

use super::{Pair, Role};
use crate::identity::NodeState;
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
        self.misses_primary() || self.known.has_spares()
    }

    /// Whether a broker of the set is absent or not merged.
    fn misses_broker(&self, state: &NodeState) -> bool {
        self.misses_primary() || self.known.has_unaccounted(&self.links, &state.history)
    }

    /// A restart forgets the addresses of absent brokers, but each set has a primary.
    fn misses_primary(&self) -> bool {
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
