// SPDX-License-Identifier: Apache-2.0
//! What a change of one match would do: looks every address and queue up in the settings before and after it, a portion per turn.

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use hind_model::address::name::QUALIFIER;
use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::ordered::OrderedMap;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::losses::losses;
use hind_model::settings::matches::{PLACEHOLDERS, Principal};
use hind_model::site::mirror::is_mirror_queue;

use super::matches::roles;
use crate::additions::{Additions, Naming};
use crate::clients::session::rule_on;
use crate::journal::record::SettingKind;
use crate::management::operation::Look;
use crate::management::view::ListJob;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::settings::{ClusteredSettings, address_json, security_json};
use crate::state::State;

const GROUPS_MAX: usize = 20;
/// The queues, and the addresses, that a group names.
const NAMES_MAX: usize = 20;
const USERS_MAX: usize = 500;
/// The cache of comparisons starts again at this size.
const KNOWN_MAX: usize = 256;
/// The units of work for matching a name before and after, and for comparing all settings.
const MATCHING: u64 = 8;
const COMPARING: u64 = 256;

/// The comparison and its progress.
#[derive(Debug)]
pub(super) struct Effect {
    kind: SettingKind,
    pattern: Arc<str>,
    /// Before and after.
    settings: [Arc<ClusteredSettings>; 2],
    /// The roles of those who were given or are connected. Only the host can look others up.
    users: OrderedMap<Arc<str>, Arc<BTreeSet<String>>>,
    omits_users: bool,
    next: Next,
    /// The group of the names that have these matches; `None` if nothing changes for them. From [`GROUPS_MAX`] it is not shown.
    known: OrderedMap<Vec<String>, Option<usize>>,
    groups: Vec<Group>,
    /// All that change, also those beyond the groups.
    addresses: u64,
    queues: u64,
    units: u64,
}

#[derive(Clone, Debug)]
enum Next {
    Connection(ConnectionId),
    AddressAfter(Option<Arc<str>>),
    QueueAfter(Option<Arc<str>>),
}

/// The addresses and queues that change in the same way.
#[derive(Debug, Default)]
struct Group {
    changes: Vec<Json>,
    users: Vec<Json>,
    /// How they discard messages afterwards.
    losses: Vec<Json>,
    addresses: Names,
    queues: Names,
}

#[derive(Debug, Default)]
struct Names {
    count: u64,
    first: Vec<Json>,
}

impl Names {
    fn add(&mut self, name: &str) {
        self.count += 1;
        if self.first.len() < NAMES_MAX {
            self.first.push(name.into());
        }
    }
}

impl ListJob for Effect {
    fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>) {
        self.units = 0;
        while self.units < look.store.work().budget() {
            self.units += 1;
            let Some(next) = self.visit_next(look) else {
                let result = self.result(look).to_string();
                return (self.units, Some(result.into()));
            };
            self.next = next;
        }
        (self.units, None)
    }
}

impl Effect {
    /// `users` is a list as `listUser` returns it.
    pub fn new(
        kind: SettingKind,
        pattern: Arc<str>,
        before: Arc<ClusteredSettings>,
        after: ClusteredSettings,
        users: &Json,
    ) -> Self {
        let mut effect = Self {
            kind,
            pattern,
            settings: [before, Arc::new(after)],
            users: OrderedMap::new(),
            omits_users: false,
            next: match kind {
                SettingKind::Security => Next::Connection(ConnectionId(0)),
                _ => Next::AddressAfter(None),
            },
            known: OrderedMap::new(),
            groups: Vec::new(),
            addresses: 0,
            queues: 0,
            units: 0,
        };
        for user in (0..=USERS_MAX).map_while(|place| users.at(place)) {
            let roles = (0..).map_while(|place| user.get("roles")?.at(place));
            let name = user
                .get("username")
                .and_then(Json::as_text)
                .unwrap_or_default();
            effect.add_user(&name.into(), &Arc::new(roles.map(Json::to_word).collect()));
        }
        effect
    }

    fn add_user(&mut self, name: &Arc<str>, roles: &Arc<BTreeSet<String>>) {
        self.units += 1;
        if self.users.contains_key(name) {
            return;
        }
        self.omits_users = self.users.len() == USERS_MAX;
        if !self.omits_users {
            self.users.insert(Arc::clone(name), Arc::clone(roles));
        }
    }

