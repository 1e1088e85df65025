// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that create and destroy Core bridges. A created bridge survives a restart. A destroyed bridge of
//! `broker.xml` returns with the next reload or restart.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::settings::BridgeDeployment;

use super::connectors;
use super::diverts::transformer;
use crate::failure::Failure;
use crate::journal::record::{Row, RowKey, Table};
use crate::links::bridge::group_name;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::runtime_settings::{remove_row, store_row};
use crate::notice::Notice;
use crate::notice::bridge::BridgeEvent;
use crate::settings::bridge_json::{self, References};
use crate::store::Store;
use crate::turn::Turn;

/// Management creates no bridge beyond this many connections of Core bridges.
const BRIDGES_MAX: usize = 1_000;
/// The maximum size of a bridge's JSON.
const BYTES_MAX: usize = 64 << 10;

/// The parameters of the longest `createBridge`. The others lack the transformer's properties, or those and the producer window.
const PARAMETERS: [&str; 19] = [
    "name",
    "queue-name",
    "forwarding-address",
    "filter-string",
    "transformer-class-name",
    "transformer-properties",
    "retry-interval",
    "retry-interval-multiplier",
    "initial-connect-attempts",
    "reconnect-attempts",
    "use-duplicate-detection",
    "confirmation-window-size",
    "producer-window-size",
    "client-failure-check-period",
    "peers",
    "use-discovery-group",
    "ha",
    "user",
    "password",
];

pub(super) const OPERATIONS: &[Handler<()>] = &[
    overload("createBridge", 1, |call, (), with| {
        let json = Json::parse(&with.name(0)?).map_err(invalid)?;
        call.create_bridge(&json)
    }),
    operation("createBridge", create_from_parameters),
    operation("destroyBridge", |call, (), with| {
        let name = with.name(0)?;
        call.bridges.undeploy(&mut call.router, &name, call.turn);
        remove_row(
            &mut call.router,
            call.from,
            RowKey::Bridge(&name),
            call.turn,
        );
        Ok(Json::Null)
    }),
];

/// The configured bridges, and those that operators have created under other names. One that names a connector which has
/// since been removed is logged and left out.
pub(crate) fn deployments(store: &Store, turn: &mut Turn<'_>) -> Vec<BridgeDeployment> {
    let mut all = store.settings().cluster.bridges.clone();
    for row in store.cluster_entries().rows(Table::Bridges) {
        let Row::Bridge { name, json } = row else {
            continue;
        };
        let name = &**name;
        if all.iter().any(|it| *it.name == *name) {
            continue;
        }
        match Json::parse(json).and_then(|json| parse(store, &json)) {
            Ok(deployment) => all.push(deployment),
            Err(why) => turn
                .notices
                .push(Notice::Bridge(name.into(), BridgeEvent::Invalid(why))),
        }
    }
    all
}

pub(in crate::management) fn parse(store: &Store, json: &Json) -> Result<BridgeDeployment, String> {
    let cluster = &store.settings().cluster;
    let references = References {
        connector: &|name| connectors::named(store, name),
        discovery_group: &|name| {
            let mut groups = cluster.discovery_groups.iter();
            groups.find(|it| group_name(it) == Some(name)).cloned()
        },
        cluster,
    };
    bridge_json::parse(json, &references)
}

fn invalid(why: impl std::fmt::Display) -> Failure {
    Failure::new(format!("Invalid bridge configuration: {why}"))
}

fn create_from_parameters(call: &mut Call<'_, '_>, (): (), with: Arguments<'_>) -> Outcome {
    let lacking = &["transformer-properties", "producer-window-size"];
    let lacking = &lacking[..PARAMETERS.len() - with.0.len()];
    let names = PARAMETERS.into_iter().filter(|it| !lacking.contains(it));
    let mut members = Vec::from_iter(names.zip(with.0.iter().cloned()));
    let given = Json::object(members.clone());
    let get = |name| given.get(name).unwrap_or(&Json::Null);
    let properties = match get("transformer-properties") {
        Json::Text(text) if text.is_empty() => Json::Null,
        Json::Text(text) => Json::parse(text).map_err(invalid)?,
        properties => properties.clone(),
    };
    let transformer = transformer(get("transformer-class-name"), &properties);
    members.push(("transformer-configuration", transformer));
    let peers = get("peers").as_text().unwrap_or_default();
    members.push(match get("use-discovery-group").as_flag() {
        Some(true) => ("discovery-group-name", peers.into()),
        _ => {
            let names = peers.split(',').map(str::trim).filter(|it| !it.is_empty());
            ("static-connectors", Vec::from_iter(names).into())
        }
    });
    call.create_bridge(&Json::object(members))
}

impl Call<'_, '_> {
    /// Creating an identical bridge again changes nothing.
    fn create_bridge(&mut self, json: &Json) -> Outcome {
        let text = json.to_string();
        if text.len() > BYTES_MAX {
            return Err(invalid(format!("it is longer than {BYTES_MAX} bytes")));
        }
        let new = parse(self.router.store, json).map_err(invalid)?;
        let name = &new.name;
        let is_taken = |other: &str| match other.strip_prefix(&**name) {
            Some("") => true,
            Some(rest) => (0..new.concurrency).any(|it| rest == format!("-{it}")),
            None => false,
        };
        let rival = (self.bridges.configured())
            .find(|(_, bridge, it)| it.name == *name || is_taken(&bridge.name));
        let why = match rival {
            Some((_, _, known)) if *known == new => return Ok(Json::Null),
            Some(_) => format!("AMQ222124: There is already a bridge with name {name} deployed"),
            None if self.router.store.queues().named(&new.queue).is_none() => format!(
                "AMQ222125: No queue found with name {} bridge {name} will not be deployed",
                new.queue
            ),
            None if self.bridges.configured().count() >= BRIDGES_MAX => {
                format!("Cannot create the bridge {name}: there are {BRIDGES_MAX} already")
            }
            None => {
                let (name, json) = (Arc::clone(name), text.into());
                store_row(
                    &mut self.router,
                    self.from,
                    Row::Bridge { name, json },
                    self.turn,
                )?;
                self.bridges.deploy(&mut self.router, new, self.turn);
                return Ok(Json::Null);
            }
        };
        Err(Failure::new(why))
    }
}
