// SPDX-License-Identifier: Apache-2.0
//! Commands that create and delete destinations and durable subscriptions.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::subscription_name;
use hind_model::advisory::{self, AdvisoryCommand};
use hind_model::command::{Command, CreateQueue, ResourceCommand};
use hind_model::event::Refusal;
use hind_model::id::SessionId;

use crate::codec::{
    Destination, DestinationInfo, DestinationOperation, RemoveSubscriptionInfo, Throwable,
};
use crate::context::Context;
use crate::destination::Address;
use crate::refusal::missing;
use crate::requests::Purpose;
use crate::session::Sessions;
use crate::ticket::UNREPORTED;

/// The most temporary destinations of one connection.
const TEMPORARY_MAX: usize = 100_000;
/// A filter that no message passes. A temporary topic is created together with a queue, which must stay empty.
const MATCH_NOTHING: &str = "_AMQX=-1";

/// The temporary destinations that the client has created, with the names of their queues.
#[derive(Debug, Default)]
pub(crate) struct TemporaryDestinations {
    own: BTreeMap<Destination, Arc<str>>,
}

impl TemporaryDestinations {
    /// Handles a `DestinationInfo`, for a destination of any kind.
    pub fn command(
        &mut self,
        info: &DestinationInfo,
        session: SessionId,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let destination = info.destination.as_ref();
        let destination = destination.ok_or_else(|| missing("destination"))?;
        let Address {
            name,
            routing,
            is_temporary,
        } = Address::for_producer(destination, cx.options);
        let (command, purpose) = match info.operation {
            DestinationOperation::Add
                if self.own.contains_key(destination) || name.starts_with(advisory::PREFIX) =>
            {
                cx.respond(info.header);
                return Ok(());
            }
            DestinationOperation::Add if is_temporary => {
                if self.own.len() >= TEMPORARY_MAX {
                    let limit = "temporary destinations of one connection";
                    return Err(Refusal::LimitReached(limit).into());
                }
                self.own.insert(destination.clone(), Arc::clone(&name));
                (
                    create_temporary(name, routing),
                    Purpose::CreateTemporary(destination.clone()),
                )
            }
            DestinationOperation::Add => {
                let (address, routing) = (name, Some(routing));
                (
                    ResourceCommand::Target { address, routing },
                    Purpose::Respond,
                )
            }
            DestinationOperation::Unknown(_) => return Err(Refusal::Unknown("operation").into()),
            DestinationOperation::Remove => {
                self.own.remove(destination);
                let delete = match routing {
                    RoutingType::Anycast => ResourceCommand::DeleteQueue { queue: name },
                    RoutingType::Multicast => ResourceCommand::DeleteAddress { address: name },
                };
                (delete, Purpose::Delete)
            }
        };
        let ticket = cx.requests.expect(info.header, purpose, 1);
        cx.submit(Command::Resource(session, command, ticket));
        Ok(())
    }

    /// Handles the reply to a creation. An existing queue is no error: after a failover, a reply may have auto-created it.
    pub fn created(
        &mut self,
        destination: &Destination,
        refusal: &mut Option<Refusal>,
        cx: &mut Context<'_>,
    ) {
        if refusal.is_some() {
            self.own.remove(destination);
        }
        let exists = refusal.take_if(|refusal| matches!(refusal, Refusal::QueueExists(_)));
        if let Some(Refusal::QueueExists(queue)) = exists {
            cx.submit(Command::Advisory(AdvisoryCommand::MarkTemporary(queue)));
        }
    }

    /// Deletes them all. The engine does that only when the socket closes, and a pooled connection keeps its socket.
    pub fn delete_all(self, session: SessionId, cx: &mut Context<'_>) {
        for queue in self.own.into_values() {
            let delete = ResourceCommand::DeleteQueue { queue };
            cx.submit(Command::Resource(session, delete, UNREPORTED));
        }
    }
}

fn create_temporary(name: Arc<str>, routing: RoutingType) -> ResourceCommand {
    ResourceCommand::CreateQueue(Box::new(CreateQueue {
        queue: Arc::clone(&name),
        address: name,
        routing: Some(routing),
        filter: match routing {
            RoutingType::Anycast => String::new(),
            RoutingType::Multicast => MATCH_NOTHING.to_owned(),
        },
        durable: false,
        temporary: true,
        auto_created: false,
        shared: false,
        options: QueueOptionsOverrides::default(),
    }))
}

/// Handles a `RemoveSubscriptionInfo`.
pub(crate) fn unsubscribe(
    info: &RemoveSubscriptionInfo,
    sessions: &Sessions,
    cx: &mut Context<'_>,
) -> Result<(), Throwable> {
    let name = info
        .subscription_name
        .as_deref()
        .ok_or_else(|| missing("subscription"))?;
    let client_id = info.client_id.as_ref().unwrap_or(&sessions.client_id);
    let queue = subscription_name::core(Some(client_id), name, true).into();
    let ticket = cx.requests.expect(info.header, Purpose::Respond, 1);
    cx.submit(Command::Resource(
        sessions.root,
        ResourceCommand::DeleteQueue { queue },
        ticket,
    ));
    Ok(())
}
