// SPDX-License-Identifier: Apache-2.0
//! The resource `brokerconnection.NAME`, which is Artemis's `BrokerConnectionControl`, and the broker's operations on those.

mod incoming;
mod site_status;
mod state;

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::site::{BrokerConnection, Wire};

use super::bridge::{limit, millis};
use super::handler::{Handler, operation};
use super::operation::{Arguments, Attribute, Call, Look, Outcome};
use crate::failure::Failure;
use crate::links::bridge::{Bridge, BridgeId, Control};
use crate::links::mirror::site::standby::take_over;
use crate::links::mirror::site::switch::{force_switch, request_switch};

pub(super) use state::{Site, states};

/// The longest planned switch, in ms: one day.
const SWITCH_TIMEOUT_MAX: u32 = 86_400_000;

/// The attributes of a broker connection.
pub(super) const ATTRIBUTES: &[Attribute<Bridge>] = &[
    get("getName", |of| (&of.at.name).into()),
    get("getUri", |of| setting(of, |it| (&it.uri).into())),
    get("getUser", |of| {
        setting(of, |it| it.credentials.user.as_deref().into())
    }),
    get("getProtocol", |of| setting(of, |it| protocol(it).into())),
    get("getRetryInterval", |of| {
        setting(of, |it| millis(it.retry.interval))
    }),
    get("getReconnectAttempts", |of| {
        setting(of, |it| limit(it.retry.reconnect_attempts.map(u64::from)))
    }),
    get("isConnected", |of| of.at.connected_to().is_some().into()),
    get("isStarted", |of| is_started(of.at).into()),
];

/// The operations of a broker connection.
pub(super) const OPERATIONS: &[&[Handler<BridgeId>]] = &[&[
    operation("start", |call, id, _| call.enable_site(id, true)),
    operation("stop", |call, id, _| call.enable_site(id, false)),
]];

/// The broker's operations.
pub(super) const OF_BROKER: &[Handler<()>] = &[
    operation("listBrokerConnections", |call, (), _| {
        let listed = call.bridges.sites().map(|(_, bridge, connection)| {
            Json::object([
                ("name", (&bridge.name).into()),
                ("protocol", protocol(connection).into()),
                ("started", is_started(bridge).into()),
                ("uri", (&connection.uri).into()),
                ("connected", bridge.connected_to().is_some().into()),
            ])
        });
        Ok(Json::List(listed.collect()).to_string().into())
    }),
    operation("listIncomingSites", |call, (), _| {
        call.start_list(incoming::IncomingSites::default())
    }),
    operation("startBrokerConnection", |call, (), with| {
        call.enable_site(call.site_named(with)?, true)
    }),
    operation("stopBrokerConnection", |call, (), with| {
        call.enable_site(call.site_named(with)?, false)
    }),
    // It returns the number that the comparison will have.
    operation("compareMirror", |call, (), with| {
        let name = with.text(0);
        let mut sources = call.router.store.mirrors_mut().sources.iter_mut();
        let source = sources.find(|it| Some(&*it.name) == name).ok_or_else(|| {
            Failure::new(format!(
                "No broker connection {} has a mirror",
                name.unwrap_or_default()
            ))
        })?;
        Ok(source.comparisons.request().into())
    }),
    operation("getSiteStatus", |call, (), _| {
        Ok(site_status::status(call.router.store, call.turn.now)
            .to_string()
            .into())
    }),
    operation("switchSite", |call, (), with| {
        let (is_forced, is_exclusive) = (with.truth(0)?, with.truth(1)?);
        let begun = match u32::try_from(with.count(2)?) {
            _ if is_forced => force_switch(call.router.store, is_exclusive, call.turn),
            Ok(timeout @ 1..=SWITCH_TIMEOUT_MAX) => {
                request_switch(call.router.store, is_exclusive, timeout, call.turn)
            }
            _ => {
                return Err(Failure::new(format!(
                    "The timeout of a switch must be from 1 to {SWITCH_TIMEOUT_MAX} ms"
                )));
            }
        };
        begun
            .map(|()| Json::Null)
            .map_err(|it| Failure::new(site_status::explain(&it)))
    }),
    operation("takeOverMirrors", |call, (), _| {
        Ok(take_over(call.router.store, true, call.turn).into())
    }),
    operation("standByForMirrors", |call, (), _| {
        Ok(take_over(call.router.store, false, call.turn).into())
    }),
    operation("listBrokerConnectionLinks", |call, (), with| {
        let name = with.text(0).filter(|it| !it.is_empty());
        let (links, examined) = state::links(call.look(&()), name).ok_or_else(|| unknown(name))?;
        call.router.store.spend(links.len() as u64 + examined / 16);
        call.is_truncated |= examined > links.len() as u64;
        Ok(Json::List(links).to_string().into())
    }),
];

const fn get(getter: &'static str, read: fn(Look<'_, Bridge>) -> Json) -> Attribute<Bridge> {
    Attribute { getter, read }
}

fn setting(of: Look<'_, Bridge>, read: impl Fn(&BrokerConnection) -> Json) -> Json {
    of.at.site().map_or(Json::Null, |it| read(it))
}

fn protocol(of: &BrokerConnection) -> &'static str {
    match of.wire {
        Wire::Amqp => "AMQP",
        Wire::Core(_) => "CORE",
    }
}

/// As in Artemis, a connection that waits for its lock counts as started.
fn is_started(bridge: &Bridge) -> bool {
    bridge.control == Control::Started || bridge.awaits_lock()
}

fn unknown(name: Option<&str>) -> Failure {
    let name = name.unwrap_or_default();
    Failure::new(format!("broker connection {name} not found"))
}

impl Call<'_, '_> {
    fn site_named(&self, with: Arguments<'_>) -> Result<BridgeId, Failure> {
        let name = with.name(0)?;
        let found = self.bridges.sites().find(|(_, it, _)| it.name == name);
        found.map(|(id, ..)| id).ok_or_else(|| unknown(Some(&name)))
    }

    fn enable_site(&mut self, id: BridgeId, is_enabled: bool) -> Outcome {
        let holds = |name: &Arc<str>| self.management.holds_lock(name);
        (self.bridges).enable_site(&mut self.router, id, is_enabled, &holds, self.turn);
        Ok(Json::Null)
    }
}
