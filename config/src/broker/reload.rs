// SPDX-License-Identifier: Apache-2.0
//! Configuration reload: which changes apply at once and which need a restart (manual, chapter Configuration Reload).

use std::collections::{BTreeMap, BTreeSet};

use crate::broker::rate_limits;
use crate::broker::resource_limits::ResourceLimits;
use crate::error::Effective;
use crate::settings::Settings;

/// The elements that always apply without a restart.
pub(crate) const RELOADABLE: [&str; 9] = [
    "address-settings",
    "addresses",
    "bridges",
    "broker-connections",
    "connection-routers",
    "diverts",
    "federations",
    "mqtt-bridges",
    "security-settings",
];

/// The outcome of a configuration reload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reload {
    /// The settings in force from now on.
    pub settings: Settings,
    /// The changed elements that need a restart.
    pub waiting: Vec<String>,
}

impl Settings {
    /// Compares these settings with the newly read `anew`. `with_acceptors` is whether the host can reload acceptors.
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
        let is_reloadable = |element: &str| {
            RELOADABLE.contains(&element) || (with_acceptors && element == "acceptors")
        };
        waiting.retain(|element| match element.as_str() {
            "resource-limit-settings" => !self.session_limits().eq(anew.session_limits()),
            "role-limit-settings" | "login-throttling-enabled" | "login-throttling-strict" => false,
            element => !is_reloadable(element),
        });
        let applies =
            |value: &Effective| is_reloadable(element(value)) || rate_limits::includes(&value.name);
        let mut settings = self.clone();
        settings.addresses.clone_from(&anew.addresses);
        settings.diverts.clone_from(&anew.diverts);
        (settings.connection_routers).clone_from(&anew.connection_routers);
        (settings.forwarding.bridges).clone_from(&anew.forwarding.bridges);
        settings.sites.clone_from(&anew.sites);
        settings.address_settings.clone_from(&anew.address_settings);
        settings.stamps.clone_from(&anew.stamps);
        settings.preserved_counts.clone_from(&anew.preserved_counts);
        (settings.acknowledgement_timeouts).clone_from(&anew.acknowledgement_timeouts);
        (settings.histories.matches).clone_from(&anew.histories.matches);
        settings.security.matches.clone_from(&anew.security.matches);
        settings.rates.clone_from(&anew.rates);
        settings.is_login_throttle_strict = anew.is_login_throttle_strict;
        if with_acceptors {
            settings.acceptors.clone_from(&anew.acceptors);
        }
        if let Some(original) = self.trial_of() {
            settings.isolate(original);
        }
        let stays = self.effective().iter().filter(|it| !applies(it));
        let comes = anew.effective().iter().filter(|it| applies(it));
        let effective = stays.chain(comes).cloned().collect();
        Reload {
            settings: settings.with_effective(effective),
            waiting,
        }
    }

    /// The users' limits of sessions and queues, which need a restart.
    fn session_limits(&self) -> impl Iterator<Item = (&String, &ResourceLimits)> {
        let all = self.security.limits.iter();
        all.filter(|(_, limits)| **limits != ResourceLimits::default())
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
    fn rates_apply_at_once_and_the_session_limits_beside_them_after_a_restart() {
        let limited = |further: &str| {
            settings(&format!(
                "<login-throttling-enabled>false</login-throttling-enabled>\
                 <login-throttling-strict>true</login-throttling-strict>\
                 <resource-limit-settings><resource-limit-setting match=\"ann\">{further}\
                 <max-messages-per-second>5</max-messages-per-second></resource-limit-setting></resource-limit-settings>\
                 <role-limit-settings><role-limit-setting match=\"devices\">\
                 <max-bytes-per-second>2K</max-bytes-per-second></role-limit-setting></role-limit-settings>"
            ))
        };
        let reload = settings("").reload(&limited(""), true);
        assert_eq!(reload.waiting, [""; 0]);
        let rates = &reload.settings.rates;
        assert!(rates.is_login_throttle_off && reload.settings.is_login_throttle_strict);
        assert_eq!(
            rates
                .rate_of("ann", &["devices".to_owned()].into())
                .to_string(),
            "max-messages-per-second 5, max-bytes-per-second 2048"
        );
        let reload = reload
            .settings
            .reload(&limited("<max-sessions>1</max-sessions>"), true);
        assert_eq!(reload.waiting, ["resource-limit-settings"]);
    }

    #[test]
    fn reloading_an_unchanged_file_changes_nothing() {
        let same = settings(ADDRESS);
        let reload = same.reload(&same, true);
        assert!(reload.waiting.is_empty());
        assert_eq!(reload.settings.addresses, same.addresses);
    }

    #[test]
    fn changed_wildcards_defer_all_changes_to_a_restart() {
        let before = settings("");
        let after = settings(&format!(
            "<wildcard-addresses><delimiter>/</delimiter></wildcard-addresses>{ADDRESS}"
        ));
        let reload = before.reload(&after, true);
        assert_eq!(reload.settings, before);
        assert_eq!(reload.waiting, ["addresses", "wildcard-addresses"]);
    }

    #[test]
    fn acceptors_are_reloaded_only_if_the_host_allows_it() {
        let acceptor = |port: u16| {
            format!("<acceptors><acceptor name=\"a\">tcp://localhost:{port}</acceptor></acceptors>")
        };
        let (before, after) = (
            settings(&acceptor(1)),
            settings(&format!("\n{}", acceptor(2))),
        );
        let reload = before.reload(&after, true);
        assert_eq!(
            (reload.waiting, reload.settings.acceptors),
            (vec![], after.acceptors.clone())
        );
        let reload = before.reload(&after, false);
        assert_eq!(reload.waiting, ["acceptors"]);
        assert_eq!(reload.settings.acceptors, before.acceptors);
        let moved = settings(&format!("\n{}", acceptor(1)));
        assert!(moved.acceptors[0].is_alike(&before.acceptors[0]));
        assert!(!after.acceptors[0].is_alike(&before.acceptors[0]));
    }
}
