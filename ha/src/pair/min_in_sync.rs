// SPDX-License-Identifier: Apache-2.0
//! `min-in-sync` 2: nothing is acknowledged from one disk. `docs/internals/ha-protocol.md`, A9.

use super::{Pair, Progress, Role};

impl Pair {
    /// A9: whether the gate must stay where it is, because no replica is counted in. This outlasts the active role: a
    /// broker that stops still runs turns until its clients have left.
    pub(crate) fn lacks_required_replica(&self) -> bool {
        let has_replica = match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => active.progress >= Progress::Told,
            _ => false,
        };
        self.options.min_in_sync > 1 && !has_replica
    }
}
