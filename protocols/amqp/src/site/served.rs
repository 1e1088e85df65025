// SPDX-License-Identifier: Apache-2.0
//! A link that the federation of another site attaches, to consume from a queue or an address of this broker.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::CreateQueue;
use hind_model::selector::no_local;
use hind_model::site::{Resource, Scope, SiteTask};

use super::names::SOURCE_PROPERTIES;
use super::{capability, policy};
use crate::codec::{Attach, Role, Value};
use crate::filter::Filters;

/// What such a link asks for.
#[derive(Clone, Debug)]
pub(crate) struct Served {
    pub scope: Scope,
    pub address: Arc<str>,
    /// For an address, the queue that collects its messages for the other site.
    pub queue: Arc<str>,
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
                    && (is_grouping || it.selects(&task.wildcard, &self.address, queue))
            })
    }

    /// The FQQN to consume from.
    pub fn source(&self) -> Arc<str> {
        format!("{}{QUALIFIER}{}", self.address, self.queue).into()
    }

    /// The queue to create for a federated address; `None` for a federated queue. `site` is the other site's container id.
    pub fn subscription(&self, attach: &Attach<'_>, site: &str) -> Option<CreateQueue> {
        let filters = attach
            .source
            .as_deref()
            .map(Filters::of)
            .unwrap_or_default();
        let selector = filters.selector.unwrap_or_default();
        let auto_delete = match attach.properties.and_then(|it| it.get(SOURCE_PROPERTIES)) {
            Some(Value::Map(map)) => policy::read_auto_delete(&map),
            _ => None,
        };
        (self.scope == Scope::Address).then(|| CreateQueue {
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
        })
    }
}
