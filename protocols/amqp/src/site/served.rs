// SPDX-License-Identifier: Apache-2.0
//! A link that the federation of another site attaches, to consume from a queue or an address of this broker.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::CreateQueue;
use hind_model::event::AddressFacts;
use hind_model::selector::no_local;
use hind_model::site::{Resource, Scope, SiteTask};

use super::names::source_properties;
use super::{capability, policy};
use crate::codec::{Attach, Map, Role, Value};
use crate::filter::Filters;
use crate::terminus::wanted_routing;

/// What such a link asks for.
#[derive(Clone, Debug)]
pub(crate) struct Served {
    pub scope: Scope,
    pub address: Arc<str>,
    /// For an address, the queue that collects its messages for the other site.
    pub queue: Arc<str>,
    /// The address or queue is to be created if it is missing.
    pub auto_create: bool,
}

fn settings<'a>(attach: &Attach<'a>, scope: Scope) -> Option<Map<'a>> {
    match attach.properties?.get(source_properties(scope))? {
        Value::Map(map) => Some(map),
        _ => None,
    }
}

impl Served {
    /// `None` for any other link.
    pub fn of(attach: &Attach<'_>) -> Option<Self> {
        let scope = attach
            .desired_capabilities
            .0
            .iter()
            .find_map(|it| match *it {
                capability::QUEUE => Some(Scope::Queue),
                capability::ADDRESS => Some(Scope::Address),
                _ => None,
            })?;
        let source = attach
            .source
            .as_ref()
            .filter(|_| attach.role == Role::Receiver)?;
        let Some(Value::String(name)) = source.address else {
            return None;
        };
        let (address, queue) = split_fqqn(name);
        let unqualified = if scope == Scope::Queue {
            address
        } else {
            attach.name
        };
        Some(Self {
            scope,
            address: address.into(),
            queue: queue.unwrap_or(unqualified).into(),
            auto_create: policy::read_auto_create(settings(attach, scope).as_ref(), scope),
        })
    }

    pub fn capability(&self) -> &'static str {
        match self.scope {
            Scope::Queue => capability::QUEUE,
            Scope::Address => capability::ADDRESS,
        }
    }

    /// What the other site waits for if the link is refused or lost.
    pub fn resource(&self) -> Resource {
        Resource {
            address: Arc::clone(&self.address),
            queue: (self.scope == Scope::Queue).then(|| Arc::clone(&self.queue)),
        }
    }

    /// Whether a remote policy of this broker's own connection asks for the link. No permissions apply there.
    pub fn is_invited(&self, task: &SiteTask) -> bool {
        let federations = task.connection.federations.iter();
        let mut policies = federations.flat_map(|it| &it.remote_policies);
        let queue = (self.scope == Scope::Queue).then_some(&*self.queue);
        (queue.is_some() || self.queue.starts_with("federation"))
            && policies.any(|it| {
                let is_grouping = it.wildcard_groupings
                    && it.includes.iter().any(|it| it.address == *self.address);
                it.scope == self.scope
                    && (queue.is_none() || it.auto_create || !self.auto_create)
                    && (is_grouping || it.selects(&task.wildcard, &self.address, queue))
            })
    }

    /// The FQQN to consume from.
    pub fn source(&self) -> Arc<str> {
        format!("{}{QUALIFIER}{}", self.address, self.queue).into()
    }

    /// Whether the link's queue is to be created. `None` if that depends on the address, and `address` is not given.
    pub fn creates_queue(&self, address: Option<&AddressFacts>) -> Option<bool> {
        match (self.scope, self.auto_create) {
            (Scope::Address, true) => Some(true),
            (Scope::Address, false) => address.map(|it| it.exists),
            (Scope::Queue, true) => {
                address.map(|it| it.settings.auto_create_queues && !it.queues.contains(&self.queue))
            }
            (Scope::Queue, false) => Some(false),
        }
    }

    /// The link's queue. That of an address has the selector as its filter. `site` is the other site's container id.
    pub fn new_queue(&self, attach: &Attach<'_>, site: &str) -> CreateQueue {
        let subscription = self.subscription(attach, site);
        if self.scope == Scope::Address {
            return subscription;
        }
        let routing = attach
            .source
            .as_ref()
            .and_then(|it| wanted_routing(&it.capabilities));
        CreateQueue {
            routing: routing.or(Some(RoutingType::Anycast)),
            filter: String::new(),
            auto_created: true,
            shared: false,
            ..subscription
        }
    }

    fn subscription(&self, attach: &Attach<'_>, site: &str) -> CreateQueue {
        let filters = attach
            .source
            .as_deref()
            .map(Filters::of)
            .unwrap_or_default();
        let selector = filters.selector.unwrap_or_default();
        let auto_delete = settings(attach, self.scope).and_then(|it| policy::read_auto_delete(&it));
        CreateQueue {
            queue: Arc::clone(&self.queue),
            address: Arc::clone(&self.address),
            routing: Some(RoutingType::Multicast),
            filter: no_local::add(selector, filters.no_local.then_some(site)).into_owned(),
            durable: true,
            temporary: false,
            auto_created: false,
            shared: true,
            options: QueueOptionsOverrides {
                max_consumers: Some(None),
                purge_on_no_consumers: Some(false),
                auto_delete: Some(Some(auto_delete.is_some())),
                auto_delete_delay: auto_delete.map(|it| Some(it.delay)),
                auto_delete_message_count: auto_delete
                    .map(|it| it.message_count.or(Some(u64::MAX))),
                ..QueueOptionsOverrides::default()
            },
        }
    }
}
