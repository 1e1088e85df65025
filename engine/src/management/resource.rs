// SPDX-License-Identifier: Apache-2.0
//! Resolves a request's resource, checks the permission, and dispatches to the resource's tables.

use hind_model::id::{AddressId, QueueId};
use hind_model::json::Json;
use hind_model::management::Kind;

use super::access::report_denial;
use super::handler::{Handler, find, no_operation};
use super::operation::{Attribute, Call, Lookup, Outcome, attribute};
use super::query::is_harmless;
use super::request::{Ask, Request};
use super::{
    acceptor, address, bridge, broadcast_group, broker, broker_connection, cluster_connection,
    connection_router, divert, metrics, queue,
};
use crate::address::registry::Address;
use crate::clients::reading::{check_not_archive, permission_for};
use crate::failure::Failure;
use crate::links::bridge::BridgeId;
use crate::queue::Queue;

/// A manageable resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Resource {
    Broker,
    Address(AddressId),
    Queue(QueueId),
    /// By its index among the acceptors.
    Acceptor(usize),
    /// By its index among the diverts.
    Divert(usize),
    Bridge(BridgeId),
    /// By its index among the cluster connections.
    ClusterConnection(usize),
    /// By its index among the broadcast groups.
    BroadcastGroup(usize),
    BrokerConnection(BridgeId),
    /// By its index among the connection routers.
    ConnectionRouter(usize),
}

impl Resource {
    pub(super) fn named(name: &str, call: &Call<'_, '_>) -> Option<Self> {
        let router = &call.router;
        if name == "broker" {
            return Some(Self::Broker);
        }
        let (kind, name) = name.split_once('.')?;
        Some(match kind {
            "address" => Self::Address(router.store.addresses().id(name)?),
            "queue" => Self::Queue(router.store.queues().named(name)?.id()),
            "acceptor" => {
                let mut acceptors = router.store.settings().management.acceptors.iter();
                Self::Acceptor(acceptors.position(|acceptor| *acceptor.name == *name)?)
            }
            "divert" => {
                let mut diverts = router.own.diverts.iter();
                Self::Divert(diverts.position(|divert| *divert.deployment.name == *name)?)
            }
            "bridge" => {
                let mut bridges = call.bridges.configured();
                Self::Bridge(bridges.find(|(_, it, _)| *it.name == *name)?.0)
            }
            "clusterconnection" => {
                let mut all = router.store.settings().cluster.connections.iter();
                Self::ClusterConnection(all.position(|it| it.name == name)?)
            }
            "broadcastgroup" => {
                let mut all = router.store.settings().cluster.broadcast_groups.iter();
                Self::BroadcastGroup(all.position(|it| it.name == name)?)
            }
            "brokerconnection" => {
                let mut all = call.bridges.sites();
                Self::BrokerConnection(all.find(|(_, it, _)| *it.name == *name)?.0)
            }
            "connectionrouter" => {
                let mut all = call.management.connection_routers.iter();
                Self::ConnectionRouter(all.position(|it| *it.name == *name)?)
            }
            _ => return None,
        })
    }
}

impl Call<'_, '_> {
    /// Carries out a request.
    pub(super) fn answer(&mut self, request: &Request) -> Outcome {
        let name = &request.resource;
        let resource = Resource::named(name, self);
        match &request.ask {
            Ask::Operation(operation, parameters) => {
                let missing = || format!("AMQ229067: Cannot find resource with name {name}");
                let resource = resource.ok_or_else(|| Failure::new(missing()))?;
                self.may_call(name, operation, parameters)?;
                self.invoke(resource, operation, parameters)
            }
            Ask::Attribute(attribute) => {
                if let Some(Resource::Queue(id)) = resource
                    && let Some(getter) = queue::getter(Lookup::Name(attribute))
                    && self.may_call(name, getter.signatures.name, &[]).is_ok()
                {
                    return getter.call(self, id, &[]);
                }
                let read = resource.and_then(|it| self.read(it, Lookup::Name(attribute)));
                let read = read.filter(|(getter, _)| self.may_call(name, getter, &[]).is_ok());
                let value = read.map(|(_, value)| value);
                value.ok_or_else(|| {
                    Failure::new(format!("Problem while retrieving attribute {attribute}"))
                })
            }
        }
    }

    /// Checks that the user may call a method of a resource.
    pub(super) fn may_call(
        &mut self,
        resource: &str,
        method: &str,
        with: &[Json],
    ) -> Result<(), Failure> {
        if let Some(rbac) = &self.router.store.settings().management.message_rbac {
            let permission = permission_for(rbac, method);
            let name = format!("{}.{resource}.{method}", rbac.prefix).into();
            let (from, session) = (self.from, self.session);
            self.router
                .clients
                .authorize(self.router.store, from, session, permission, &name)?;
        }
        let related = self.check_related(resource, method, with);
        Ok(related.inspect_err(|refusal| report_denial(self.router.store, refusal))?)
    }

