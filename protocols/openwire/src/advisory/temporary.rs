// SPDX-License-Identifier: Apache-2.0
//! The consumer that a client opens by itself on `ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic`. The client refuses
//! to send to another connection's temporary destination unless this consumer has been advised of it.
//!
//! Advising every client of every destination would cost connections × destinations. So a client is advised of those that it
//! can send to: the reply addresses of its deliveries and the destinations of its producers. Only an anonymous producer, which
//! can name any destination without asking the broker, makes it necessary to advise of all.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::advisory::{AdvisoryCommand, TemporaryChanges, destination_topic};
use hind_model::command::Command;
use hind_model::id::Ticket;
use hind_model::message::reply_to::ReplyKind;

use super::{JMS_TYPE, destination_info};
use crate::codec::{
    ConsumerId, ConsumerInfo, Destination, DestinationKind, Message, MessageDispatch, MessageId,
    Object, ProducerId,
};
use crate::destination;

/// The session of a client's own consumer.
const CONNECTION_SESSION: i64 = -1;
/// A longer name is not watched by itself, in bytes. Clients generate names of under 100.
const NAME_MAX: usize = 1_024;
/// The engine's notifications are confirmed in batches of this size.
const CONFIRM_BATCH: u32 = 256;

/// The temporary destinations that one client knows of.
///
/// Methods append commands for the engine, and return the dispatches that must be written before anything else.
#[derive(Debug, Default)]
pub(crate) struct TemporaryAdvisories {
    consumer: Option<ConsumerId>,
    scope: Scope,
    /// The destinations that are watched by name while there is a consumer. A `failover:` client may restore its producers
    /// before that consumer.
    names: BTreeMap<Arc<str>, Watched>,
    /// The client has had an anonymous producer, or more names than can be watched.
    needs_all: bool,
    /// The number of the last dispatch.
    sequence: i64,
    unconfirmed: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Scope {
    /// Destinations are watched by name.
    #[default]
    Named,
    /// Waits for the last of the existing destinations. Until then a delivery may name one that the client does not know.
    AwaitingAll,
    /// The engine reports every change before any delivery that depends on it.
    All,
}

#[derive(Debug)]
struct Watched {
    kind: DestinationKind,
    /// The producers for it. They keep the watch after a deletion, because the owner creates the destination again when it
    /// fails over.
    producers: u32,
    is_deleted: bool,
}

impl TemporaryAdvisories {
    /// Whether a consumer is the client's own.
    pub fn is_requested_by(info: &ConsumerInfo) -> bool {
        let topics = [ReplyKind::TemporaryQueue, ReplyKind::TemporaryTopic].map(destination_topic);
        let is_about_temporary = |it: &Destination| {
            let mut names = it
                .name
                .split(',')
                .map(|name| name.trim_start_matches("topic://"));
            it.kind == DestinationKind::Topic && names.all(|name| topics.contains(&name))
        };
        info.consumer_id.session_id == CONNECTION_SESSION
            && info.consumer_id.connection_id.len() <= NAME_MAX
            && info.destination.as_ref().is_some_and(is_about_temporary)
    }

    /// Whether this is the id of the client's own consumer.
    pub fn is_consumer(&self, id: &ConsumerId) -> bool {
        self.consumer.as_ref() == Some(id)
    }

    /// Whether the client has the consumer, and is not yet advised of all destinations.
    pub fn lacks_some(&self) -> bool {
        self.consumer.is_some() && self.scope != Scope::All
    }

    /// Opens the client's own consumer.
    pub fn subscribe(
        &mut self,
        id: ConsumerId,
        commands: &mut Vec<Command>,
    ) -> Vec<MessageDispatch> {
        if self.consumer.replace(id).is_some() {
            return Vec::new();
        }
        if self.needs_all {
            self.watch_all(None, commands);
            return Vec::new();
        }
        let names = self.names.iter().map(|(name, it)| (it.kind, name.clone()));
        let names = Vec::from_iter(names);
        let watches = names
            .iter()
            .map(|(_, name)| AdvisoryCommand::Watch(name.clone()));
        commands.extend(watches.map(Command::Advisory));
        let dispatches = names
            .iter()
            .map(|(kind, name)| self.dispatch(*kind, name, false));
        dispatches.flatten().collect()
    }

    /// Closes the client's own consumer. Clients do so only when they close or reset their connection.
    pub fn unsubscribe(&mut self, commands: &mut Vec<Command>) {
        let names = std::mem::take(&mut self.names).into_keys();
        let names = names.filter(|_| self.consumer.is_some());
        commands.extend(names.map(|name| Command::Advisory(AdvisoryCommand::Unwatch(name))));
        (self.consumer, self.scope, self.needs_all) = (None, Scope::Named, false);
    }

    /// Handles the reply address of a message that is about to be dispatched.
    pub fn mention(
        &mut self,
        destination: &Destination,
        commands: &mut Vec<Command>,
    ) -> Option<MessageDispatch> {
        self.consumer.as_ref()?;
        self.watch(destination, 0, commands)
    }

    /// Handles the end of a producer for these temporary destinations.
    pub fn remove_producer(&mut self, destinations: &[Destination], commands: &mut Vec<Command>) {
        for Destination { name, .. } in destinations {
            if let Some(watched) = self.names.get_mut(name) {
                watched.producers = watched.producers.saturating_sub(1);
                self.forget_if_unused(name, commands);
            }
        }
    }

    /// With a ticket, the engine replies once the client has been advised of all destinations.
    pub fn watch_all(&mut self, ticket: Option<Ticket>, commands: &mut Vec<Command>) {
        self.needs_all = true;
        if self.consumer.is_some() && (self.scope == Scope::Named || ticket.is_some()) {
            self.scope = Scope::AwaitingAll;
            commands.push(Command::Advisory(AdvisoryCommand::WatchAll(ticket)));
        }
    }

