// SPDX-License-Identifier: Apache-2.0
//! The state machine's part of a [`PairStatus`].

use hind_engine::management::facts::Backup;

use super::{Pair, Role};
use crate::status::PairStatus;

impl Pair {
    /// The status without the parts that need the journal.
    pub(crate) fn status(&self) -> PairStatus {
        let own_state = match self.role {
            Role::Replica { counted: true } => Some(Backup::InSync),
            Role::Replica { .. } | Role::Joining { .. } | Role::Merging { .. } => {
                Some(Backup::Copying)
            }
            _ => None,
        };
        let has_asked = !self.arbiter_answers() || self.registered_epoch() > 0;
        let asks = self.is_arbitrated() && own_state.is_none() && has_asked;
        PairStatus {
            shares_store: false,
            replica: own_state.unwrap_or_else(|| self.backup()),
            lag: None,
            awaited: None,
            is_suspended: self.is_suspended(),
            is_arbitrated: self.is_arbitrated(),
            arbiter_answers: asks.then(|| self.arbiter_answers()),
        }
    }
}
