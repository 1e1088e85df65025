// SPDX-License-Identifier: Apache-2.0
//! The stamps of address settings. They have matches of their own beside the other keys, because
//! [`AddressSettingsOverrides`] is released and cannot gain a field.

use super::Matches;
use crate::address::settings::AddressSettingsOverrides;
use crate::address::stamps::Stamps;

#[doc(hidden)]
impl Matches<AddressSettingsOverrides> {
    /// Whether any match sets a stamp.
    #[inline]
    pub fn has_stamps(&self) -> bool {
        self.stamps.is_some()
    }

    /// Replaces the stamps of a match.
    pub fn put_stamps(&mut self, pattern: &str, stamps: Stamps) {
        let empty = || Box::new(Matches::new(self.syntax, self.literal_markers));
        let mut all = self.stamps.take().unwrap_or_else(empty);
        all.put(pattern, Some(stamps).filter(|it| *it != Stamps::default()));
        self.stamps = Some(all).filter(|all| !all.is_empty());
    }

    /// The stamps that this very match sets.
    pub fn stamps_of_match(&self, pattern: &str) -> Stamps {
        let found = self.stamps.as_ref().and_then(|all| all.get(pattern));
        found.copied().unwrap_or_default()
    }

    /// The stamps of all matches of `name`, merged.
    pub fn stamps_for(&self, name: &str) -> Stamps {
        let matching = self.stamps.iter().flat_map(|all| all.all(name));
        matching.fold(Stamps::default(), |merged, next| merged.or(*next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address::name::WildcardSyntax;
    use crate::address::stamps::Stamp;

    #[test]
    fn the_most_specific_match_decides_each_stamp() {
        let mut matches = Matches::new(WildcardSyntax::default(), None);
        let (mut general, mut specific) = (Stamps::default(), Stamps::default());
        general.set(Stamp::NodeId, true);
        general.set(Stamp::ClientId, true);
        specific.set(Stamp::ClientId, false);
        matches.put_stamps("a.#", general);
        matches.put_stamps("a.b", specific);
        let on = |name| Stamp::ALL.map(|it| matches.stamps_for(name).has(it));
        assert_eq!(on("a.c"), [false, true, true, false]);
        assert_eq!(on("a.b"), [false, true, false, false]);
        assert_eq!(on("b"), [false; 4]);
        matches.put_stamps("a.#", Stamps::default());
        matches.put_stamps("a.b", Stamps::default());
        assert!(!matches.has_stamps());
    }
}
