// SPDX-License-Identifier: Apache-2.0
//! Consumers come and go: which queue they read, who may, and what happens to a queue that loses its last one.

use std::borrow::Cow;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ConsumerOpen, Outcome, Subscription};
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, ConsumerId, QueueId, SubscriptionId};
use hind_model::security::permissions::Permission;
use hind_model::selector::{Selector, no_local};

use super::browse::Browser;
use super::consumer::{Consumer, ConsumerKey, Settled};
use crate::address::lifecycle::NewQueue;
use crate::engine::{Engine, Turn};
use crate::gate::Held;

impl Engine {
    /// A client wants to consume.
    pub(crate) fn open_consumer(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) {
        let ticket = open.ticket;
        if let Err(refusal) = self.admit_subscription(from, open) {
            return self.answer(from, Some(ticket), Err(refusal), turn);
        }
        let keeping = self.keep_subscription(from, open, turn);
        let subscription = keeping.as_ref().map(|keeping| keeping.id);
        let end = self.try_open_consumer(from, id, open, turn);
        let opened = end.as_ref().ok().copied();
        if let Some(keeping) = keeping {
            self.kept_subscription(from, keeping, opened, turn);
        }
        if let Some(queue) = opened {
            self.set_terms((from, id), queue, open, subscription);
        }
        self.answer(from, Some(ticket), end.map(|_| ()), turn);
        if let Some(queue) = opened {
            let position = self.last_position(from);
            if self.gate.is_open(position) {
                self.activate_consumer((from, id), queue, turn);
            } else {
                self.gate.hold(position, Held::Consumer((from, id), queue));
            }
        }
    }

    /// From now on the consumer may be given messages.
    pub(crate) fn activate_consumer(
        &mut self,
        key: ConsumerKey,
        queue: QueueId,
        turn: &mut Turn<'_>,
    ) {
        if self.activate_browser(key, queue) {
            return;
        }
        let Some(of) = self.state.queues.get_mut(queue) else {
            return;
        };
        let Some(consumer) = of.consumers.get_mut(&key) else {
            return;
        };
        consumer.active = true;
        of.changed(key);
        self.mark_dirty(queue);
        self.deliver_reserved(key, queue, turn);
    }

    /// A client wants to go on consuming on other terms.
    pub(crate) fn reopen_consumer(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) {
        let client = self.clients.get(from);
        let queue = client.and_then(|client| client.consumers.get(&id)).copied();
        let end = match queue {
            None => Err(Refusal::Unknown("consumer")),
            Some(_) if self.lacks_client_session(from, open) => {
                Err(Refusal::Unknown("client session"))
            }
            Some(queue) => {
                let keeping = self.keep_subscription(from, open, turn);
                let subscription = keeping.as_ref().map(|keeping| keeping.id);
                if let Some(keeping) = keeping {
                    self.kept_subscription(from, keeping, Some(queue), turn);
                }
                self.set_terms((from, id), queue, open, subscription);
                self.mark_dirty(queue);
                Ok(())
            }
        };
        self.answer(from, Some(open.ticket), end, turn);
    }

    /// What a consumer is given, and how it settles it.
    pub(crate) fn set_terms(
        &mut self,
        key: ConsumerKey,
        queue_id: QueueId,
        open: &ConsumerOpen,
        subscription: Option<SubscriptionId>,
    ) {
        let session = self.client_session_of(key.0);
        let client_id = session
            .and_then(|id| self.state.client_sessions.get(id))
            .map(|session| session.client_id.clone());
        let Some(queue) = self.state.queues.get_mut(queue_id) else {
            return;
        };
        let is_shared = queue.is_shared();
        let Some(consumer) = queue.consumers.get_mut(&key) else {
            return;
        };
        consumer.settling = open.settling;
        consumer.client_session = session;
        consumer.subscription = subscription;
        if session.is_some() && !is_shared {
            queue.excludes = client_id.filter(|_| open.no_local);
        }
        if open.retained {
            let pattern = open.address.clone();
            self.copies.begin(queue_id, pattern, subscription);
        }
    }

