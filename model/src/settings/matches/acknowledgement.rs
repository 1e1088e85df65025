// SPDX-License-Identifier: Apache-2.0
//! `acknowledgement-timeout`. It travels with the address settings, because their released types cannot gain a field.

use std::time::Duration;

use super::Matches;
use crate::address::settings::AddressSettingsOverrides;

#[doc(hidden)]
impl Matches<AddressSettingsOverrides> {
    /// Sets the timeout of a match; `None` turns that of a wider match off.
    pub fn put_acknowledgement_timeout(&mut self, pattern: &str, timeout: Option<Duration>) {
        let empty = || Box::new(Matches::new(self.syntax, self.literal_markers));
        self.acknowledgement_timeouts
            .get_or_insert_with(empty)
            .put(pattern, Some(timeout));
    }

    /// Whether any match has the setting.
    pub fn has_acknowledgement_timeouts(&self) -> bool {
        self.acknowledgement_timeouts.is_some()
    }

    /// That of the most specific match of `name` that has the setting.
    pub fn acknowledgement_timeout_for(&self, name: &str) -> Option<Duration> {
        *self.acknowledgement_timeouts.as_ref()?.all(name).next()?
    }
}
