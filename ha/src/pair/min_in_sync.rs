// SPDX-License-Identifier: Apache-2.0
//! `min-in-sync` 2: nothing is acknowledged from one disk. `ha/PROTOCOL.md`, A9.

use super::{Pair, Progress};

impl Pair {
    /// A9: whether the gate must stay where it is, because no replica is counted in. This outlasts the active role: a
    /// broker that stops still runs turns until its clients have left.
    pub(crate) fn lacks_required_replica(&self) -> bool {
        self.options.min_in_sync > 1 && self.role.progress() < Progress::Told
    }
}