    pub(crate) fn try_open_consumer(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        if self.lacks_client_session(from, open) {
            return Err(Refusal::Unknown("client session"));
        }
        let client = self.clients.get(from).ok_or(Refusal::Unknown("client"))?;
        if client.consumers.contains_key(&id) {
            return Err(Refusal::Unknown("free consumer id"));
        }
        if client.consumers.len() >= self.settings.limits.consumers {
            return Err(Refusal::LimitReached("consumers of one connection"));
        }
        let session = client.sessions.get(&open.session);
        let stopped = session.is_some_and(|session| session.stopped);
        let selector = Selector::parse(&open.selector)
            .map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        let queue_id = self.source(from, open, turn)?;
        let has_client_session = self.client_session_of(from);
        let own_subscription = self
            .state
            .queues
            .get(queue_id)
            .is_some_and(|queue| *queue.record.filter == *self.filter_for(from, open));
        let queue = self
            .state
            .queues
            .get_mut(queue_id)
            .ok_or_else(|| Refusal::QueueMissing(open.address.clone()))?;
        // A subscription that nobody else reads is not looked at but read: what is on it would stay there.
        let is_subscription = open.subscription != Subscription::Existing
            && queue.routing() == RoutingType::Multicast
            && split_fqqn(&open.address).1.is_none();
        if open.browse && !is_subscription {
            let selector = selector.filter(|_| !own_subscription);
            queue
                .browsers
                .insert((from, id), Browser::new(open, selector));
            if let Some(client) = self.clients.get_mut(from) {
                client.consumers.insert(id, queue_id);
                client.no_local |= open.no_local;
            }
            return Ok(queue_id);
        }
        if queue
            .options
            .max_consumers
            .is_some_and(|max| queue.consumers.len() >= max as usize)
        {
            return Err(Refusal::MaxConsumers(queue.name().clone()));
        }
        let selector = if own_subscription { None } else { selector };
        // What the client of a client session publishes does not enter its queue: it would stay there.
        let no_local = open.no_local && (has_client_session.is_none() || queue.is_shared());
        let mut consumer =
            Consumer::new(open.session, selector, no_local, open.priority, open.credit);
        consumer.since = turn.now.wall;
        consumer.stopped = stopped;
        let alone = queue.consumers.is_empty() && queue.routing() == RoutingType::Multicast;
        queue.no_local_of = (alone && no_local).then_some(from);
        queue.add_consumer((from, id), consumer);
        queue.await_others(turn.now.wall);
        queue.unused_since = None;
        if let Some(client) = self.clients.get_mut(from) {
            client.consumers.insert(id, queue_id);
            client.no_local |= open.no_local;
        }
        self.set_alarm(queue_id);
        self.watch_pace(queue_id, turn.now.monotonic);
        self.read_anew(queue_id);
        self.notify_of_consumer((from, id), queue_id, None, turn);
        Ok(queue_id)
    }

    /// The queue a consumer reads, after checking that the user may consume from it: by its address and its name, not by
    /// what the client calls it.
    fn source(
        &mut self,
        from: ConnectionId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        let (address, queue) = split_fqqn(&open.address);
        if open.subscription == Subscription::Existing {
            return self.existing_source(from, open);
        }
        let routing = match open.routing {
            None if self.client_session_of(from).is_some() => self.mqtt_routing(address),
            asked => asked,
        };
        if queue.is_some() {
            return self.fqqn_source(from, open, routing, turn);
        }
        if routing != Some(RoutingType::Multicast)
            && let Some(queue) = self.state.queues.named(address)
            && queue.routing() == RoutingType::Anycast
        {
            let (id, address, name) = (queue.id(), queue.address.clone(), queue.name().clone());
            self.authorize_queue(from, open.session, permission(open), &address, &name)?;
            return Ok(id);
        }
        let (id, routing) =
            self.address_for_use(from, open.session, &open.address, routing, turn)?;
        match routing {
            RoutingType::Anycast => self.anycast_source(from, open, id, turn),
            RoutingType::Multicast => self.subscription(from, open, id, turn),
        }
    }

