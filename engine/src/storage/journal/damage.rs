// SPDX-License-Identifier: Apache-2.0
//! What recovery refuses to go past.

use std::fmt;

use super::super::Position;
use super::super::request::Segment;

/// A part of the journal that was synced and cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The segment where reading stopped.
    pub segment: Segment,
    /// Where in it, in bytes.
    pub offset: u64,
    /// The position of the record that cannot be read.
    pub position: Position,
    /// What is wrong, for the operator.
    pub what: String,
    /// The checksum holds but this build does not know the format. Such data is intact: it is never repaired or skipped.
    pub is_newer: bool,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match self.is_newer {
            true => "has an unknown format",
            false => "is damaged",
        };
        write!(
            f,
            "journal file {} {state} at byte {} (record {}): {}",
            self.segment.file_name(),
            self.offset,
            self.position.0,
            self.what
        )
    }
}

impl std::error::Error for Damage {}