    pub(super) fn invoke(
        &mut self,
        resource: Resource,
        name: &str,
        parameters: &[Json],
    ) -> Outcome {
        // An operation that changes the queue could move its messages to a readable one.
        if let Resource::Queue(id) = resource
            && !is_harmless(name)
        {
            check_not_archive(self.router.store, self.caller(), self.queue(id)?.name())?;
        }
        let found = match resource {
            Resource::Broker => self.run(Kind::Broker, broker::OPERATIONS, (), name, parameters),
            Resource::Address(id) => {
                self.run(Kind::Address, address::OPERATIONS, id, name, parameters)
            }
            Resource::Queue(id) => match queue::getter(Lookup::Getter(name)) {
                Some(getter) if parameters.is_empty() => Some(getter.call(self, id, &[])),
                _ => self.run(Kind::Queue, queue::OPERATIONS, id, name, parameters),
            },
            Resource::Acceptor(at) => {
                self.run(Kind::Acceptor, acceptor::OPERATIONS, at, name, parameters)
            }
            Resource::Divert(_) => None,
            Resource::Bridge(id) => {
                self.run(Kind::Bridge, bridge::OPERATIONS, id, name, parameters)
            }
            Resource::ClusterConnection(at) => self.run(
                Kind::ClusterConnection,
                cluster_connection::OPERATIONS,
                at,
                name,
                parameters,
            ),
            Resource::ConnectionRouter(at) => self.run(
                Kind::ConnectionRouter,
                connection_router::OPERATIONS,
                at,
                name,
                parameters,
            ),
            Resource::BroadcastGroup(at) => self.run(
                Kind::BroadcastGroup,
                broadcast_group::OPERATIONS,
                at,
                name,
                parameters,
            ),
            Resource::BrokerConnection(id) => self.run(
                Kind::BrokerConnection,
                broker_connection::OPERATIONS,
                id,
                name,
                parameters,
            ),
        };
        let asked = || {
            let read = self.read(resource, Lookup::Getter(name));
            read.map(|(_, value)| Ok(value))
        };
        let found = match found {
            None if parameters.is_empty() => asked(),
            found => found,
        };
        found.unwrap_or_else(|| Err(no_operation(name, parameters.len())))
    }

    fn run<T>(
        &mut self,
        kind: Kind,
        tables: &[&'static [Handler<T>]],
        on: T,
        name: &str,
        parameters: &[Json],
    ) -> Option<Outcome> {
        let handler = find(kind, tables, name, parameters)?;
        Some(handler.call(self, on, parameters))
    }

    /// The getter and the value of an attribute, if there is one of that name.
    pub(super) fn read(&self, resource: Resource, asked: Lookup<'_>) -> Option<(String, Json)> {
        let state = self.router.store.state();
        match resource {
            Resource::Broker => self
                .value(broker::ATTRIBUTES, &(), asked)
                .or_else(|| self.value(metrics::BROKER, &(), asked))
                .or_else(|| self.configured(asked)),
            Resource::Address(id) => {
                let address: &Address = state.addresses().get(id)?;
                self.value(address::ATTRIBUTES, address, asked)
            }
            Resource::Queue(id) => {
                let queue: &Queue = state.queues().get(id)?;
                self.value(queue::ATTRIBUTES, queue, asked)
            }
            Resource::Acceptor(place) => {
                let acceptor = self
                    .router
                    .store
                    .settings()
                    .management
                    .acceptors
                    .get(place)?;
                self.value(acceptor::ATTRIBUTES, acceptor, asked)
            }
            Resource::Divert(place) => {
                let divert = self.router.own.diverts.iter().nth(place)?;
                self.value(divert::ATTRIBUTES, divert, asked)
            }
            Resource::Bridge(id) => {
                let bridge = self.bridges.get(id)?;
                self.value(bridge::ATTRIBUTES, bridge, asked)
                    .or_else(|| self.value(metrics::BRIDGE, bridge, asked))
            }
            Resource::ClusterConnection(place) => {
                let connection = self
                    .router
                    .store
                    .settings()
                    .cluster
                    .connections
                    .get(place)?;
                self.value(cluster_connection::ATTRIBUTES, connection, asked)
                    .or_else(|| self.value(metrics::CLUSTER_CONNECTION, connection, asked))
            }
            Resource::ConnectionRouter(place) => {
                let facts = self.management.connection_routers.get(place)?;
                self.value(connection_router::ATTRIBUTES, facts, asked)
            }
            Resource::BroadcastGroup(place) => {
                let groups = &self.router.store.settings().cluster.broadcast_groups;
                self.value(broadcast_group::ATTRIBUTES, groups.get(place)?, asked)
            }
            Resource::BrokerConnection(id) => {
                self.value(broker_connection::ATTRIBUTES, self.bridges.get(id)?, asked)
            }
        }
    }

    fn value<T: ?Sized>(
        &self,
        table: &'static [Attribute<T>],
        at: &T,
        asked: Lookup<'_>,
    ) -> Option<(String, Json)> {
        let attribute = attribute(table, asked)?;
        let value = (attribute.read)(self.look(at));
        Some((attribute.getter.to_owned(), value))
    }

    /// An attribute that only repeats the configuration.
    fn configured(&self, asked: Lookup<'_>) -> Option<(String, Json)> {
        let mut configuration = self.router.store.settings().management.configuration.iter();
        let found = configuration.find(|(getter, _)| asked.is(getter));
        found.map(|(getter, value)| (getter.clone(), value.clone()))
    }
}
