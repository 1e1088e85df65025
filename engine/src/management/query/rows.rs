// SPDX-License-Identifier: Apache-2.0
//! Reads attributes for a query: of one resource, or of as many of a kind as the work budget allows.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use hind_model::id::{QueueId, SessionId};
use hind_model::json::Json;
use hind_model::management::reading::Reading;
use hind_model::management::{self as api, Answer, Cause, Fault, Kind, Row};

use super::{Availability, Begun, Permissions, permission_name};
use crate::address::registry::Address;
use crate::management::bulk_operation::Pending;
use crate::management::handler::Handler;
use crate::management::operation::{Attribute, Call, Lookup, attribute};
use crate::management::resource::Resource;
use crate::management::{
    acceptor, address, bridge, broadcast_group, broker, broker_connection, cluster_connection,
    connection_router, divert, metrics, queue,
};
use crate::queue::Queue;

/// The resources that are taken from the index of names at a time.
const CHUNK: usize = 64;
/// Attribute values for one unit of work.
const VALUES_PER_UNIT: usize = 4;

/// An attribute, resolved for a kind of resource.
struct Column {
    getter: String,
    source: Source,
    /// It shows something of a message.
    is_reading: bool,
}

impl Column {
    fn new(getter: String, source: Source) -> Self {
        Self {
            is_reading: Reading::of(&getter, &[]).is_some(),
            getter,
            source,
        }
    }
}

