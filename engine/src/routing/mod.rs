// SPDX-License-Identifier: Apache-2.0
//! Routing: where a message goes, and the messages with which the broker reports its own events.

pub(crate) mod address_stamps;
pub(crate) mod advisory;
pub(crate) mod bridge_id;
mod carriers;
pub(crate) mod classic_schedule;
pub(crate) mod cluster;
mod create_queue;
mod decide;
pub(crate) mod deploy;
mod divert;
pub(crate) mod fan_out;
pub(crate) mod forwarded;
pub(crate) mod link_id;
pub(crate) mod missed;
pub(crate) mod named;
pub(crate) mod notification;
mod on_behalf;
pub(crate) mod origin;
mod own_links;
pub(crate) mod place;
pub(crate) mod plan;
pub(crate) mod plugin_events;
mod presence;
mod producer_clock;
mod publish;
mod queue_name;
pub(crate) mod replay;
mod resource;
pub(crate) mod retain;
pub(crate) mod retroactive;
pub(crate) mod run;
pub(crate) mod send;
pub(crate) mod sender;
pub(crate) mod stamp;

mod system_topics;
pub(crate) mod target;
mod temporary_watch;
pub(crate) mod undelivered;

use std::collections::VecDeque;

use hind_model::address::name::WildcardSyntax;
use hind_model::id::{AddressId, QueueId};

use crate::address::divert::Diverts;
use crate::bindings::auto_deleted::AutoDeleted;
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::flow_control::FlowControl;
use crate::paging::PageStore;
use crate::store::Store;
use advisory::Advisories;
use deploy::Configured;
use fan_out::FanOuts;
use retroactive::RetroactiveCopy;

#[doc(hidden)]
pub use crate::compat::routing::*;

/// Routes messages to queues, and has missing ones created; Artemis calls this the post office.
///
/// The engine lends it, for one call, what a routed message may change. Code that routes nothing takes only the parts that it uses.
#[derive(Debug)]
pub(crate) struct Router<'a> {
    pub store: &'a mut Store,
    pub clients: &'a mut Clients,
    pub pages: &'a mut PageStore,
    pub cluster: &'a mut Cluster,
    pub flow: &'a mut FlowControl,
    pub own: &'a mut RoutingState,
}

/// What the [`Router`] keeps between calls.
#[derive(Debug)]
pub(crate) struct RoutingState {
    pub diverts: Diverts,
    pub carriers: carriers::Carriers,
    pub fan_outs: FanOuts,
    pub ignored_schedules: classic_schedule::IgnoredSchedules,
    pub advisories: Advisories,
    pub auto_deleted: AutoDeleted,
    pub system_topics: system_topics::SystemTopics,
    /// New queues that are still to receive the messages of their retroactive address.
    retroactive: VecDeque<RetroactiveCopy>,
    configured: Configured,
}

impl RoutingState {
    pub(crate) fn new(syntax: WildcardSyntax) -> Self {
        Self {
            diverts: Diverts::new(syntax),
            carriers: carriers::Carriers::default(),
            fan_outs: FanOuts::default(),
            ignored_schedules: classic_schedule::IgnoredSchedules::default(),
            advisories: Advisories::default(),
            auto_deleted: AutoDeleted::default(),
            system_topics: system_topics::SystemTopics::default(),
            retroactive: VecDeque::new(),
            configured: Configured::default(),
        }
    }

    /// Whether [`retroactive::copy_retroactive`] has work.
    pub(crate) fn has_retroactive_copies(&self) -> bool {
        !self.retroactive.is_empty()
    }
}

/// The destination of a message: an address and, for an FQQN, one of its queues.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Target {
    pub address: AddressId,
    pub queue: Option<QueueId>,
}

impl Target {
    pub const fn address(address: AddressId) -> Self {
        Self {
            address,
            queue: None,
        }
    }
}

impl Router<'_> {
    /// The same router for a shorter time, to be kept in a struct.
    pub(crate) fn reborrow(&mut self) -> Router<'_> {
        Router {
            store: self.store,
            clients: self.clients,
            pages: self.pages,
            cluster: self.cluster,
            flow: self.flow,
            own: self.own,
        }
    }
}
