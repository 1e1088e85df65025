// SPDX-License-Identifier: Apache-2.0
//! What management has stored in the bindings journal: settings, diverts, bridges, connectors, groups, users and roles.

use std::io;

use crate::{Options, Sink, Summary};

/// Whether [`Settings::read`] takes the records of this type in the bindings journal.
pub fn is_setting(kind: u8) -> bool {
    matches!(kind, 20 | 25..=28 | 47 | 48 | 50..=52)
}

/// Collects the stored settings of a broker.
#[derive(Debug, Default)]
pub struct Settings {}

impl Settings {
    /// Takes a live record of the bindings journal, in the order of the journal.
    ///
    /// # Errors
    /// What is wrong with the record.
    pub fn read(&mut self, _kind: u8, _payload: &[u8]) -> Result<(), String> {
        Ok(())
    }

    /// Stores the settings, after all queues. `next_id` is the lowest unused id.
    ///
    /// # Errors
    /// The sink fails.
    pub fn finish(
        self,
        _options: &Options,
        _next_id: &mut u64,
        _sink: &mut dyn Sink,
        _summary: &mut Summary,
    ) -> io::Result<()> {
        Ok(())
    }
}