    /// The queue of an FQQN. A multicast queue that this consumer auto-creates gets its selector as the filter.
    fn fqqn_source(
        &mut self,
        from: ConnectionId,
        open: &ConsumerOpen,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        self.authorize(from, open.session, permission(open), &open.address)?;
        let wanted = &open.selector;
        let id = self.queue_by_fqqn(from, open.session, &open.address, routing, wanted, turn)?;
        // With another consumer's selector as the filter, this one would miss messages without noticing.
        if let Some(queue) = self.state.queues.get(id)
            && queue.record.auto_created
            && queue.routing() == RoutingType::Multicast
            && let filter = &*queue.record.filter
            && !(wanted.is_empty() || filter.is_empty() || filter == wanted)
        {
            return Err(Refusal::InvalidSelector(format!(
                "Queue: {} filter mismatch [{wanted}] is different than existing filter [{filter}]",
                queue.name()
            )));
        }
        Ok(id)
    }

    /// The queue that a consumer names, which has to be there.
    fn existing_source(
        &mut self,
        from: ConnectionId,
        open: &ConsumerOpen,
    ) -> Result<QueueId, Refusal> {
        let (address, queue) = split_fqqn(&open.address);
        let existing = self.state.queues.named(queue.unwrap_or(address));
        let existing = existing.filter(|of| queue.is_none() || *of.address == *address);
        let Some(existing) = existing else {
            return Err(Refusal::QueueMissing(open.address.clone()));
        };
        let id = existing.id();
        let (address, name) = (existing.address.clone(), existing.name().clone());
        self.authorize_queue(from, open.session, permission(open), &address, &name)?;
        Ok(id)
    }

    fn anycast_source(
        &mut self,
        from: ConnectionId,
        open: &ConsumerOpen,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        let address = self
            .state
            .addresses
            .get(id)
            .ok_or_else(|| Refusal::AddressMissing(open.address.clone()))?;
        let is_anycast = |queue: &&QueueId| {
            self.state
                .queues
                .get(**queue)
                .is_some_and(|queue| queue.routing() == RoutingType::Anycast)
        };
        let existing = address.queues.iter().find(is_anycast).copied();
        if existing.is_none() && !address.settings.auto_create_queues {
            return Err(Refusal::QueueMissing(open.address.clone()));
        }
        let name = existing
            .and_then(|id| self.state.queues.get(id))
            .map_or_else(|| open.address.clone(), |queue| queue.name().clone());
        let permission = permission(open);
        self.authorize_queue(from, open.session, permission, &open.address, &name)?;
        if let Some(existing) = existing {
            return Ok(existing);
        }
        self.auto_create_queue(
            from,
            open.session,
            name,
            (id, RoutingType::Anycast),
            "",
            turn,
        )
    }

