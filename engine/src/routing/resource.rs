// SPDX-License-Identifier: Apache-2.0
//! Clients' commands that create, delete or query addresses and queues.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ResourceCommand, Send};
use hind_model::event::{AddressFacts, Answer, Event, QueueFacts, Refusal};
use hind_model::id::{ConnectionId, QueueId, SessionId, Ticket};
use hind_model::message::{Body, Kind, Message};
use hind_model::ordered::OrderedSet;
use hind_model::security::permissions::Permission;

use super::Router;
use super::cluster::remote_address::remote_temporary;
use super::target::is_management_request;
use crate::address::wildcard::is_too_costly;
use crate::bindings::delete_address::AddressDeletions;
use crate::bindings::{check_new_binding, delete_address_of, delete_queue_of, ensure_address};
use crate::cluster::Cluster;
use crate::keys::SessionKey;
use crate::queue::{Queue, scoped_name};
use crate::store::Store;
use crate::turn::Turn;

impl Router<'_> {
    /// Handles a command that queries or changes an address or queue. As in Artemis, a query needs no permission.
    pub(crate) fn resource(
        &mut self,
        deletions: &mut AddressDeletions,
        from: ConnectionId,
        session: SessionId,
        command: &ResourceCommand,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let caller = SessionKey::new(from, session);
        let result = match command {
            ResourceCommand::CreateAddress {
                address,
                routing,
                auto_created,
            } => self.create_address_for(from, session, address, routing, *auto_created, turn),
            ResourceCommand::CreateQueue(create) => {
                self.create_queue_for(from, session, create, turn)
            }
            ResourceCommand::Target { address, routing } => {
                self.make_target(from, session, address, *routing, turn)
            }
            ResourceCommand::DeleteQueue { queue } => {
                let queue = self.resolve_queue(caller, queue);
                self.check_subscription_name(caller, &queue).and_then(|()| {
                    delete_queue_of(self.store, self.clients, from, session, &queue, turn)
                })
            }
            ResourceCommand::DeleteAddress { address } => delete_address_of(
                self.store,
                self.clients,
                deletions,
                from,
                session,
                address,
                turn,
            ),
            ResourceCommand::QueryQueue { queue } => {
                let queue = self.resolve_queue(caller, queue);
                let answer = Answer::Queue(queue_facts(self.store, self.cluster, &queue));
                let event = Event::Answer(ticket, Box::new(answer));
                return self.clients.send_event(self.store, from, event, turn);
            }
            ResourceCommand::QueryAddress { address } => {
                let answer = Answer::Address(address_facts(self.store, self.cluster, address));
                let event = Event::Answer(ticket, Box::new(answer));
                return self.clients.send_event(self.store, from, event, turn);
            }
        };
        self.clients
            .answer(self.store, from, Some(ticket), result, turn);
    }

    fn make_target(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        address: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let probe = Send {
            message: Message::new(Arc::clone(address), Kind::Default, Body::default()).into(),
            routing,
            transaction: None,
            retain: false,
            packet: None,
            upload: None,
            ticket: None,
        };
        if is_management_request(self.store.settings(), &probe) {
            // The management address stores no messages, so it needs no queue.
            return Ok(());
        }
        let target = self.target(from, session, &probe, turn)?;
        // Unlike a send, an attach is refused in spite of `send-to-dla-on-no-route`, as in Artemis.
        if self.view().lacks_queue(target, routing) && self.own.diverts.of(address).is_empty() {
            return Err(Refusal::AddressMissing(Arc::clone(address)));
        }
        Ok(())
    }

    fn create_address_for(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        routing: &[RoutingType],
        auto_created: bool,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        // A JMS client that creates the address of an FQQN sends the whole name.
        let name = &Arc::<str>::from(split_fqqn(name).0);
        self.clients
            .authorize(self.store, from, session, Permission::CreateAddress, name)?;
        check_new_binding(self.store, name)?;
        let exists = self.store.addresses().named(name).is_some();
        let default = [self.store.settings_for(name).default_address_routing_type];
        let routing = match routing {
            [] if !exists => &default,
            asked => asked,
        };
        ensure_address(self.store, Some(from), name, routing, auto_created, turn);
        if exists && !(auto_created && self.store.gate().is_stalled()) {
            // Another client may have created it, and its record may not be durable yet.
            self.store.wait_for_everything(from, turn);
        }
        Ok(())
    }
}

