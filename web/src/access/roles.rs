// SPDX-License-Identifier: Apache-2.0
//! Evaluates management.xml as Artemis does.

use std::collections::BTreeSet;

use hind_config::access::{Command, Methods, RoleAccess, Selection};
use hind_model::management::Fault;
use hind_model::management::reading::Verdict;

use super::{Member, denied};
use crate::mbean::object_name::ObjectName;

/// Artemis takes the match for the first key of a name that has one. It goes through the keys in the order of a Java
/// `Hashtable`, which depends on the set of keys. These are the orders for its MBeans.
const KEY_ORDERS: [&[&str]; 4] = [
    &["address", "broker", "component"],
    &[
        "queue",
        "routing-type",
        "component",
        "broker",
        "subcomponent",
        "address",
    ],
    &["broker", "name", "component"],
    &["subcomponent", "address", "broker", "component", "divert"],
];

/// Checks that one of the user's roles may use each member.
pub(super) fn check(
    rules: &RoleAccess,
    roles: &BTreeSet<String>,
    name: &ObjectName,
    members: &[Member],
) -> Result<(), Fault> {
    let Some(methods) = section(rules, name) else {
        return Ok(());
    };
    let is_denied = |member: &&Member| !verdict(methods, roles, member).is_granted;
    match members.iter().find(is_denied) {
        None => Ok(()),
        Some(it) if it.command == Command::Read => Err(denied(format!(
            "User not authorized to access attribute: {}",
            it.name
        ))),
        Some(it) => Err(denied(format!(
            "User not authorized to access operation: {}",
            it.method
        ))),
    }
}

/// The section that decides on an MBean; `None` if the MBean needs no role.
pub(super) fn section<'a>(rules: &'a RoleAccess, name: &ObjectName) -> Option<&'a Methods> {
    let keys = if has_keys(rules) {
        keys(name)
    } else {
        Vec::new()
    };
    (!is_in_allowlist(rules, name.domain(), &keys)).then(|| methods(rules, name.domain(), &keys))
}

/// What a section says about a member.
pub(super) fn verdict(methods: &Methods, roles: &BTreeSet<String>, member: &Member) -> Verdict {
    let named = methods.named(&member.method);
    let needed = named.unwrap_or_else(|| methods.roles(member.counterpart()));
    Verdict {
        is_granted: needed.iter().any(|role| roles.contains(role)),
        is_by_name: named.is_some(),
    }
}

/// Whether a rule selects by key.
pub(super) fn has_keys(rules: &RoleAccess) -> bool {
    let matches = rules.matches.iter().map(|(selection, _)| selection);
    matches.chain(&rules.allowlist).any(|it| !it.key.is_empty())
}

/// Each `key=value` without quotes, in Artemis's order.
fn keys(name: &ObjectName) -> Vec<String> {
    let mut properties: Vec<_> = name.properties().iter().collect();
    let has_all = |order: &&[&str]| {
        order.len() == properties.len() && order.iter().all(|key| name.value(key).is_some())
    };
    if let Some(order) = KEY_ORDERS.into_iter().find(has_all) {
        properties.sort_by_key(|(key, _)| order.iter().position(|it| it == key));
    }
    let properties = properties.into_iter();
    properties
        .map(|(key, value)| format!("{key}={}", value.replace('"', "")))
        .collect()
}

/// The entries for the domain `*` count only for a domain that has none of its own.
fn is_in_allowlist(rules: &RoleAccess, domain: &str, keys: &[String]) -> bool {
    let has_own = rules.allowlist.iter().any(|it| it.domain == domain);
    let domain = if has_own { domain } else { "*" };
    let selects = |it: &Selection| it.key.is_empty() || keys.iter().any(|key| it.matches_key(key));
    rules
        .allowlist
        .iter()
        .any(|it| it.domain == domain && selects(it))
}

/// The one match that decides; its missing methods are not taken from another.
fn methods<'a>(rules: &'a RoleAccess, domain: &str, keys: &[String]) -> &'a Methods {
    let in_domain = || rules.matches.iter().filter(|(it, _)| it.domain == domain);
    let by_key = keys
        .iter()
        .find_map(|key| in_domain().find(|(it, _)| it.matches_key(key)));
    let found = by_key.or_else(|| in_domain().find(|(it, _)| it.key.is_empty()));
    found.map_or(&rules.default, |(_, methods)| methods)
}
