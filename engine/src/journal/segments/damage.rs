// SPDX-License-Identifier: Apache-2.0
//! Damage to the journal, which stops recovery.

use std::fmt;

use crate::journal::Position;
use crate::journal::request::Segment;

/// A part of the journal that was synced and cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The segment where reading stopped.
    pub segment: Segment,
    /// Where in it, in bytes.
    pub offset: u64,
    /// The position of the record that cannot be read; 0 if the damage concerns the file as a whole.
    pub position: Position,
    /// What is wrong, for the operator.
    pub what: String,
    /// The checksum holds but this build does not know the format. Such data is intact: it is never repaired or skipped.
    pub is_newer: bool,
}

impl Damage {
    /// Damage that concerns a file as a whole.
    pub(super) fn of_file(segment: Segment, what: String) -> Self {
        Self {
            segment,
            offset: 0,
            position: Position(0),
            what,
            is_newer: false,
        }
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match self.is_newer {
            true => "has an unknown format",
            false => "is damaged",
        };
        write!(f, "journal file {} {state}", self.segment.file_name())?;
        if self.position > Position(0) {
            write!(f, " at byte {} (record {})", self.offset, self.position.0)?;
        }
        write!(f, ": {}", self.what)
    }
}

impl std::error::Error for Damage {}
