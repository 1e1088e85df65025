// SPDX-License-Identifier: Apache-2.0
//! What a changed configuration means for a broker that runs (manual, chapter Configuration Reload).

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Effective;
use crate::settings::Settings;

/// The elements that count at once, whatever broker it is.
const AT_ONCE: [&str; 4] = [
    "address-settings",
    "addresses",
    "diverts",
    "security-settings",
];

/// What a broker that runs is to do about a changed configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reload {
    /// What counts from now on.
    pub settings: Settings,
    /// Elements that have changed, too, and count after a restart.
    pub waiting: Vec<String>,
}

impl Settings {
    /// What becomes of a broker with these settings when the files say `anew`. Whether acceptors may change, too, is for the
    /// host to say.
    #[must_use]
    pub fn reload(&self, anew: &Self, with_acceptors: bool) -> Reload {
        let mut waiting = changed(self.effective(), anew.effective());
        // Matches are read by the wildcards of the file that they stand in.
        let reads_alike = (self.wildcards, self.literal_match_markers)
            == (anew.wildcards, anew.literal_match_markers);
        if !reads_alike {
            let settings = self.clone();
            return Reload { settings, waiting };
        }
        let is_at_once = |element: &str| {
            AT_ONCE.contains(&element) || (with_acceptors && element == "acceptors")
        };
        waiting.retain(|element| !is_at_once(element));
        let mut settings = self.clone();
        settings.addresses.clone_from(&anew.addresses);
        settings.diverts.clone_from(&anew.diverts);
        settings.address_settings.clone_from(&anew.address_settings);
        settings.security.matches.clone_from(&anew.security.matches);
        if with_acceptors {
            settings.acceptors.clone_from(&anew.acceptors);
        }
        let stays = self
            .effective()
            .iter()
            .filter(|it| !is_at_once(element(it)));
        let comes = anew.effective().iter().filter(|it| is_at_once(element(it)));
        let effective = stays.chain(comes).cloned().collect();
        Reload {
            settings: settings.with_effective(effective),
            waiting,
        }
    }
}

/// The child of `<core>` in which a value stands.
fn element(value: &Effective) -> &str {
    let name = &value.name;
    name.split(['[', '/']).next().unwrap_or(name)
}

/// The children of `<core>` in which something is different.
fn changed(before: &[Effective], after: &[Effective]) -> Vec<String> {
    let values = |all: &[Effective]| -> BTreeMap<String, (String, String)> {
        let all = all.iter();
        all.map(|it| (it.name.clone(), (element(it).to_owned(), it.value.clone())))
            .collect()
    };
    let (before, after) = (values(before), values(after));
    let differ = |(name, value): (&String, &(String, String))| {
        let same = before.get(name) == Some(value) && after.get(name) == Some(value);
        (!same).then(|| value.0.clone())
    };
    let elements: BTreeSet<String> = before.iter().chain(&after).filter_map(differ).collect();
    elements.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(core: &str) -> Settings {
        let text = format!(
            "<configuration xmlns=\"urn:activemq\"><core xmlns=\"urn:activemq:core\">{core}</core></configuration>"
        );
        let mut read = |_: &str| Ok(text.clone());
        let loaded = crate::load("broker.xml", &mut read, &|_| None);
        loaded.expect("a configuration").settings
    }

    const ADDRESS: &str = "<addresses><address name=\"a\"><anycast><queue name=\"a\"/></anycast></address></addresses>";

    #[test]
    fn addresses_and_permissions_count_at_once_and_the_journal_after_a_restart() {
        let before = settings("<journal-min-files>2</journal-min-files>");
        let after = settings(&format!(
            "<journal-min-files>3</journal-min-files>{ADDRESS}\
             <address-settings><address-setting match=\"a\"><max-delivery-attempts>3</max-delivery-attempts>\
             </address-setting></address-settings>"
        ));
        let reload = before.reload(&after, true);
        assert_eq!(reload.waiting, ["journal-min-files"]);
        assert_eq!(reload.settings.addresses, after.addresses);
        assert_eq!(reload.settings.address_settings, after.address_settings);
        assert_eq!(reload.settings.journal, before.journal);
        assert_eq!(reload.settings.reload(&after, true).waiting, reload.waiting);
    }

    #[test]
    fn what_is_the_same_changes_nothing() {
        let same = settings(ADDRESS);
        let reload = same.reload(&same, true);
        assert!(reload.waiting.is_empty());
        assert_eq!(reload.settings.addresses, same.addresses);
    }

    #[test]
    fn matches_that_are_read_by_other_wildcards_wait() {
        let before = settings("");
        let after = settings(&format!(
            "<wildcard-addresses><delimiter>/</delimiter></wildcard-addresses>{ADDRESS}"
        ));
        let reload = before.reload(&after, true);
        assert_eq!(reload.settings, before);
        assert_eq!(reload.waiting, ["addresses", "wildcard-addresses"]);
    }

    #[test]
    fn acceptors_count_at_once_where_they_may() {
        let door = |port: u16| {
            format!("<acceptors><acceptor name=\"a\">tcp://localhost:{port}</acceptor></acceptors>")
        };
        let (before, after) = (settings(&door(1)), settings(&format!("\n{}", door(2))));
        let reload = before.reload(&after, true);
        assert_eq!(
            (reload.waiting, reload.settings.acceptors),
            (vec![], after.acceptors.clone())
        );
        let reload = before.reload(&after, false);
        assert_eq!(reload.waiting, ["acceptors"]);
        assert_eq!(reload.settings.acceptors, before.acceptors);
        let moved = settings(&format!("\n{}", door(1)));
        assert!(moved.acceptors[0].is_alike(&before.acceptors[0]));
        assert!(!after.acceptors[0].is_alike(&before.acceptors[0]));
    }
}