    /// `None` at the end.
    fn visit_next(&mut self, look: Look<'_, ()>) -> Option<Next> {
        Some(match self.next.clone() {
            Next::Connection(first) => {
                let Some((id, client)) = look.clients.accepted(first).next() else {
                    return Some(Next::AddressAfter(None));
                };
                for session in client.sessions.values().filter(|it| !it.identity.is_member) {
                    self.add_user(&session.identity.user, &session.identity.roles);
                }
                Next::Connection(ConnectionId(id.0 + 1))
            }
            Next::AddressAfter(last) => {
                let after = last.as_deref().map_or(Unbounded, Excluded);
                let Some(address) = look.store.addresses().by_name_from(after).next() else {
                    return Some(Next::QueueAfter(None));
                };
                let name = &address.record.name;
                let place = self.group_of(name, look);
                self.addresses += u64::from(place.is_some());
                if let Some(group) = place.and_then(|it| self.groups.get_mut(it)) {
                    group.addresses.add(name);
                }
                Next::AddressAfter(Some(Arc::clone(name)))
            }
            Next::QueueAfter(last) => {
                let after = last.as_deref().map_or(Unbounded, Excluded);
                let queue = look.store.queues().by_name_from(after).next()?;
                let (address, name) = (queue.address_name(), queue.name());
                let place = match self.kind {
                    SettingKind::Security => {
                        self.group_of(&format!("{address}{QUALIFIER}{name}"), look)
                    }
                    _ => self.group_of(address, look),
                };
                self.queues += u64::from(place.is_some());
                if let Some(group) = place.and_then(|it| self.groups.get_mut(it)) {
                    group.queues.add(name);
                }
                Next::QueueAfter(Some(Arc::clone(name)))
            }
        })
    }

    fn group_of(&mut self, name: &str, look: Look<'_, ()>) -> Option<usize> {
        let key = self.matches_of(name);
        self.units += MATCHING * key.len() as u64;
        if let Some(known) = self.known.get(&key) {
            return *known;
        }
        self.units += COMPARING + MATCHING * self.users.len() as u64;
        let group = self.compare(name, look);
        let place = (!group.changes.is_empty() || !group.users.is_empty()).then(|| {
            let is_same = |it: &Group| {
                it.changes == group.changes && it.users == group.users && it.losses == group.losses
            };
            self.groups
                .iter()
                .position(is_same)
                .unwrap_or(self.groups.len())
        });
        if place == Some(self.groups.len()) && self.groups.len() < GROUPS_MAX {
            self.groups.push(group);
        }
        if self.known.len() >= KNOWN_MAX {
            self.known.clear();
        }
        self.known.insert(key, place);
        place
    }

    /// All that decides the result of [`Effect::compare`].
    fn matches_of(&self, name: &str) -> Vec<String> {
        if self.kind == SettingKind::Security {
            let is_personal = self.settings.iter().any(|it| it.security.has_personal());
            let users = self
                .users
                .keys()
                .take_while(|_| is_personal)
                .map(|it| &**it);
            let rules = users.chain([""]).flat_map(|user| self.rules(name, user));
            // A literal match is reported without its markers; only the name tells it from the wildcard match of that text.
            return rules
                .map(|rule| format!("{:?}", rule.map(|(it, _)| (it, name.starts_with(it)))))
                .collect();
        }
        let of_settings = self.settings.iter().map(|it| {
            let patterns = it.address_settings.patterns_of(&it.lookup_name(name));
            format!(
                "{:?}",
                (
                    patterns,
                    is_store_and_forward(it, name),
                    is_mirror_queue(name)
                )
            )
        });
        of_settings.collect()
    }

