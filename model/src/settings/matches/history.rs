// SPDX-License-Identifier: Apache-2.0
//! The history settings among the address settings. Like the stamps, they have matches of their own.

use super::Matches;
use crate::address::settings::AddressSettingsOverrides;
use crate::history::settings::{HistoryOverrides, HistorySettings, JournalRetention};

/// The history settings of a broker that has any.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct HistoryMatches {
    matches: Matches<HistoryOverrides>,
    retention: Option<JournalRetention>,
}

#[doc(hidden)]
impl Matches<AddressSettingsOverrides> {
    /// Whether any address may keep a history.
    #[inline]
    pub fn has_history(&self) -> bool {
        self.history.is_some()
    }

    /// Replaces the history settings of a match.
    pub fn put_history(&mut self, pattern: &str, history: HistoryOverrides) {
        let history = Some(history).filter(|it| *it != HistoryOverrides::default());
        self.change_history(|all| all.matches.put(pattern, history));
    }

    /// Sets the retention of the whole broker.
    pub fn set_retention(&mut self, retention: Option<JournalRetention>) {
        self.change_history(|all| all.retention = retention);
    }

    /// The retention of the whole broker.
    pub fn retention(&self) -> Option<JournalRetention> {
        self.history.as_ref()?.retention
    }

    /// The history settings that this very match sets.
    pub fn history_of_match(&self, pattern: &str) -> HistoryOverrides {
        let found = (self.history.as_ref()).and_then(|all| all.matches.get(pattern));
        found.copied().unwrap_or_default()
    }

    /// The history settings of all matches of `name`, merged.
    pub fn merged_history(&self, name: &str) -> HistoryOverrides {
        let matching = self.history.iter().flat_map(|all| all.matches.all(name));
        matching.fold(HistoryOverrides::default(), |merged, next| merged.or(*next))
    }

    /// The history settings that apply to `name`.
    pub fn history_for(&self, name: &str) -> HistorySettings {
        self.merged_history(name).resolve(self.retention())
    }

    fn change_history(&mut self, change: impl FnOnce(&mut HistoryMatches)) {
        let mut all = self.history.take().unwrap_or_else(|| {
            Box::new(HistoryMatches {
                matches: Matches::new(self.syntax, self.literal_markers),
                retention: None,
            })
        });
        change(&mut all);
        self.history = Some(all).filter(|all| all.retention.is_some() || !all.matches.is_empty());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::address::name::WildcardSyntax;

    #[test]
    fn a_match_overrides_the_retention_of_the_broker() {
        let mut matches = Matches::new(WildcardSyntax::default(), None);
        let unlimited = HistoryOverrides {
            max_age: Some(None),
            ..HistoryOverrides::default()
        };
        let off = HistoryOverrides {
            enabled: Some(false),
            ..HistoryOverrides::default()
        };
        matches.put_history("a.#", unlimited);
        matches.put_history("a.b", off);
        assert!(!matches.history_for("a.c").enabled);
        let period = Some(Duration::from_secs(5));
        matches.set_retention(Some(JournalRetention {
            period,
            storage_limit: None,
        }));
        let of = |name| matches.history_for(name);
        let of = ["b", "a.c", "a.b"].map(|name| (of(name).enabled, of(name).max_age));
        assert_eq!(of, [(true, period), (true, None), (false, None)]);
    }
}