    /// Handles a notification from the engine.
    pub fn changed(
        &mut self,
        changes: &TemporaryChanges,
        commands: &mut Vec<Command>,
    ) -> Vec<MessageDispatch> {
        self.unconfirmed += 1;
        if self.unconfirmed == CONFIRM_BATCH {
            let confirm = AdvisoryCommand::Confirm(std::mem::take(&mut self.unconfirmed));
            commands.push(Command::Advisory(confirm));
        }
        let (kinds, name, is_deleted) = match changes {
            TemporaryChanges::Existing {
                destinations,
                is_last,
            } => return self.existing(destinations, *is_last),
            TemporaryChanges::Created(kind, name) => (&[kind_of(*kind)][..], name, false),
            TemporaryChanges::Deleted(kind, name) => (&[kind_of(*kind)][..], name, true),
            TemporaryChanges::Missing(name) => {
                let both = &[DestinationKind::TempQueue, DestinationKind::TempTopic];
                (&both[..], name, true)
            }
        };
        if let Some(watched) = self.names.get_mut(name) {
            watched.is_deleted = is_deleted;
            let kind = watched.kind;
            self.forget_if_unused(name, commands);
            return Vec::from_iter(self.dispatch(kind, name, is_deleted));
        }
        if self.scope == Scope::Named {
            return Vec::new();
        }
        let dispatches = kinds
            .iter()
            .map(|kind| self.dispatch(*kind, name, is_deleted));
        dispatches.flatten().collect()
    }

    fn existing(&mut self, all: &[(ReplyKind, Arc<str>)], is_last: bool) -> Vec<MessageDispatch> {
        if is_last && self.scope == Scope::AwaitingAll {
            self.scope = Scope::All;
            self.names.clear();
        }
        let dispatches = all
            .iter()
            .map(|(kind, name)| self.dispatch(kind_of(*kind), name, false));
        dispatches.flatten().collect()
    }

    /// Advises of a destination without waiting for the engine, which corrects that if it does not exist.
    pub fn watch(
        &mut self,
        destination: &Destination,
        producers: u32,
        commands: &mut Vec<Command>,
    ) -> Option<MessageDispatch> {
        let Destination { kind, name } = destination;
        if !is_temporary(destination) || self.scope == Scope::All || self.is_own(name) {
            return None;
        }
        if let Some(watched) = self.names.get_mut(name) {
            watched.producers = watched.producers.saturating_add(producers);
            return None;
        }
        if self.names.len() < AdvisoryCommand::WATCHED_MAX && name.len() <= NAME_MAX {
            let watched = Watched {
                kind: *kind,
                producers,
                is_deleted: false,
            };
            self.names.insert(name.clone(), watched);
        } else {
            self.watch_all(None, commands);
        }
        let dispatch = self.dispatch(*kind, name, false)?;
        commands.push(Command::Advisory(AdvisoryCommand::Watch(name.clone())));
        Some(dispatch)
    }

    fn forget_if_unused(&mut self, name: &Arc<str>, commands: &mut Vec<Command>) {
        let is_unused =
            |it: &Watched| it.producers == 0 && (it.is_deleted || self.consumer.is_none());
        if self.names.get(name).is_some_and(is_unused) {
            self.names.remove(name);
            let unwatch = Command::Advisory(AdvisoryCommand::Unwatch(name.clone()));
            commands.extend(self.consumer.is_some().then_some(unwatch));
        }
    }

    /// A client keeps track of its own destinations, whose names begin with its connection id.
    fn is_own(&self, name: &str) -> bool {
        let id = self.consumer.as_ref().map(|it| &*it.connection_id);
        let rest = id.and_then(|id| name.strip_prefix(id));
        rest.is_some_and(|rest| rest.starts_with(':'))
    }

    fn dispatch(
        &mut self,
        kind: DestinationKind,
        name: &str,
        is_deleted: bool,
    ) -> Option<MessageDispatch> {
        let consumer_id = self.consumer.clone().filter(|_| !self.is_own(name))?;
        let about = destination_info(destination::named(kind, name)?, is_deleted);
        let topic = Destination {
            kind: DestinationKind::Topic,
            name: destination_topic(match kind {
                DestinationKind::TempTopic => ReplyKind::TemporaryTopic,
                _ => ReplyKind::TemporaryQueue,
            })
            .into(),
        };
        self.sequence += 1;
        let message_id = MessageId {
            producer_id: Some(ProducerId {
                connection_id: consumer_id.connection_id.clone(),
                session_id: CONNECTION_SESSION,
                value: 0,
            }),
            producer_sequence_id: self.sequence,
            broker_sequence_id: self.sequence,
            text_view: None,
        };
        let message = Message {
            destination: Some(topic.clone()),
            message_id: Some(message_id),
            jms_type: Some(JMS_TYPE.into()),
            data_structure: Some(Object::Command(Box::new(about.into()))),
            ..Message::default()
        };
        Some(MessageDispatch {
            consumer_id,
            destination: Some(topic),
            message: Some(message),
            ..MessageDispatch::default()
        })
    }
}

pub(crate) const fn is_temporary(destination: &Destination) -> bool {
    matches!(
        destination.kind,
        DestinationKind::TempQueue | DestinationKind::TempTopic
    )
}

const fn kind_of(kind: ReplyKind) -> DestinationKind {
    match kind {
        ReplyKind::TemporaryTopic => DestinationKind::TempTopic,
        _ => DestinationKind::TempQueue,
    }
}
