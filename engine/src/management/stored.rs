// SPDX-License-Identifier: Apache-2.0
//! Builds the records of run-time settings outside a running broker, for an import.
//!
//! The engine passes over a stored setting that it cannot parse, so each function checks its input as the engine will.

use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::ha::connector::Connector;
use hind_model::id::SettingId;
use hind_model::json::Json;
use hind_model::selector::Selector;
use hind_model::settings::ClusterSettings;

use crate::connector_url;
use crate::failure::Failure;
use crate::journal::record::{ClusterEntry, Record, Row, SettingKind, SettingRecord};
use crate::links::bridge::group_name;
use crate::settings::bridge_json::{self, References};
use crate::settings::{address_json, divert_json, security_json};

fn record(id: SettingId, kind: SettingKind, name: &str, value: &Json) -> Record {
    Record::Setting(SettingRecord {
        id,
        kind,
        name: name.into(),
        text: value.to_string().into(),
    })
}

fn entry(id: SettingId, time: u64, row: Row) -> Record {
    Record::ClusterEntry(ClusterEntry::new(id, time, row))
}

fn reason(failure: Failure) -> String {
    failure.0.unwrap_or_default()
}

/// The address settings of a match, from the JSON of `addAddressSettings`: their record and their meaning.
///
/// # Errors
/// The reason for which the engine would ignore them.
pub fn address(
    id: SettingId,
    pattern: &str,
    json: &Json,
) -> Result<(Record, AddressSettingsOverrides), String> {
    let settings = address_json::parse(&json.to_string()).map_err(reason)?;
    Ok((record(id, SettingKind::Address, pattern, json), settings))
}

/// `preserveDeliveryCountOnRedistribution` of a match that has a record of [`address`].
#[doc(hidden)]
pub fn preserves_count(id: SettingId, pattern: &str, is_on: bool) -> Record {
    let pattern = pattern.into();
    entry(id, 0, Row::PreservedCount { pattern, is_on })
}

/// The security settings of a match, from comma-separated roles in the order of the parameters of `addSecuritySettings`.
pub fn security<'a>(
    id: SettingId,
    pattern: &str,
    roles: impl Iterator<Item = Option<&'a str>>,
) -> Record {
    let json = security_json::of_lists(roles);
    record(id, SettingKind::Security, pattern, &json)
}

/// A divert, from the JSON of `createDivert`.
///
/// # Errors
/// The reason for which the engine would not deploy it.
pub fn divert(id: SettingId, json: &Json) -> Result<Record, String> {
    let divert = divert_json::parse(&json.to_string()).map_err(reason)?;
    Selector::parse(&divert.filter).map_err(|error| format!("its filter is invalid: {error}"))?;
    let json = divert_json::to_json(&divert);
    Ok(record(id, SettingKind::Divert, &divert.name, &json))
}

/// A connector and its record; `None` unless the URL is `tcp://HOST[:PORT][?NAME=VALUE;…]`.
pub fn connector(id: SettingId, name: &str, url: &str) -> Option<(Record, Connector)> {
    let connector = connector_url::parse(name, url)?;
    Some((entry(id, 0, Row::connector(name, url)?), connector))
}

/// A bridge, from the JSON of `createBridge`. `added` are the connectors that management has added.
///
/// # Errors
/// The reason for which the engine would not deploy it.
pub fn bridge(
    id: SettingId,
    json: &Json,
    cluster: &ClusterSettings,
    added: &[Connector],
) -> Result<Record, String> {
    let references = References {
        connector: &|name| {
            let mut all = added.iter().chain(&cluster.connectors);
            all.find(|it| it.name == name).cloned()
        },
        discovery_group: &|name| {
            let mut groups = cluster.discovery_groups.iter();
            groups.find(|it| group_name(it) == Some(name)).cloned()
        },
        cluster,
    };
    let bridge = bridge_json::parse(json, &references)?;
    let (name, json) = (bridge.name, json.to_string().into());
    Ok(entry(id, 0, Row::Bridge { name, json }))
}

/// A decision of the `LOCAL` grouping handler at `time`, ms since 1970. `key` is a group id, a dot and a routing name.
pub fn group(id: SettingId, key: &str, cluster_name: &str, time: u64) -> Record {
    let (key, queue) = (key.into(), cluster_name.into());
    entry(id, time, Row::Group { key, queue })
}
