// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on connectors. An added connector survives a restart, and hides a configured one of its name.

use hind_model::ha::connector::Connector;
use hind_model::json::Json;

use crate::failure::Failure;
use crate::journal::record::{Row, RowKey, Table};
use crate::management::handler::{Handler, operation};
use crate::management::runtime_settings::{remove_row, store_row};
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::store::Store;

/// The maximum length of a name and of a URL.
const BYTES_MAX: usize = 4_096;

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("addConnector", |call, (), with| {
        let (name, url) = (with.name(0)?, with.name(1)?);
        let row = Row::connector(&name, &url).filter(|_| name.len().max(url.len()) <= BYTES_MAX);
        let Some(row) = row else {
            return Err(Failure::new(format!(
                "Cannot add the connector: expected tcp://HOST:PORT?NAME=VALUE;…, and at most {BYTES_MAX} bytes in name and URL"
            )));
        };
        store_row(&mut call.router, call.from, row, call.turn)?;
        Ok(Json::Null)
    }),
    operation("removeConnector", |call, (), with| {
        let name = with.name(0)?;
        let was_added = remove_row(
            &mut call.router,
            call.from,
            RowKey::Connector(&name),
            call.turn,
        );
        if !was_added && configured(call.router.store.settings()).any(|it| name_of(it) == &*name) {
            return Err(Failure::new(format!(
                "Cannot remove the connector {name}: it is defined in broker.xml; remove it there"
            )));
        }
        Ok(Json::Null)
    }),
];

/// All connectors, each as a list of name, factory class and parameters.
pub(super) fn all(store: &Store) -> Vec<Json> {
    let added = Vec::from_iter(added(store.state()).map(|it| it.to_json()));
    let is_shown = |it: &&Json| added.iter().all(|other| name_of(other) != name_of(it));
    let mut all: Vec<Json> = configured(store.settings())
        .filter(is_shown)
        .cloned()
        .collect();
    all.extend(added);
    all
}

/// The connector of this name.
pub(super) fn named(store: &Store, name: &str) -> Option<Connector> {
    let configured = store.settings().cluster.connectors.iter().cloned();
    added(store.state())
        .chain(configured)
        .find(|it| it.name == name)
}

fn added(state: &State) -> impl Iterator<Item = Connector> {
    let rows = state.cluster_entries().rows(Table::Connectors);
    rows.filter_map(|row| match row {
        Row::Connector { connector, .. } => Some(connector.clone()),
        _ => None,
    })
}

/// [`all`] as the text of an array of objects.
pub(super) fn as_json(store: &Store) -> Json {
    let objects = all(store).into_iter().map(|connector| {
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
