// SPDX-License-Identifier: Apache-2.0
//! Properties that select a policy by one word: `HAPolicyConfiguration` and `storeConfiguration`.

use crate::value::Kind;
use crate::vocabulary::Place;
use crate::xml::Element;

use super::place::{Places, PropertyError, Setting};

/// The words of `HAPolicyConfiguration`, and the elements that they stand for.
const POLICIES: [(&str, &[&str]); 8] = [
    ("PRIMARY_ONLY", &["primary-only"]),
    ("COLOCATED", &["replication", "colocated"]),
    (
        "REPLICATION_PRIMARY_QUORUM_VOTING",
        &["replication", "primary"],
    ),
    (
        "REPLICATION_BACKUP_QUORUM_VOTING",
        &["replication", "backup"],
    ),
    (
        "REPLICATION_PRIMARY_LOCK_MANAGER",
        &["replication", "primary", "manager"],
    ),
    (
        "REPLICATION_BACKUP_LOCK_MANAGER",
        &["replication", "backup", "manager"],
    ),
    ("SHARED_STORE_PRIMARY", &["shared-store", "primary"]),
    ("SHARED_STORE_BACKUP", &["shared-store", "backup"]),
];

/// The word of the policy that `<ha-policy>` holds, and the elements that lead to its settings.
pub(super) fn word_of(policy: &Element) -> Option<(&'static str, Vec<&Element>)> {
    let kind = policy.children.first()?;
    let is_pair = ["replication", "shared-store"].contains(&kind.name.as_str());
    let role = kind.children.first().filter(|_| is_pair);
    let path: Vec<&Element> = std::iter::once(kind).chain(role).collect();
    let names = path.iter().map(|it| match it.name.as_str() {
        "live-only" => "primary-only",
        "master" => "primary",
        "slave" => "backup",
        name => name,
    });
    let manager = role.and_then(|it| it.child("manager")).map(|_| "manager");
    let names: Vec<&str> = names.chain(manager).collect();
    let (word, _) = POLICIES
        .iter()
        .find(|(_, elements)| **elements == names[..])?;
    Some((*word, path))
}

/// `HAPolicyConfiguration`, alone or with what belongs to the policy.
pub(super) fn put(
    places: &Places<'_>,
    policy: &mut Element,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    if !setting.rest.is_empty() {
        return inside(places, policy, setting);
    }
    let chosen = POLICIES.iter().find(|(word, _)| *word == setting.value);
    let Some((_, elements)) = chosen else {
        let problem = format!("unknown HA policy {:?}", setting.value);
        let words: Vec<&str> = POLICIES.iter().map(|(word, _)| *word).collect();
        return Err(PropertyError::wrong(
            problem,
            format!("one of {}", words.join(", ")),
        ));
    };
    policy.children.clear();
    let mut element = policy;
    for name in *elements {
        element = element.add(name, setting.position);
    }
    Ok(())
}

/// Finds the element of the policy that is in force: `<primary>` in `<replication>`, or `<primary-only>` itself.
fn inside(
    places: &Places<'_>,
    policy: &mut Element,
    setting: Setting<'_>,
) -> Result<(), PropertyError> {
    let none = || {
        PropertyError::wrong(
            "no HA policy is set",
            "a line that sets HAPolicyConfiguration before this one",
        )
    };
    let (mut element, mut of) = (policy, "ha-policy");
    while ["ha-policy", "haReplicationType", "haSharedStoreType"].contains(&of) {
        element = element.children.first_mut().ok_or_else(none)?;
        let word = places.vocabulary.word(of, Place::Element, &element.name);
        of = match word.map(|word| &word.value.kind) {
            Some(Kind::Elements(inner)) => inner,
            _ => return Err(none()),
        };
    }
    places.put(element, of, setting)
}

/// `storeConfiguration`. Whatever follows it is about tables of a database.
pub(super) fn store(store: &mut Element, setting: Setting<'_>) -> Result<(), PropertyError> {
    if setting.rest.is_empty() {
        store.children.clear();
        let name = match setting.value {
            "FILE" => "file-store",
            _ => "database-store",
        };
        store.add(name, setting.position);
    }
    Ok(())
}
