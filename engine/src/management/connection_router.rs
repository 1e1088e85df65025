// SPDX-License-Identifier: Apache-2.0
//! The resource `connectionrouter.NAME`: Artemis's `ConnectionRouterControl`. The routers run in the host. The engine passes
//! operations on to them, and stores their persisted caches.

use std::sync::Arc;

use hind_model::id::Ticket;

use super::Management;
use super::facts::NodeRequest;
use super::handler::{Handler, operation};
use super::host::HostRequest;
use super::operation::{Attribute, Call, Outcome};
use crate::journal::Level;
use crate::journal::record::{ClusterEntry, Record, Row, RowKey, Table};
use crate::store::Store;
use crate::turn::Turn;

/// What attributes show of a connection router.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RouterFacts {
    /// Its name.
    pub name: Arc<str>,
    /// Its `key-filter`.
    pub key_filter: Option<Arc<str>>,
    /// Its `local-target-filter`.
    pub local_target_filter: Option<Arc<str>>,
}

/// What the host's connection routers tell the engine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RouterReport {
    /// These are all routers now. The persisted caches of any others are deleted.
    Deployed(Vec<RouterFacts>),
    /// The router of this name waits for its persisted cache, as [`RouterRequest::Restore`].
    Started(Arc<str>),
    /// An entry of a persisted cache has changed.
    Cached {
        /// The router's name.
        router: Arc<str>,
        /// The client's key.
        key: Arc<str>,
        /// The target; `None` removes the entry.
        node_id: Option<Arc<str>>,
    },
}

/// What the engine asks of a connection router.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RouterRequest {
    /// `getTarget` of this key.
    Target(Arc<str>),
    /// `getTargetAsJSON` of this key.
    TargetAsJson(Arc<str>),
    /// Replace `key-filter`; a blank one removes it.
    SetKeyFilter(Arc<str>),
    /// The same for `local-target-filter`.
    SetLocalTargetFilter(Arc<str>),
    /// Take these keys and node ids into the cache, oldest first. No caller waits for the answer.
    Restore(Vec<(Arc<str>, Arc<str>)>),
}

/// The attributes of a connection router.
pub(super) const ATTRIBUTES: &[Attribute<RouterFacts>] = &[
    Attribute {
        getter: "getLocalTargetFilter",
        read: |of| of.at.local_target_filter.as_ref().into(),
    },
    Attribute {
        getter: "getTargetKeyFilter",
        read: |of| of.at.key_filter.as_ref().into(),
    },
];

/// The operations of a connection router, by its index.
pub(super) const OPERATIONS: &[&[Handler<usize>]] = &[&[
    operation("getTarget", |call, index, arguments| {
        call.ask_router(index, RouterRequest::Target(arguments.name(0)?))
    }),
    operation("getTargetAsJSON", |call, index, arguments| {
        call.ask_router(index, RouterRequest::TargetAsJson(arguments.name(0)?))
    }),
    operation("setLocalTargetFilter", |call, index, arguments| {
        let filter = arguments.text(0).unwrap_or_default().into();
        call.ask_router(index, RouterRequest::SetLocalTargetFilter(filter))
    }),
    operation("setTargetKeyFilter", |call, index, arguments| {
        let filter = arguments.text(0).unwrap_or_default().into();
        call.ask_router(index, RouterRequest::SetKeyFilter(filter))
    }),
]];

impl Call<'_, '_> {
    fn ask_router(&mut self, index: usize, request: RouterRequest) -> Outcome {
        let name = Arc::clone(&self.management.connection_routers[index].name);
        self.ask_host(HostRequest::ConnectionRouter(name, request))
    }
}

impl Management {
    /// Takes a report of the host's connection routers, which bound the sizes of their caches.
    pub(crate) fn router_reported(
        &mut self,
        store: &mut Store,
        report: RouterReport,
        turn: &mut Turn<'_>,
    ) {
        let entries = store.cluster_entries();
        match report {
            RouterReport::Deployed(routers) => {
                let is_removed = |entry: &&ClusterEntry| matches!(&*entry.row, Row::RouterTarget { router, .. } if routers.iter().all(|it| it.name != *router));
                let removed = entries.of(Table::RouterTargets).after(0).filter(is_removed);
                let unit = Vec::from_iter(removed.map(|it| Record::SettingRemoved(it.id)));
                store.write(None, &unit, false, turn);
                self.connection_routers = routers;
            }
            RouterReport::Started(name) => {
                let own = entries
                    .rows(Table::RouterTargets)
                    .filter_map(|row| match row {
                        Row::RouterTarget { router, key, node } if *router == name => {
                            Some((Arc::clone(key), Arc::clone(node)))
                        }
                        _ => None,
                    });
                let restore = RouterRequest::Restore(own.collect());
                let request = HostRequest::ConnectionRouter(name, restore);
                // The tickets of operations begin at 1.
                self.request_of_node(NodeRequest::Host(Ticket(0), request));
            }
            RouterReport::Cached {
                router,
                key,
                node_id,
            } => {
                // Level 2 has no such table.
                let record = match node_id.filter(|_| turn.storage.allows(Level::THIRD)) {
                    Some(node) => {
                        Some(store.row_record(Row::RouterTarget { router, key, node }, 0, turn))
                    }
                    None => {
                        let (router, key) = (&*router, &*key);
                        entries.removal(RowKey::RouterTarget { router, key })
                    }
                };
                store.write(None, record.as_slice(), true, turn);
            }
        }
    }
}
