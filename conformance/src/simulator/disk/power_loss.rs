// SPDX-License-Identifier: Apache-2.0
//! The effect of a power loss on the journal's files.

use super::file::{Losses, Survival};
use super::{Change, Disk};

impl Disk {
    pub(super) fn lose_power(&mut self) {
        let survival = self.random.weighted(&[
            (1, Survival::All),
            (2, Survival::Nothing),
            (2, Survival::SomeWrites),
            (3, Survival::Prefixes),
            (2, Survival::SomeSectors),
        ]);
        let mut losses = Losses::default();
        for file in self.files.values_mut().filter(|file| file.has_unsynced()) {
            losses.add(file.lose_power(survival, &mut self.random));
        }
        self.armed.lost(losses);
        self.undo_directory_changes();
        if self.random.chance(50) {
            self.state.clone_from(&self.state_durable);
        } else {
            self.state_durable.clone_from(&self.state);
        }
    }

    /// A journalling file system keeps a prefix of the changes no sync covered.
    fn undo_directory_changes(&mut self) {
        let kept = self.random.index(self.directory.len() + 1);
        for change in self.directory.drain(kept..).rev() {
            match change {
                Change::Created(segment) => {
                    let file = self
                        .files
                        .remove(&segment)
                        .expect("created and not released after");
                    self.pool.push(file);
                }
                Change::Released(segment, mut file) => {
                    file.sync();
                    self.files.insert(segment, file);
                }
            }
        }
        self.directory_synced();
    }
}
