// SPDX-License-Identifier: Apache-2.0
//! The session of a simulated client that sends engine commands.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, CreateQueue, Credit, ResourceCommand, Send,
    SessionCommand, Settling, Subscription,
};
use hind_model::id::{ConnectionId, ConsumerId, SessionId, Ticket};
use hind_model::message::Message;
use hind_model::security::user::Credentials;

use super::deployment::Plain;
use crate::simulator::hosts::Hosts;
use crate::simulator::hosts::acceptors;

/// The only session of a connection.
pub(super) const SESSION: SessionId = SessionId(1);
/// The only consumer of a connection.
pub(super) const CONSUMER: ConsumerId = ConsumerId(1);

/// Connects to a node and opens the session; `None` if the node has no active broker.
pub(super) fn open(hosts: &mut Hosts<Plain>, node: usize) -> Option<ConnectionId> {
    let id = hosts.connect(node)?;
    let open = SessionCommand::Open {
        identity: acceptors::identity(&Credentials::default()),
        client_id: None,
    };
    hosts.submit(id, vec![Command::Session(SESSION, open)]);
    Some(id)
}

/// A send without a transaction or a confirmation.
pub(super) fn send(message: Message, routing: RoutingType) -> Send {
    Send {
        message: Arc::new(message),
        retain: false,
        packet: None,
        routing: Some(routing),
        transaction: None,
        upload: None,
        ticket: None,
    }
}

/// Creates a durable queue unless it exists.
pub(super) fn create_queue(
    (address, queue): (&str, &str),
    routing: RoutingType,
    filter: String,
    ticket: Ticket,
) -> Command {
    let create = CreateQueue {
        queue: queue.into(),
        address: address.into(),
        routing: Some(routing),
        filter,
        durable: true,
        temporary: false,
        auto_created: false,
        shared: true,
        options: QueueOptionsOverrides::default(),
    };
    Command::Resource(
        SESSION,
        ResourceCommand::CreateQueue(Box::new(create)),
        ticket,
    )
}

/// The arguments for consuming from an existing queue.
pub(super) fn consumer(queue: &str, credit: i64, ticket: Ticket) -> ConsumerOpen {
    ConsumerOpen {
        session: SESSION,
        address: queue.into(),
        routing: None,
        subscription: Subscription::Existing,
        selector: String::new(),
        browse: false,
        no_local: false,
        priority: 0,
        credit: Credit::messages(credit),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket,
    }
}

pub(super) fn consume(open: ConsumerOpen) -> Command {
    Command::Consumer(CONSUMER, ConsumerCommand::Open(Box::new(open)))
}
