// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that list the matches of address settings and security settings, which Artemis does not have.

use hind_model::json::Json;
use hind_model::ordered::OrderedSet;
use hind_model::security::permissions::Permissions;
use hind_model::settings::matches::Matches;

use crate::additions::{Additions, Naming};
use crate::journal::record::SettingKind;
use crate::management::handler::{Handler, operation};
use crate::settings::{address_json, security_json};
use crate::store::Store;

/// The most matches in one result.
const MATCHES_MAX: usize = 500;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listAddressSettings", |call, (), with| {
        let address = with.text(0);
        let all = &call.router.store.settings().address_settings;
        let kind = SettingKind::Address;
        let written = |pattern: &str, settings: &_| {
            Additions::of_match(all, pattern)
                .added_to(address_json::written(settings), Naming::Element)
        };
        let (matches, listed) = list(call.router.store, kind, all, address, &written);
        let effective = address.map(|it| effective(call.router.store, it));
        let result = Json::object(
            matches
                .into_iter()
                .chain(effective.map(|it| ("effective", it))),
        );
        call.router.store.spend(listed);
        Ok(result.to_string().into())
    }),
    operation("listSecuritySettings", |call, (), with| {
        let (kind, all) = (
            SettingKind::Security,
            &call.router.store.settings().security,
        );
        let (matches, listed) = list(call.router.store, kind, all, with.text(0), &|_, it| {
            roles(it)
        });
        call.router.store.spend(listed);
        Ok(Json::object(matches).to_string().into())
    }),
];

/// All settings of an address, by their names in broker.xml.
fn effective(store: &Store, address: &str) -> Json {
    let name = store.settings().lookup_name(address);
    let settings = address_json::effective(&store.settings_for(address));
    Additions::effective(&store.settings().address_settings, &name)
        .added_to(settings, Naming::Element)
}

/// The members `matches` and `count`, and the number of listed matches. With an address, only its matches are listed, the
/// most specific first.
fn list<T>(
    store: &Store,
    kind: SettingKind,
    all: &Matches<T>,
    address: Option<&str>,
    show: &dyn Fn(&str, &T) -> Json,
) -> ([(&'static str, Json); 2], u64) {
    let (mut patterns, count) = match address {
        Some(address) => {
            let patterns = all.patterns_of(&store.settings().lookup_name(address));
            let count = patterns.len();
            (patterns, count)
        }
        None => (all.patterns().take(MATCHES_MAX).collect(), all.len()),
    };
    patterns.truncate(MATCHES_MAX);
    let made = OrderedSet::from_iter(store.state().made().of(kind).map(|it| &*it.name));
    let shown = patterns.iter().map(|pattern| {
        let source = match made.contains(&pattern.as_str()) {
            true => "management",
            false => "configuration",
        };
        Json::object([
            ("match", pattern.as_str().into()),
            ("source", source.into()),
            (
                "values",
                all.get(pattern).map_or(Json::Null, |it| show(pattern, it)),
            ),
        ])
    });
    let members = [
        ("matches", Json::List(shown.collect())),
        ("count", count.into()),
    ];
    (members, patterns.len() as u64)
}

/// The roles that have each permission.
pub(super) fn roles(permissions: &Permissions) -> Json {
    Json::object(security_json::ORDER.map(|permission| {
        let roles = permissions.roles(permission).iter().map(String::as_str);
        (permission.xml(), Vec::from_iter(roles).into())
    }))
}