#[derive(Clone, Copy)]
enum Source {
    Queue(&'static Attribute<Queue>),
    Address(&'static Attribute<Address>),
    /// An attribute of a queue's first message, which may be in a page.
    FirstMessage(&'static Handler<QueueId>),
    /// An attribute of a kind that has few resources, so it is looked up each time.
    Other,
}

impl Call<'_, '_> {
    pub(super) fn read_row(
        &mut self,
        resource: &api::Resource,
        found: Resource,
        attributes: &[String],
        permissions: &Permissions,
        availability: &Availability,
    ) -> Result<Begun, Fault> {
        let columns = self.columns(resource.kind, attributes)?;
        for column in &columns {
            permissions.require(self.router.store, resource, &column.getter)?;
        }
        let mut awaited = 0;
        let values = (0..).zip(&columns).map(|(place, column)| {
            if self.is_concealed(resource, column) {
                return Json::Null;
            }
            self.cell(found, column, SessionId(place), &mut awaited, availability)
        });
        let rows = vec![Row {
            name: Arc::clone(&resource.name),
            values: values.collect(),
        }];
        Ok(Begun::Read(Answer::Rows { rows, next: None }, awaited))
    }

    /// A row with values that wait for a page is the last of its answer. An attribute that the caller may not view is `null`.
    pub(super) fn read_rows(
        &mut self,
        kind: Kind,
        attributes: &[String],
        after: Option<&str>,
        permissions: &Permissions,
        availability: &Availability,
    ) -> Result<Begun, Fault> {
        let columns = self.columns(kind, attributes)?;
        let (mut rows, mut awaited) = (Vec::new(), 0);
        let mut chunk = match availability.shows(kind) {
            true => self.resources_after(kind, after),
            false => Vec::new(),
        };
        while let Some((last, _)) = chunk.last().cloned() {
            for (name, found) in chunk {
                let resource = api::Resource { kind, name };
                self.router.store.spend(1);
                if permissions.allows(self.router.store, &resource, None) {
                    let values = (0..).zip(&columns).map(|(place, column)| {
                        let getter = Some(column.getter.as_str());
                        if !permissions.allows(self.router.store, &resource, getter)
                            || self.is_concealed(&resource, column)
                        {
                            return Json::Null;
                        }
                        self.cell(found, column, SessionId(place), &mut awaited, availability)
                    });
                    let (name, values) = (Arc::clone(&resource.name), values.collect());
                    rows.push(Row { name, values });
                    self.router
                        .store
                        .spend_each(columns.len() / VALUES_PER_UNIT);
                }
                if awaited > 0 || self.router.store.is_exhausted() {
                    let next = Some(resource.name);
                    return Ok(Begun::Read(Answer::Rows { rows, next }, awaited));
                }
            }
            chunk = self.resources_after(kind, Some(&last));
        }
        Ok(Begun::Read(Answer::Rows { rows, next: None }, 0))
    }

    /// Whether the attribute shows a message that the caller may not read. It is then `null` and no failure, so that monitoring
    /// can still read all attributes of a queue at once.
    fn is_concealed(&mut self, resource: &api::Resource, column: &Column) -> bool {
        column.is_reading
            && self
                .check_related(&permission_name(resource), &column.getter, &[])
                .is_err()
    }

    fn columns(&self, kind: Kind, attributes: &[String]) -> Result<Vec<Column>, Fault> {
        let column = |name: &String| {
            let column = self.column(kind, Lookup::Name(name));
            column.ok_or_else(|| Fault::new(Cause::NoMember, format!("No such attribute: {name}")))
        };
        attributes.iter().map(column).collect()
    }

    fn column(&self, kind: Kind, asked: Lookup<'_>) -> Option<Column> {
        let (getter, source) = match kind {
            Kind::Queue => match queue::getter(asked) {
                Some(found) => (found.signatures.name, Source::FirstMessage(found)),
                None => attribute(queue::ATTRIBUTES, asked)
                    .or_else(|| attribute(metrics::QUEUE, asked))
                    .map(|it| (it.getter, Source::Queue(it)))?,
            },
            Kind::Address => attribute(address::ATTRIBUTES, asked)
                .or_else(|| attribute(metrics::ADDRESS, asked))
                .map(|it| (it.getter, Source::Address(it)))?,
            Kind::Acceptor => (
                attribute(acceptor::ATTRIBUTES, asked)?.getter,
                Source::Other,
            ),
            Kind::Divert => (attribute(divert::ATTRIBUTES, asked)?.getter, Source::Other),
            Kind::Bridge => attribute(bridge::ATTRIBUTES, asked)
                .or_else(|| attribute(metrics::BRIDGE, asked))
                .map(|it| (it.getter, Source::Other))?,
            Kind::ClusterConnection => attribute(cluster_connection::ATTRIBUTES, asked)
                .or_else(|| attribute(metrics::CLUSTER_CONNECTION, asked))
                .map(|it| (it.getter, Source::Other))?,
            Kind::BroadcastGroup => attribute(broadcast_group::ATTRIBUTES, asked)
                .map(|it| (it.getter, Source::Other))?,
            Kind::ConnectionRouter => attribute(connection_router::ATTRIBUTES, asked)
                .map(|it| (it.getter, Source::Other))?,
            Kind::BrokerConnection => attribute(broker_connection::ATTRIBUTES, asked)
                .map(|it| (it.getter, Source::Other))?,
            Kind::Broker => match attribute(broker::ATTRIBUTES, asked)
                .or_else(|| attribute(metrics::BROKER, asked))
            {
                Some(found) => (found.getter, Source::Other),
                None => {
                    let (getter, _) = self.read(Resource::Broker, asked)?;
                    return Some(Column::new(getter, Source::Other));
                }
            },
        };
        Some(Column::new(getter.to_owned(), source))
    }

    /// The next resources in the order of their names; none at the end.
    fn resources_after(&self, kind: Kind, after: Option<&str>) -> Vec<(Arc<str>, Resource)> {
        let from = after.map_or(Unbounded, Excluded);
        let mut all: Vec<(Arc<str>, Resource)> = match kind {
            Kind::Queue => {
                let queues = self.router.store.queues().by_name_from(from).take(CHUNK);
                let named = |it: &Queue| (Arc::clone(it.name()), Resource::Queue(it.id()));
                return queues.map(named).collect();
            }
            Kind::Address => {
                let addresses = self.router.store.addresses().by_name_from(from).take(CHUNK);
                let records = addresses.map(|it| &it.record);
                let named = records.map(|it| (Arc::clone(&it.name), Resource::Address(it.id)));
                return named.collect();
            }
            Kind::Broker => vec![("".into(), Resource::Broker)],
            Kind::Acceptor => {
                let acceptors = self
                    .router
                    .store
                    .settings()
                    .management
                    .acceptors
                    .iter()
                    .enumerate();
                let named =
                    acceptors.map(|(at, it)| (Arc::clone(&it.name), Resource::Acceptor(at)));
                named.collect()
            }
            Kind::Divert => {
                let names = self.router.own.diverts.iter().map(|it| &it.deployment.name);
                let named = names
                    .enumerate()
                    .map(|(at, it)| (Arc::clone(it), Resource::Divert(at)));
                named.collect()
            }
            Kind::Bridge => {
                let all = self.bridges.configured();
                Vec::from_iter(all.map(|(id, it, _)| (Arc::clone(&it.name), Resource::Bridge(id))))
            }
            Kind::BrokerConnection => {
                let all = self.bridges.sites();
                Vec::from_iter(
                    all.map(|(id, it, _)| (Arc::clone(&it.name), Resource::BrokerConnection(id))),
                )
            }
            Kind::ClusterConnection => {
                let names = self
                    .router
                    .store
                    .settings()
                    .cluster
                    .connections
                    .iter()
                    .map(|it| it.name.as_str().into());
                Vec::from_iter(names.zip((0..).map(Resource::ClusterConnection)))
            }
            Kind::ConnectionRouter => {
                let all = self.management.connection_routers.iter();
                let names = all.map(|it| Arc::clone(&it.name));
                Vec::from_iter(names.zip((0..).map(Resource::ConnectionRouter)))
            }
            Kind::BroadcastGroup => {
                let names = self
                    .router
                    .store
                    .settings()
                    .cluster
                    .broadcast_groups
                    .iter()
                    .map(|it| it.name.as_str().into());
                Vec::from_iter(names.zip((0..).map(Resource::BroadcastGroup)))
            }
        };
        all.retain(|(name, _)| after.is_none_or(|after| **name > *after));
        all.sort_by(|one, other| one.0.cmp(&other.0));
        all
    }

    /// One value. If it has to wait for a page, it is counted in `awaited` and arrives as the outcome of the session `place`.
    fn cell(
        &mut self,
        of: Resource,
        column: &Column,
        place: SessionId,
        awaited: &mut usize,
        availability: &Availability,
    ) -> Json {
        let state = self.router.store.state();
        let value = match (column.source, of) {
            (Source::Queue(attribute), Resource::Queue(id)) => state
                .queues()
                .get(id)
                .map(|it| (attribute.read)(self.look(it))),
            (Source::Address(attribute), Resource::Address(id)) => {
                let address = state.addresses().get(id);
                let value = address.map(|it| (attribute.read)(self.look(it)));
                // Many attributes of an address are sums over its queues.
                let queues = address.map_or(0, |it| it.queues.len());
                self.router.store.spend_each(queues / VALUES_PER_UNIT);
                value
            }
            (Source::FirstMessage(getter), Resource::Queue(id)) => {
                let listed = state.queues().get(id).map_or(0, |it| it.len().min(1_024));
                self.router.store.spend_each(1 + listed / 16);
                let value = getter.call(self, id, &[]).ok();
                // The jobs of a suspended broker do not run.
                if let Some(bulk) = self.deferred.take()
                    && *availability == Availability::Active
                {
                    *awaited += 1;
                    self.management.bulk_operations.push_back(Pending {
                        is_change: false,
                        session: place,
                        reply: None,
                        bulk,
                    });
                }
                value
            }
            _ => {
                let value = self.read(of, Lookup::Getter(&column.getter));
                value.map(|(getter, value)| match availability {
                    Availability::Passive(standby) => standby.attribute(&getter, value),
                    _ => value,
                })
            }
        };
        value.unwrap_or(Json::Null)
    }
}
