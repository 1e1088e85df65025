// SPDX-License-Identifier: Apache-2.0
//! Which addresses keep a history, and within which limits.

use std::time::Duration;

/// What one or more `<address-setting>`s say about history. The inner `None` of a limit is -1: unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HistoryOverrides {
    /// `history-enabled`.
    pub enabled: Option<bool>,
    /// `history-max-age`.
    pub max_age: Option<Option<Duration>>,
    /// `history-max-bytes`.
    pub max_bytes: Option<Option<u64>>,
    /// `history-keep-unread`.
    pub keeps_unread: Option<bool>,
    /// `history-offset-max-idle`.
    pub offset_max_idle: Option<Option<Duration>>,
}

/// `<journal-retention-directory>`, which turns history on for all addresses.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct JournalRetention {
    /// The default of `history-max-age`.
    pub period: Option<Duration>,
    /// The most bytes of all histories together.
    pub storage_limit: Option<u64>,
}

/// The history settings that apply to one address.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HistorySettings {
    /// Whether new messages are added.
    pub enabled: bool,
    /// How long a message is kept.
    pub max_age: Option<Duration>,
    /// The most bytes on disk.
    pub max_bytes: Option<u64>,
    /// No limit deletes a message that a named consumer has yet to read.
    pub keeps_unread: bool,
    /// How long a stored offset is kept without a consumer.
    pub offset_max_idle: Option<Duration>,
}

impl HistoryOverrides {
    /// These settings, with the unset ones filled in from `less_specific`.
    #[must_use]
    pub fn or(self, less_specific: Self) -> Self {
        Self {
            enabled: self.enabled.or(less_specific.enabled),
            max_age: self.max_age.or(less_specific.max_age),
            max_bytes: self.max_bytes.or(less_specific.max_bytes),
            keeps_unread: self.keeps_unread.or(less_specific.keeps_unread),
            offset_max_idle: self.offset_max_idle.or(less_specific.offset_max_idle),
        }
    }

    /// Fills the unset ones in from the broker's retention.
    pub fn resolve(self, retention: Option<JournalRetention>) -> HistorySettings {
        HistorySettings {
            enabled: self.enabled.unwrap_or(retention.is_some()),
            max_age: (self.max_age).unwrap_or_else(|| retention?.period),
            max_bytes: self.max_bytes.flatten(),
            keeps_unread: self.keeps_unread == Some(true),
            offset_max_idle: self.offset_max_idle.flatten(),
        }
    }
}