    /// The security setting that applies to a user, before and after.
    fn rules<'a>(&'a self, name: &'a str, user: &str) -> [Option<(&'a str, &'a Permissions)>; 2] {
        let who = Principal {
            user,
            client_id: "",
        };
        self.settings.each_ref().map(|it| rule_on(it, name, who))
    }

    fn compare(&self, name: &str, look: Look<'_, ()>) -> Group {
        let none = Permissions::default();
        let [old, new] = match self.kind {
            SettingKind::Security => self
                .rules(name, "")
                .map(|it| roles(it.map_or(&none, |it| it.1))),
            _ => self.settings.each_ref().map(|it| address_values(it, name)),
        };
        let users = self
            .users
            .iter()
            .filter_map(|(user, roles)| self.compare_user(name, user, roles));
        Group {
            changes: differences(&old, &new),
            users: users.collect(),
            losses: self.losses_of(name, look),
            ..Group::default()
        }
    }

    fn losses_of(&self, address: &str, look: Look<'_, ()>) -> Vec<Json> {
        if self.kind == SettingKind::Security {
            return Vec::new();
        }
        let is_bound = |name: &str| {
            let address = look.store.addresses().named(name);
            address.is_some_and(|it| !it.queues.is_empty())
                || !look.router.own.diverts.of(name).is_empty()
        };
        let after = State::merged_settings_of(&self.settings[1], address);
        Vec::from_iter(
            losses(&after, &is_bound)
                .into_iter()
                .map(|it| it.text.into()),
        )
    }

    fn compare_user(&self, name: &str, user: &str, roles: &BTreeSet<String>) -> Option<Json> {
        let name = match *name == *self.pattern {
            true => name.replace(PLACEHOLDERS[0], user),
            false => name.to_owned(),
        };
        let rules = self.rules(&name, user);
        let may = |permission| rules.map(|it| it.is_some_and(|it| it.1.allows(permission, roles)));
        let [loses, gains] = [[true, false], [false, true]].map(|change| {
            let changed = security_json::ORDER
                .into_iter()
                .filter(|it| may(*it) == change);
            Vec::from_iter(changed.map(Permission::xml))
        });
        (!loses.is_empty() || !gains.is_empty()).then(|| {
            Json::object([
                ("user", user.into()),
                ("loses", loses.into()),
                ("gains", gains.into()),
            ])
        })
    }

    fn result(&mut self, look: Look<'_, ()>) -> Json {
        // The match may be for addresses that are still to come, or for those of the view and edit permissions.
        if self.groups.is_empty() {
            self.known.clear();
            self.group_of(&Arc::clone(&self.pattern), look);
        }
        let [old, new] = self
            .settings
            .each_ref()
            .map(|it| values_of(it, self.kind, &self.pattern));
        let groups = self.groups.drain(..).map(|group| {
            Json::object([
                ("changes", Json::List(group.changes)),
                ("users", Json::List(group.users)),
                ("losses", Json::List(group.losses)),
                ("addressCount", group.addresses.count.into()),
                ("addresses", Json::List(group.addresses.first)),
                ("queueCount", group.queues.count.into()),
                ("queues", Json::List(group.queues.first)),
            ])
        });
        let is_security = self.kind == SettingKind::Security;
        let warning = self.settings[1]
            .address_settings
            .placeholder_warning(&self.pattern, is_security);
        Json::object([
            (
                "warnings",
                Json::List(Vec::from_iter(warning.map(Json::from))),
            ),
            ("changes", Json::List(differences(&old, &new))),
            ("values", new),
            ("addressCount", self.addresses.into()),
            ("queueCount", self.queues.into()),
            ("groups", Json::List(groups.collect())),
            ("userCount", self.users.len().into()),
            ("omitsUsers", self.omits_users.into()),
        ])
    }
}

/// What this very match sets, by the names in broker.xml; `null` if it does not exist.
pub(in crate::management) fn values_of(
    settings: &ClusteredSettings,
    kind: SettingKind,
    pattern: &str,
) -> Json {
    let all = &settings.address_settings;
    let written =
        |it| Additions::of_match(all, pattern).added_to(address_json::written(it), Naming::Element);
    match kind {
        SettingKind::Security => settings.security.get(pattern).map(roles).into(),
        _ => all.get(pattern).map(written).into(),
    }
}

/// All settings of an address, by their names in broker.xml.
pub(super) fn address_values(settings: &ClusteredSettings, address: &str) -> Json {
    let merged = address_json::effective(&State::merged_settings_of(settings, address));
    Additions::effective(&settings.address_settings, &settings.lookup_name(address))
        .added_to(merged, Naming::Element)
}

pub(in crate::management) fn members(object: &Json) -> &[(String, Json)] {
    match object {
        Json::Object(members) => members,
        _ => &[],
    }
}

/// The members that differ, each with `name`, `old` and `new`.
fn differences(old: &Json, new: &Json) -> Vec<Json> {
    let added = members(new)
        .iter()
        .filter(|(name, _)| old.get(name).is_none());
    let changes = members(old).iter().chain(added).filter_map(|(name, _)| {
        let [old, new] = [old, new].map(|it| Json::from(it.get(name).cloned()));
        (old != new)
            .then(|| Json::object([("name", name.as_str().into()), ("old", old), ("new", new)]))
    });
    changes.collect()
}
