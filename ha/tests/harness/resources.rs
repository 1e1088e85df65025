// SPDX-License-Identifier: Apache-2.0
//! Creates queues explicitly, as Core clients do.

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::*;

use crate::harness::broker::*;

/// A durable anycast queue of that name on the address of the same name.
pub(crate) fn queue(name: &str) -> CreateQueue {
    CreateQueue {
        queue: name.into(),
        address: name.into(),
        routing: Some(Anycast),
        filter: String::new(),
        durable: true,
        temporary: false,
        auto_created: false,
        shared: false,
        options: QueueOptionsOverrides::default(),
    }
}

/// The same, to go with the connection.
pub(crate) fn temporary(name: &str) -> CreateQueue {
    CreateQueue {
        durable: false,
        temporary: true,
        ..queue(name)
    }
}

pub(crate) fn existing(open: &mut ConsumerOpen) {
    open.subscription = Subscription::Existing;
}

impl Broker {
    pub(crate) fn resource(&mut self, client: u64, command: ResourceCommand) {
        let ticket = self.ticket();
        self.ask(client, Command::Resource(SESSION, command, ticket));
    }

    /// Asks for a queue; what the client is told.
    pub(crate) fn create(&mut self, client: u64, create: CreateQueue) -> String {
        self.told(client);
        self.resource(client, ResourceCommand::CreateQueue(Box::new(create)));
        let told = self.told(client).pop().unwrap_or_default();
        match told.starts_with("done") {
            true => "done".to_owned(),
            false => told,
        }
    }
}
