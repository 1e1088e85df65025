// SPDX-License-Identifier: Apache-2.0
//! Artemis's ObjectNames for the broker's resources, in both directions.

use hind_config::broker::jmx::Jmx;
use hind_model::json::Json;
use hind_model::management::{Kind, Resource};

use super::object_name::{ObjectName, has_wildcard, quote, unquote};

/// Every kind of resource.
pub(crate) const KINDS: [Kind; 10] = [
    Kind::Broker,
    Kind::Acceptor,
    Kind::Address,
    Kind::Queue,
    Kind::Divert,
    Kind::Bridge,
    Kind::ClusterConnection,
    Kind::BroadcastGroup,
    Kind::BrokerConnection,
    Kind::ConnectionRouter,
];

/// The attributes whose values are part of an MBean's name. Reading them all, in this order, needs no role, because every
/// user may search for names.
pub(crate) fn naming_attributes(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Queue => &["Address", "RoutingType"],
        Kind::Divert => &["Address", "UniqueName"],
        Kind::Broker
        | Kind::Address
        | Kind::Acceptor
        | Kind::Bridge
        | Kind::ClusterConnection
        | Kind::BroadcastGroup
        | Kind::BrokerConnection
        | Kind::ConnectionRouter => &[],
    }
}

/// Names the MBeans of one broker.
#[derive(Clone, Debug)]
pub struct Names {
    jmx: Jmx,
    /// The value of the key `broker`.
    broker: String,
}

impl Names {
    /// The names for the broker that has this `<name>`.
    pub fn new(broker: &str, jmx: &Jmx) -> Self {
        let broker = match jmx.use_broker_name {
            true => quote(broker),
            false => "artemis".to_owned(),
        };
        let jmx = jmx.clone();
        Self { jmx, broker }
    }

    /// The name of a resource. `values` starts with those of its [`naming_attributes`].
    pub(crate) fn of(&self, kind: Kind, name: &str, values: &[Json]) -> ObjectName {
        let value = |place: usize| {
            values
                .get(place)
                .and_then(Json::as_text)
                .unwrap_or_default()
        };
        let under = |address| {
            [
                ("component", "addresses".into()),
                ("address", quote(address)),
            ]
        };
        let component = |kind: &str| [("component", kind.to_owned()), ("name", quote(name))];
        let mut keys = vec![("broker", self.broker.clone())];
        match kind {
            Kind::Broker => {}
            Kind::Acceptor => keys.extend(component("acceptors")),
            Kind::Bridge => keys.extend(component("bridges")),
            Kind::ClusterConnection => keys.extend(component("cluster-connections")),
            Kind::BroadcastGroup => keys.extend(component("broadcast-groups")),
            Kind::BrokerConnection => keys.extend(component("broker-connections")),
            Kind::ConnectionRouter => keys.extend(component("connection-routers")),
            Kind::Address => keys.extend(under(name)),
            Kind::Queue => keys.extend(under(value(0)).into_iter().chain([
                ("subcomponent", "queues".into()),
                ("routing-type", quote(&value(1).to_ascii_lowercase())),
                ("queue", quote(name)),
            ])),
            Kind::Divert => keys.extend(
                under(value(0))
                    .into_iter()
                    .chain([("subcomponent", "diverts".into()), ("divert", quote(name))]),
            ),
        }
        ObjectName::new(&self.jmx.domain, keys)
    }

    /// Whether a resource of this kind can match the pattern.
    pub(crate) fn can_match(&self, pattern: &ObjectName, kind: Kind) -> bool {
        const VARIABLE: [&str; 5] = ["name", "address", "routing-type", "queue", "divert"];
        self.jmx.enabled && pattern.matches_except(&self.of(kind, "", &[]), &VARIABLE)
    }

    /// The only resource of this kind that can match the pattern; `None` if several can.
    pub(crate) fn only_match(pattern: &ObjectName, kind: Kind) -> Option<Resource> {
        let key = match kind {
            Kind::Broker => return Some(Resource::broker()),
            Kind::Acceptor
            | Kind::Bridge
            | Kind::ClusterConnection
            | Kind::BroadcastGroup
            | Kind::BrokerConnection
            | Kind::ConnectionRouter => "name",
            Kind::Address => "address",
            Kind::Queue => "queue",
            Kind::Divert => "divert",
        };
        let value = pattern.value(key).filter(|value| !has_wildcard(value))?;
        Some(Resource::new(kind, &unquote(value).unwrap_or_default()))
    }

    /// The resource that a name stands for, if it exists and has the address and routing type that the name gives.
    pub(crate) fn resource(&self, name: &ObjectName) -> Option<Resource> {
        let kind = KINDS.into_iter().find(|kind| self.can_match(name, *kind))?;
        Self::only_match(name, kind).filter(|_| !name.is_pattern())
    }
}
