// SPDX-License-Identifier: Apache-2.0
//! The format level of the store, which rises with the first record that needs a higher one. FORMAT.md, "Levels".

use super::Storage;
use crate::journal::record::{Record, kind, level_2};
use crate::journal::{Level, Position};

impl Storage {
    /// The level that a build needs to read this store. It must be stated on the disk before the next batch is written.
    #[doc(hidden)]
    pub fn level(&self) -> Level {
        self.level
    }

    /// Raises the store to at least the level that its files state.
    #[doc(hidden)]
    pub fn raise_level(&mut self, level: Level) {
        self.level = self.level.max(level);
    }

    /// Sets the highest level that every broker which reads this log is known to support. Above it, and above the store's
    /// own level, a record is written in its older form if it has one.
    #[doc(hidden)]
    pub fn allow_level(&mut self, level: Level) {
        self.allowed_level = level;
    }

    /// Whether a record of this level may be written.
    pub(crate) fn allows(&self, level: Level) -> bool {
        self.level.max(self.allowed_level) >= level
    }

    /// Appends a record whose kind is above the store's level.
    #[cold]
    pub(super) fn log_above_level(&mut self, record: &Record, more: bool, sync: bool) -> Position {
        let needed = kind::level(record.kind());
        if needed > self.allowed_level
            && let Some(form) = level_2::form_of(record)
        {
            return self.log_under(record.key(), &form, more, sync);
        }
        self.level = needed;
        self.log(record, more, sync)
    }
}
