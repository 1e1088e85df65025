// SPDX-License-Identifier: Apache-2.0
//! Checks `min-in-sync` 2: nothing is acknowledged that only one disk has.

use hind_engine::journal::Position;
use hind_ha::Node;
use hind_ha::pair::Role;

use super::Violation;

/// How far one broker's log has come.
#[derive(Clone, Copy, Debug, Default)]
pub struct Positions {
    /// What it had synced when it was last a replica. That outlasts its process, as its last `Durable` may.
    pub copied: Position,
    /// Its gate, while it serves.
    gate: Option<Position>,
}

impl Positions {
    /// Looks at a broker after its turns. `elsewhere` is the highest position that another broker has copied. Returns whether
    /// it has acknowledged more.
    ///
    /// # Errors
    /// Its gate has passed that position.
    pub fn update(&mut self, node: &Node, elsewhere: Position) -> Result<bool, Violation> {
        if matches!(node.role(), Some(Role::Replica { .. })) {
            self.copied = node.storage().stored();
        }
        let gate = (node.activation().serves()).then(|| node.engine().gate().durable());
        let before = std::mem::replace(&mut self.gate, gate);
        match before.zip(gate).filter(|(before, gate)| gate > before) {
            Some((_, gate)) if gate > elsewhere => {
                let what =
                    format!("{gate:?} is acknowledged, and a replica has only {elsewhere:?}");
                Err(Violation::new("two_disks", what))
            }
            advance => Ok(advance.is_some()),
        }
    }
}