    fn subscription(
        &mut self,
        from: ConnectionId,
        open: &ConsumerOpen,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        let (name, durable, shared) = match &open.subscription {
            Subscription::Existing => return Err(Refusal::QueueMissing(open.address.clone())),
            Subscription::Temporary => (Arc::from(self.random.uuid()), false, false),
            Subscription::Named {
                queue,
                durable,
                shared,
            } => (queue.clone(), *durable, *shared),
        };
        let permission = permission(open);
        self.authorize_queue(from, open.session, permission, &open.address, &name)?;
        let filter: Arc<str> = self.filter_for(from, open).into();
        if let Some(existing) = self.state.queues.named(&name) {
            let same = existing.address_id() == address && *existing.record.filter == *filter;
            if !same || (!shared && !existing.consumers.is_empty()) {
                return Err(Refusal::SubscriptionInUse(name));
            }
            let id = existing.id();
            if durable {
                self.keep_shared_queue(from, id, turn);
            }
            // Whoever made it may not have been told yet that it is there to stay.
            self.wait_for_everything(from, turn);
            return Ok(id);
        }
        let client = self.clients.get(from);
        let permission = if durable || client.is_some_and(|client| client.durable_leave) {
            Permission::CreateDurableQueue
        } else {
            Permission::CreateNonDurableQueue
        };
        self.authorize_queue(from, open.session, permission, &open.address, &name)?;
        self.check_queue_limit(from, open.session)?;
        let settings = self
            .state
            .addresses
            .get(address)
            .map(|of| of.settings.clone());
        let chosen = QueueOptionsOverrides {
            max_consumers: (!shared).then_some(Some(1)),
            ..QueueOptionsOverrides::default()
        };
        let options = chosen.resolve(&settings.unwrap_or_default());
        let new = NewQueue {
            name,
            address,
            routing: RoutingType::Multicast,
            filter,
            user: self.user_of(from, open.session),
            options,
            durable,
            auto_created: false,
        };
        let id = self.create_queue(Some(from), new, turn);
        if let Some(queue) = self.state.queues.get_mut(id) {
            queue.temporary = !durable;
        }
        Ok(id)
    }

    /// What is to enter the queue of a subscription. One that has a name leaves out what its own client publishes, whether it
    /// is there or not.
    fn filter_for<'a>(&self, from: ConnectionId, open: &'a ConsumerOpen) -> Cow<'a, str> {
        let has_name = matches!(open.subscription, Subscription::Named { .. });
        let client = self
            .clients
            .get(from)
            .filter(|client| has_name && open.no_local && client.client_session.is_none());
        no_local::add(&open.selector, client.and_then(|client| client.client_id()))
    }

    /// A consumer leaves: in order, and what it had counts as not delivered; or by a broken connection (`failed`),
    /// and it counts as an attempt, so that a message that kills its consumers ends in the dead-letter address.
    pub(crate) fn close_consumer(&mut self, key: ConsumerKey, failed: bool, turn: &mut Turn<'_>) {
        let Some(queue_id) = self
            .clients
            .get_mut(key.0)
            .and_then(|client| client.consumers.remove(&key.1))
        else {
            return;
        };
        let Some(queue) = self.state.queues.get_mut(queue_id) else {
            return;
        };
        queue.browsers.remove(&key);
        let Some(mut consumer) = queue.remove_consumer(key) else {
            return;
        };
        let unsettled = consumer.unsettled.drain();
        queue.no_local_of = None;
        self.notify_of_consumer(key, queue_id, Some(&consumer), turn);
        let outcome = if failed {
            Outcome::Failed
        } else {
            Outcome::Released
        };
        self.leave_queue(Some(key.0), queue_id, unsettled, outcome, turn);
    }

    /// Somebody has left a queue for good: what he had gets this outcome, and the queue may go with him.
    pub(crate) fn leave_queue(
        &mut self,
        from: Option<ConnectionId>,
        queue_id: QueueId,
        unsettled: Settled,
        outcome: Outcome,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self.state.queues.get_mut(queue_id) else {
            return;
        };
        let last = queue.is_deserted();
        let (temporary, purge) = (queue.temporary, queue.options.purge_on_no_consumers);
        let name = queue.name().clone();
        if last {
            queue.unused_since = Some(turn.now.wall);
        }
        let shared = self.state.client_sessions.sharing(&name);
        if last && temporary && shared == 0 {
            self.delete_queue(from, queue_id, turn);
            return;
        }
        let unsettled = queue.taken_of(unsettled, outcome);
        self.settle_messages(from, queue_id, &unsettled, outcome, false, turn);
        self.forget_left_behind(queue_id);
        if last && purge {
            self.purge_queue(queue_id, turn);
        }
        self.mark_dirty(queue_id);
    }
}

/// What whoever opens it has to be allowed.
fn permission(open: &ConsumerOpen) -> Permission {
    if open.browse {
        Permission::Browse
    } else {
        Permission::Consume
    }
}
