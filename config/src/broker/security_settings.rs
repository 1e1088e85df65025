// SPDX-License-Identifier: Apache-2.0
//! `<security-settings>` and the other security elements of `<core>`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hind_model::security::permissions::{Permission, Permissions};

use crate::broker::resource_limits::{self, ResourceLimits};
use crate::error::{ConfigError, Effective, Findings, Level, Origin};
use crate::nearest::nearest;
use crate::xml::check::shown;
use crate::xml::reader::Reader;
use crate::xml::{Attribute, Element};

/// The permissions, security caches and per-user limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecuritySettings {
    /// `security-enabled`; if false, nothing is authenticated or authorized.
    pub enabled: bool,
    /// What each match grants, in the order of the file; role mappings are already applied.
    pub matches: Vec<(String, Permissions)>,
    /// Role of a login module → roles of the permissions that it stands for.
    pub role_mappings: BTreeMap<String, BTreeSet<String>>,
    /// How many authentications are remembered; 0: none.
    pub authentication_cache_size: u64,
    /// How many authorisations are remembered; 0: none.
    pub authorization_cache_size: u64,
    /// How long they are remembered; zero: not at all.
    pub invalidation_interval: Duration,
    /// The sender's user name is added to each message.
    pub populate_validated_user: bool,
    /// Messages without a validated user are refused.
    pub reject_empty_validated_user: bool,
    /// The resource limits by user.
    pub limits: BTreeMap<String, ResourceLimits>,
}

/// Names of permissions that old files use.
const OLD_NAMES: [(&str, Permission); 2] = [
    ("createTempQueue", Permission::CreateNonDurableQueue),
    ("deleteTempQueue", Permission::DeleteNonDurableQueue),
];

pub(crate) fn read(core: &Element, findings: &mut Findings) -> SecuritySettings {
    let role_mappings = role_mappings(core, findings);
    let matches = matches(core, &role_mappings, findings);
    let limits = resource_limits::read(core, findings);
    let mut reader = Reader::new(Some(core), "", findings);
    SecuritySettings {
        enabled: reader.bool("security-enabled", true),
        authentication_cache_size: reader.number("authentication-cache-size", 1000),
        authorization_cache_size: reader.number("authorization-cache-size", 1000),
        invalidation_interval: reader
            .millis("security-invalidation-interval", Duration::from_secs(10)),
        populate_validated_user: reader.bool("populate-validated-user", false),
        reject_empty_validated_user: reader.bool("reject-empty-validated-user", false),
        limits,
        matches,
        role_mappings,
    }
}

fn role_mappings(core: &Element, findings: &mut Findings) -> BTreeMap<String, BTreeSet<String>> {
    let mut mappings: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for mapping in core
        .all("security-settings")
        .flat_map(|settings| settings.all("role-mapping"))
    {
        if let (Some(from), Some(to)) = (mapping.attribute("from"), mapping.attribute("to")) {
            if from.value.is_empty() {
                let text = "a <role-mapping> with an empty from is ignored".to_owned();
                findings.note(Level::Warn, &from.position, "from", text);
                continue;
            }
            mappings
                .entry(from.value.clone())
                .or_default()
                .extend(roles(&to.value).map(str::to_owned));
            findings.effective.push(Effective {
                name: format!("security-settings/role-mapping[{}]", from.value),
                value: roles(&to.value).collect::<Vec<_>>().join(","),
                origin: Origin::Written(to.position.clone()),
            });
        }
    }
    mappings
}

fn matches(
    core: &Element,
    mappings: &BTreeMap<String, BTreeSet<String>>,
    findings: &mut Findings,
) -> Vec<(String, Permissions)> {
    let mut matches: Vec<(String, Permissions)> = Vec::new();
    for setting in core
        .all("security-settings")
        .flat_map(|settings| settings.all("security-setting"))
    {
        let Some(pattern) = setting.attribute("match") else {
            continue;
        };
        let mut granted = Permissions::default();
        for permission in setting.all("permission") {
            let (Some(kind), Some(list)) =
                (permission.attribute("type"), permission.attribute("roles"))
            else {
                continue;
            };
            let Some(kind) = kind_of(kind, findings) else {
                continue;
            };
            for role in roles(&list.value) {
                granted.grant(kind, role);
                let mapped = mappings.iter().filter(|(_, to)| to.contains(role));
                mapped.for_each(|(from, _)| granted.grant(kind, from.as_str()));
            }
            note_dead_mappings(list, mappings, findings);
            findings.effective.push(Effective {
                name: format!("security-settings[{}]/{}", pattern.value, kind.xml()),
                value: roles(&list.value).collect::<Vec<_>>().join(","),
                origin: Origin::Written(list.position.clone()),
            });
        }
        if let Some((_, first)) = matches
            .iter_mut()
            .find(|(other, _)| *other == pattern.value)
        {
            let text = format!(
                "a second <security-setting match=\"{}\"> replaces the first",
                pattern.value
            );
            findings.note(Level::Warn, &pattern.position, "security-setting", text);
            *first = granted;
        } else {
            matches.push((pattern.value.clone(), granted));
        }
    }
    matches
}

/// Artemis maps a role only if no space stands beside its name in the list.
fn note_dead_mappings(
    list: &Attribute,
    mappings: &BTreeMap<String, BTreeSet<String>>,
    findings: &mut Findings,
) {
    for role in list
        .value
        .split(',')
        .filter(|it| it.trim() != *it)
        .map(str::trim)
    {
        for (from, _) in mappings.iter().filter(|(_, to)| to.contains(role)) {
            let text = format!(
                "Artemis does not map {from} to {role} here, because a space stands beside {role} in roles. Hind does, and so grants \
                 this permission to {from}. Remove the space if you mean that, or else the role"
            );
            findings.note(Level::Warn, &list.position, "roles", text);
        }
    }
}

fn kind_of(attribute: &Attribute, findings: &mut Findings) -> Option<Permission> {
    let old = OLD_NAMES
        .iter()
        .find(|(name, _)| *name == attribute.value)
        .map(|(_, permission)| *permission);
    let kind = Permission::from_xml(&attribute.value).or(old);
    if kind.is_none() {
        let known = || Permission::ALL.iter().map(|permission| permission.xml());
        let near = nearest(&attribute.value, known()).map(str::to_owned);
        let problem = format!("unknown permission type {}", shown(&attribute.value));
        let fault = ConfigError::new(&attribute.position, "type", problem).nearest(near);
        let expected = format!("one of {}", known().collect::<Vec<_>>().join(", "));
        findings.tolerate(&fault.expected(expected), "it grants nothing");
    }
    kind
}

fn roles(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|role| !role.is_empty())
}
