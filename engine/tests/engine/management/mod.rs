// SPDX-License-Identifier: Apache-2.0
//! Requests to management and what comes back, as recorded between the `artemis` command line 2.44.0 and Artemis 2.44.0.

mod advisories;
mod broker_connections;
mod causes;
mod cli;
mod client_events;
mod clients;
mod explain;
mod failures;
mod findings;
mod host;
mod message_counters;
mod messages;
mod notes;
mod notifications;
mod operators;
mod paged;
mod plugins;
pub(crate) mod queries;
mod route;
mod settings;
mod survey;

use hind_model::address::routing_type::RoutingType::Anycast;

use crate::harness::broker::*;
use crate::harness::management::*;

impl Broker {
    /// A broker with a client that may ask management and reads the answers.
    pub(crate) fn managed(settings: impl Into<hind_ha::ClusteredSettings>) -> Self {
        let mut broker = Self::start(settings);
        broker.connect(1, "admin");
        broker.consume(1, 1, "replies", Some(Anycast));
        broker.told(1);
        broker
    }

    pub(crate) fn attribute(&mut self, resource: &str, name: &str) -> String {
        self.manage(resource, &Ask::Attribute(name))
    }
}
