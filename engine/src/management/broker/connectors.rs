// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on connectors. An added connector survives a restart, and hides a configured one of its name.

use hind_model::ha::connector::Connector;
use hind_model::json::Json;

use crate::context::Context;
use crate::failure::Failure;
use crate::management::handler::{Handler, operation};
use crate::management::runtime_settings::{remove_entry, store_entry};
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::storage::record::Table;

const DEFAULT_PORT: u16 = 61616;
/// The maximum length of a name and of a URL.
const BYTES_MAX: usize = 4_096;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("addConnector", |call, (), with| {
        let (name, url) = (with.name(0)?, with.name(1)?);
        if name.len().max(url.len()) > BYTES_MAX || parse(&name, &url).is_none() {
            return Err(Failure::new(format!(
                "Cannot add the connector: expected tcp://HOST:PORT?NAME=VALUE;…, and at most {BYTES_MAX} bytes in name and URL"
            )));
        }
        let cx = &mut *call.router.cx;
        store_entry(cx, call.from, (Table::Connectors, &name), &url, call.turn)?;
        Ok(Json::Null)
    }),
    operation("removeConnector", |call, (), with| {
        let name = with.name(0)?;
        let cx = &mut *call.router.cx;
        let was_added = remove_entry(cx, call.from, (Table::Connectors, &name), call.turn);
        if !was_added && configured(&cx.settings).any(|it| name_of(it) == &*name) {
            return Err(Failure::new(format!(
                "Cannot remove the connector {name}: it is defined in broker.xml; remove it there"
            )));
        }
        Ok(Json::Null)
    }),
];

/// All connectors, each as a list of name, factory class and parameters.
pub(super) fn all(cx: &Context) -> Vec<Json> {
    let added = Vec::from_iter(added(&cx.state).map(|it| it.to_json()));
    let is_shown = |it: &&Json| added.iter().all(|other| name_of(other) != name_of(it));
    let mut all: Vec<Json> = configured(&cx.settings).filter(is_shown).cloned().collect();
    all.extend(added);
    all
}

/// The connector of this name.
pub(super) fn named(cx: &Context, name: &str) -> Option<Connector> {
    let configured = cx.settings.cluster.connectors.iter().cloned();
    added(&cx.state)
        .chain(configured)
        .find(|it| it.name == name)
}

fn added(state: &State) -> impl Iterator<Item = Connector> {
    let entries = state.cluster_entries().of(Table::Connectors).after(0);
    entries.filter_map(|entry| parse(&entry.key, &entry.value))
}

/// [`all`] as the text of an array of objects.
pub(super) fn as_json(cx: &Context) -> Json {
    let objects = all(cx).into_iter().map(|connector| {
        let part = |place| connector.at(place).cloned().unwrap_or(Json::Null);
        Json::object([
            ("name", part(0)),
            ("factoryClassName", part(1)),
            ("params", part(2)),
            ("extraProps", Json::object([])),
        ])
    });
    Json::List(objects.collect()).to_string().into()
}

fn configured(settings: &ClusteredSettings) -> impl Iterator<Item = &Json> {
    match settings.management.configuration.get("getConnectors") {
        Some(Json::List(connectors)) => connectors.iter(),
        _ => [].iter(),
    }
}

fn name_of(connector: &Json) -> &str {
    connector.at(0).and_then(Json::as_text).unwrap_or_default()
}

/// Parses `tcp://HOST[:PORT][?NAME=VALUE;…]`.
pub(crate) fn parse(name: &str, url: &str) -> Option<Connector> {
    let rest = url.trim().strip_prefix("tcp://")?;
    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
    let address = address.trim_end_matches('/');
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => (host, port.parse().ok()?),
        _ => (address, DEFAULT_PORT),
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let is_of_host = |letter: char| letter.is_alphanumeric() || ".-_:%".contains(letter);
    if host.is_empty() || !host.chars().all(is_of_host) || port == 0 {
        return None;
    }
    let pairs = query.split([';', '&']).filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| {
        let (name, value) = pair.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    });
    Some(Connector {
        name: name.to_owned(),
        host: host.to_owned(),
        port,
        parameters: pairs.collect::<Option<_>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_host_port_and_parameters() {
        let parsed = |url| parse("c", url).map(|it| (it.host, it.port, it.parameters.len()));
        assert_eq!(parsed("tcp://a:1?x=1;y=2&z="), Some(("a".into(), 1, 3)));
        assert_eq!(parsed("tcp://a/"), Some(("a".into(), DEFAULT_PORT, 0)));
        assert_eq!(parsed("tcp://[::1]:2"), Some(("::1".into(), 2, 0)));
        assert_eq!(parsed("tcp://[::1]"), Some(("::1".into(), DEFAULT_PORT, 0)));
        for url in [
            "",
            "vm://0",
            "tcp://",
            "tcp://a:0",
            "tcp://a:70000",
            "tcp://u:p@a:1",
            "tcp://a:1?x",
        ] {
            assert_eq!(parsed(url), None, "{url}");
        }
    }
}