fn queue_facts(store: &Store, cluster: &Cluster, asked: &Arc<str>) -> QueueFacts {
    let (address, name) = split_fqqn(asked);
    let qualified = name.and_then(|it| store.queues().on_address(address, it));
    if let Some(queue) = qualified.or_else(|| store.queues().named(name.unwrap_or(address))) {
        return facts_of(store, queue);
    }
    let stream = store.state().stream_in(asked).map(|(address, _)| address);
    let (address, is_stream) = (stream.unwrap_or(address), stream.is_some());
    let settings = store.settings_for(address);
    // A JMS client that replies to a temporary queue of another node would otherwise create one of that name here.
    let remote = remote_temporary(cluster, asked).filter(|it| cluster.is_reachable(it));
    let remote = remote.and_then(|it| it.announced.routing);
    // A JMS producer of management requests would otherwise create a queue, for which it may lack the permission.
    let is_management = *asked == store.settings().management.address;
    QueueFacts {
        exists: remote.is_some() || is_management || is_stream,
        name: name.map_or_else(|| asked.clone(), Into::into),
        address: address.into(),
        routing: remote
            .or(is_stream.then_some(RoutingType::Anycast))
            .unwrap_or(settings.default_queue_routing_type),
        filter: "".into(),
        durable: remote.is_none(),
        temporary: remote.is_some(),
        auto_created: false,
        configured: false,
        consumers: 0,
        messages: 0,
        options: QueueOptionsOverrides::default().resolve(&settings),
        settings,
    }
}

fn facts_of(store: &Store, queue: &Queue) -> QueueFacts {
    QueueFacts {
        exists: true,
        name: queue.name().clone(),
        address: queue.address_name().clone(),
        routing: queue.routing(),
        filter: queue.record().filter.clone(),
        durable: queue.is_durable(),
        temporary: queue.is_temporary() || queue.owner().is_some(),
        auto_created: queue.record().auto_created,
        configured: queue.is_configured(),
        consumers: queue.consumers().len() as u64,
        messages: store.message_count(queue.id()),
        options: queue.options().clone(),
        settings: store.settings_for(queue.address_name()),
    }
}

fn address_facts(store: &Store, cluster: &Cluster, asked: &Arc<str>) -> AddressFacts {
    let (name, qualified) = split_fqqn(asked);
    // A JMS consumer of the topic `::QUEUE` would otherwise try to create an address without a name.
    let alone = qualified.filter(|_| name.is_empty());
    let alone = alone.and_then(|it| store.queues().named(it));
    let name = alone.map_or(name, |it| it.address_name());
    let address = store.addresses().named(name);
    let mut queues: OrderedSet<QueueId> = OrderedSet::new();
    queues.extend(address.into_iter().flat_map(|address| &address.queues));
    let syntax = &store.settings().wildcard;
    if syntax.is_wildcard(name) && !is_too_costly(syntax, name) {
        let matching = store.addresses().iter();
        let matching = matching.filter(|one| syntax.matches(name, &one.record.name));
        queues.extend(matching.flat_map(|address| &address.queues));
    }
    let queues = queues.iter().filter_map(|id| store.queue(*id));
    // JMS clients query an address before they send to it. The management address accepts requests without existing.
    let is_management = *name == *store.settings().management.address;
    // A JMS consumer of a stream would otherwise create a queue of its name.
    let is_stream = store.state().stream_in(asked).is_some();
    let routing = match (is_management, address) {
        _ if is_stream => Some(vec![RoutingType::Anycast]),
        (true, _) => Some(vec![RoutingType::Multicast, RoutingType::Anycast]),
        (false, Some(address)) => Some(address.routing_types()),
        (false, None) => cluster
            .remote_address(store, asked)
            .map(|remote| remote.routing),
    };
    // A JMS client creates the queue of its FQQN unless it finds that name here.
    let listed = |queue: &Queue| match scoped_name::plain(queue.name(), name) {
        Some(plain) if qualified == Some(plain) => plain.into(),
        _ => queue.name().clone(),
    };
    let mut queues = Vec::from_iter(queues.map(listed));
    if (is_stream || remote_temporary(cluster, asked).is_some()) && !queues.contains(asked) {
        queues.push(asked.clone());
    }
    AddressFacts {
        exists: routing.is_some(),
        routing: routing.unwrap_or_default(),
        queues,
        settings: store.settings_for(name),
    }
}
