// SPDX-License-Identifier: Apache-2.0
//! Opens and closes consumers.

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ConsumerOpen, Outcome, Settling, Subscription};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, QueueId, SubscriptionId};
use hind_model::selector::Selector;

use super::Consumers;
use super::link_consumer;
use super::mqtt_subscription::{
    admit_subscription, authorize_join, lacks_client_session, store_subscription,
};
use super::settle::settle_messages;
use super::source::{filter_for, find_source};
use crate::bindings::delete_queue;
use crate::clients::Clients;
use crate::clients::reading::BodyAccess;
use crate::gate::Held;
use crate::history::streams::open::StreamRequest;
use crate::keys::ConsumerKey;
use crate::paging::non_destructive::restart_depaging;
use crate::paging::search::forget_left_behind;
use crate::plugin_log::{Change, log_consumer};
use crate::queue::Queue;
use crate::queue::browse::Browser;
use crate::queue::consumer::{Consumer, Settled, Unsettled};
use crate::queue::role_filter::RoleFilter;
use crate::queue_operation::Purges;
use crate::queue_operation::packet_id::deliver_reserved;
use crate::routing::Router;
use crate::store::Store;
use crate::store::facts::{Fact, Subscriber};
use crate::turn::Turn;
use crate::work::BINDING;

impl Consumers {
    /// Opens a consumer and replies. Delivery starts once the client's records are durable.
    pub(crate) fn open_consumer(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        id: ConsumerId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) {
        router.store.spend(BINDING);
        let ticket = open.ticket;
        let admitted = admit_subscription(router.store, router.clients, from, open);
        if let Err(refusal) = admitted.and_then(|()| authorize_join(router, from, open)) {
            return router
                .clients
                .answer(router.store, from, Some(ticket), Err(refusal), turn);
        }
        let stored = store_subscription(router.store, router.clients, from, open, turn);
        let subscription = stored.as_ref().map(|stored| stored.id);
        let end = self.try_open_consumer(router, from, id, open, turn);
        let opened = end.as_ref().ok().copied();
        if let Some(stored) = stored {
            stored.confirm(router.store, from, opened, turn);
        }
        if let Some(queue) = opened {
            self.configure_consumer(
                router.store,
                router.clients,
                (from, id),
                queue,
                open,
                subscription,
            );
        }
        router
            .clients
            .answer(router.store, from, Some(ticket), end.map(|_| ()), turn);
        if let Some(queue) = opened {
            let position = router.store.last_position(from);
            if router.store.gate().is_open(position) {
                self.activate_consumer(router.store, (from, id), queue, turn);
            } else {
                let held = Held::Consumer((from, id), queue);
                router.store.gate_mut().hold(position, held);
            }
        }
    }

    /// Starts delivery to a consumer or browser.
    pub(crate) fn activate_consumer(
        &mut self,
        store: &mut Store,
        key: ConsumerKey,
        queue: QueueId,
        turn: &mut Turn<'_>,
    ) {
        if self.activate_browser(store, key, queue) {
            return;
        }
        let found = store.queue_mut(queue);
        if !found.is_some_and(|queue| queue.activate_consumer(key)) {
            return;
        }
        store.mark_dirty(queue);
        deliver_reserved(store, key, queue, turn);
    }

    /// Changes the options of an open consumer.
    pub(crate) fn reopen_consumer(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: ConsumerId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) {
        let client = clients.get(from);
        let queue = client.and_then(|client| client.consumers.get(&id)).copied();
        let end = match queue {
            None => Err(Refusal::Unknown("consumer")),
            Some(_) if lacks_client_session(clients, from, open) => {
                Err(Refusal::Unknown("client session"))
            }
            Some(queue) => {
                let stored = store_subscription(store, clients, from, open, turn);
                let subscription = stored.as_ref().map(|stored| stored.id);
                if let Some(stored) = stored {
                    stored.confirm(store, from, Some(queue), turn);
                }
                self.configure_consumer(store, clients, (from, id), queue, open, subscription);
                store.mark_dirty(queue);
                Ok(())
            }
        };
        clients.answer(store, from, Some(open.ticket), end, turn);
    }

    /// Applies a consumer's settlement mode, MQTT session, no-local option and request for retained messages.
    pub(crate) fn configure_consumer(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        key: ConsumerKey,
        queue_id: QueueId,
        open: &ConsumerOpen,
        subscription: Option<SubscriptionId>,
    ) {
        let session = clients.client_session_of(key.0);
        let client_id = session
            .and_then(|id| store.client_sessions().get(id))
            .map(|session| session.client_id.clone());
        let Some(queue) = store.queue_mut(queue_id) else {
            return;
        };
        let (is_shared, is_stream) = (queue.is_shared(), queue.is_stream());
        let Some(consumer) = queue.consumer_mut(key) else {
            return;
        };
        consumer.settling = match is_stream && open.browse {
            true => Settling::BySending,
            false => open.settling,
        };
        consumer.client_session = session;
        consumer.subscription = subscription;
        if session.is_some() && !is_shared {
            queue.exclude_publisher(client_id.filter(|_| open.no_local));
        }
        if open.retained && !is_stream {
            let pattern = open.address.clone();
            self.copies.begin(queue_id, pattern, subscription);
        }
    }

    /// The queue of a new consumer, and the selector that the consumer must apply. A stream's reader applies it instead.
    fn open_source(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        open: &ConsumerOpen,
        selector: Option<Selector>,
        turn: &mut Turn<'_>,
    ) -> Result<(QueueId, BodyAccess, Option<Selector>), Refusal> {
        let Some((address, options)) = router.store.state().stream_in(&open.address) else {
            let (queue, access) = find_source(router, from, open, turn)?;
            return Ok((queue, access, selector));
        };
        let roles = role_filter(router.store, router.clients, from, open, None);
        let request = StreamRequest {
            open,
            address,
            options,
            selector,
            roles,
        };
        let (queue, access) = self.streams.open(
            router.store,
            router.clients,
            router.pages,
            from,
            request,
            turn,
        )?;
        Ok((queue, access, None))
    }

    pub(crate) fn try_open_consumer(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        id: ConsumerId,
        open: &ConsumerOpen,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        if lacks_client_session(router.clients, from, open) {
            return Err(Refusal::Unknown("client session"));
        }
        let client = router.clients.get(from);
        let client = client.ok_or(Refusal::Unknown("client"))?;
        if client.consumers.contains_key(&id) {
            return Err(Refusal::Unknown("free consumer id"));
        }
        if client.consumers.len() >= router.store.settings().limits.consumers {
            return Err(Refusal::LimitReached("consumers of one connection"));
        }
        let session = client.sessions.get(&open.session);
        let stopped = session.is_some_and(|session| session.stopped);
        let selector = Selector::parse(&open.selector)
            .map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        let is_stream = router.store.state().stream_in(&open.address).is_some();
        let (queue_id, access, selector) = self.open_source(router, from, open, selector, turn)?;
        let has_client_session = router.clients.client_session_of(from);
        let queue = router.store.queue(queue_id);
        let own_subscription =
            queue.is_some_and(|it| replaces_selector(router.clients, from, open, it));
        let selector = selector.filter(|_| !own_subscription);
        let roles = role_filter(router.store, router.clients, from, open, selector.as_ref())
            .filter(|_| !is_stream);
        let standby = router
            .store
            .standby_for(router.clients.taker_of(from, open.session), queue_id);
        let queue = router.store.queue_mut(queue_id);
        let queue = queue.ok_or_else(|| Refusal::QueueMissing(open.address.clone()))?;
        // A browser of its own subscription consumes instead, or the messages would stay there forever.
        let is_subscription = open.subscription != Subscription::Existing
            && queue.routing() == RoutingType::Multicast
            && split_fqqn(&open.address).1.is_none();
        if open.browse && !is_subscription && !is_stream {
            let browser = Browser::new(queue_id, open, selector, roles);
            queue.open_browser((from, id), browser);
            register(router, &access, (from, id), queue_id, open, turn);
            return Ok(queue_id);
        }
        let max_consumers = queue.options().max_consumers;
        if max_consumers.is_some_and(|max| queue.consumers().len() >= max as usize) {
            return Err(Refusal::MaxConsumers(queue.name().clone()));
        }
        // An MQTT session's own messages are kept out of its queue instead, where they would stay forever.
        let no_local =
            open.no_local && !is_stream && (has_client_session.is_none() || queue.is_shared());
        let mut consumer =
            Consumer::new(open.session, selector, no_local, open.priority, open.credit);
        (consumer.roles, consumer.browses) = (roles, open.browse);
        consumer.standby = standby;
        consumer.is_qualified = split_fqqn(&open.address).1.is_some();
        consumer.since = turn.wall().stamp();
        consumer.opened_at = turn.now.monotonic;
        consumer.stopped = stopped;
        let queue = router
            .store
            .queue_mut(queue_id)
            .expect("it was found above");
        queue.open_consumer((from, id), consumer, turn.now.monotonic);
        link_consumer::prepare(router, (from, id), queue_id, turn);
        register(router, &access, (from, id), queue_id, open, turn);
        router.store.set_alarm(queue_id);
        self.start_slow_checks(router.store, queue_id, turn.now.monotonic);
        self.acknowledgement_checks
            .watch(router.store, queue_id, turn.now.monotonic);
        restart_depaging(router.store, queue_id);

        if !is_stream {
            note_opened(router.store, router.clients, (from, id), queue_id);
        }
        Ok(queue_id)
    }
}

/// Whether the queue is the consumer's subscription, whose filter takes the place of its selector. Any other queue with the same
/// filter may hold messages from before it had that.
fn replaces_selector(
    clients: &Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
    queue: &Queue,
) -> bool {
    let is_named = matches!(&open.subscription, Subscription::Named { queue: name, .. } if name == queue.name());
    let is_implied = queue.routing() == RoutingType::Multicast
        && open.subscription != Subscription::Existing
        && (split_fqqn(&open.address).1.is_none() || queue.record().auto_created);
    (is_named && queue.is_configured())
        || ((is_named || is_implied) && *queue.record().filter == *filter_for(clients, from, open))
}

/// Adds a new consumer or browser to its connection, and logs it.
fn register(
    router: &mut Router<'_>,
    _: &BodyAccess,
    key: ConsumerKey,
    queue: QueueId,
    open: &ConsumerOpen,
    turn: &mut Turn<'_>,
) {
    let (store, clients) = (&mut *router.store, &mut *router.clients);
    if let Some(client) = clients.get_mut(key.0) {
        client.consumers.insert(key.1, queue);
        client.no_local |= open.no_local;
    }
    if open.no_local {
        store.keep_origin(key.0);
    }
    log_consumer(store, clients, key, queue, Change::Opened, turn);
}

fn note_opened(store: &mut Store, clients: &Clients, key: ConsumerKey, queue: QueueId) {
    let consumer = store.queue(queue).and_then(|it| it.consumers().get(&key));
    let announced = consumer.filter(|_| clients.role(key.0).is_announced());
    let announced = announced.and_then(|it| Subscriber::of(store.state(), queue, it));
    store.note(Fact::ConsumerOpened(key, queue, announced));
}

/// The filter for a new consumer, if messages can require roles. Cluster members and the connections that this broker has made
/// have none: they take a message to its consumer, whose own broker checks the role.
fn role_filter(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
    selector: Option<&Selector>,
) -> Option<Box<RoleFilter>> {
    let properties = Vec::from_iter(
        store
            .settings()
            .management
            .role_properties()
            .map(str::to_owned),
    );
    if properties.is_empty()
        || clients.role(from).is_outgoing()
        || clients.is_member(from, open.session)
    {
        return None;
    }
    let session = clients
        .get(from)
        .and_then(|it| it.sessions.get(&open.session));
    let roles = session.map(|it| it.identity.roles.clone());
    let filter = RoleFilter::new(properties, roles.unwrap_or_default(), selector);
    Some(Box::new(filter))
}

/// Handles a consumer's request for all messages of its queue.
pub(crate) fn make_exclusive(store: &mut Store, clients: &Clients, key: ConsumerKey) {
    if let Some(id) = clients.queue_of(key)
        && let Some(queue) = store.queue_mut(id)
    {
        queue.request_exclusive(key);
        store.mark_dirty(id);
    }
}

/// Closes a consumer. After an orderly close its unsettled messages are released. After a broken connection (`failed`)
/// they count a delivery attempt, so that a message that crashes its consumers ends in the dead-letter address. The
/// broken link of a bridge or a federation is no fault of its messages.
pub(crate) fn close_consumer(
    router: &mut Router<'_>,
    purges: &mut Purges,
    key: ConsumerKey,
    failed: bool,
    turn: &mut Turn<'_>,
) {
    let client = router.clients.get_mut(key.0);
    let Some(queue_id) = client.and_then(|client| client.consumers.remove(&key.1)) else {
        return;
    };
    router.store.spend(BINDING);
    router.clients.unnamed_links.remove(&key);
    log_consumer(
        router.store,
        router.clients,
        key,
        queue_id,
        Change::Closed { failed },
        turn,
    );
    let queue = router.store.queue_mut(queue_id);
    let closed = queue.and_then(|it| Some((it.close_consumer(key)?, it.is_stream())));
    let announced = closed
        .as_ref()
        .filter(|(_, is_stream)| !is_stream && router.clients.role(key.0).is_announced());
    let announced =
        announced.and_then(|(it, _)| Subscriber::of(router.store.state(), queue_id, it));
    router.store.note(Fact::ConsumerClosed(key, announced));
    let Some((mut consumer, is_stream)) = closed else {
        return;
    };
    router.clients.count_forwarded(key.0, &consumer);
    router
        .own
        .system_topics
        .statistics
        .note_closed_consumer(&consumer);
    let unsent = waiting_for_file(router.clients, key, &consumer.unsettled);
    let mut unsettled = consumer.unsettled.drain();
    if failed && let Some(naming) = &consumer.naming {
        link_consumer::keep_in_doubt(router, queue_id, naming, &mut unsettled, turn);
    }
    if is_stream && consumer.client_session.is_some() {
        // Its packets in flight would otherwise count as acknowledgements in a transaction.
        return delete_queue(router.store, router.clients, Some(key.0), queue_id, turn);
    }

    let outcome = if failed && !router.clients.role_of(key.0, consumer.session).is_link() {
        Outcome::Failed
    } else {
        Outcome::Released
    };
    if outcome == Outcome::Failed && unsent > 0 {
        // A client that keeps reconnecting during an outage must not use up their delivery attempts.
        let unsent = Vec::from_iter(unsettled.drain(unsettled.len().saturating_sub(unsent)..));
        settle_messages(
            router,
            Some(key.0),
            queue_id,
            &unsent,
            Outcome::Released,
            false,
            turn,
        );
    }
    leave_queue(
        router,
        purges,
        Some(key.0),
        queue_id,
        unsettled,
        outcome,
        turn,
    );
}

/// How many of a consumer's newest deliveries have not reached its client, because the body of the first is unavailable.
fn waiting_for_file(clients: &Clients, key: ConsumerKey, unsettled: &Unsettled) -> usize {
    let downloads = clients
        .get(key.0)
        .into_iter()
        .flat_map(|it| it.downloads.values());
    let waiting = downloads.filter(|it| it.consumer == key.1 && it.waits_for_file);
    let first = waiting.map(|it| it.delivery).min();
    first.map_or(0, |first| {
        unsettled.deliveries().filter(|it| *it >= first).count()
    })
}

/// Applies `outcome` to the unsettled messages of a consumer that will not resume. If it was the last one, the queue
/// may be deleted or purged.
pub(crate) fn leave_queue(
    router: &mut Router<'_>,
    purges: &mut Purges,
    from: Option<ConnectionId>,
    queue_id: QueueId,
    unsettled: Settled,
    outcome: Outcome,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = router.store.queue_mut(queue_id) else {
        return;
    };
    let last = queue.has_no_consumers();
    let (temporary, purge) = (queue.is_temporary(), queue.options().purge_on_no_consumers);
    let (name, has_ended) = (
        queue.name().clone(),
        queue.has_ended_stream(unsettled.len()),
    );
    if last {
        queue.note_unused(turn.now);
    }
    let shared = router.store.client_sessions().sharing(&name);
    let is_over = last && temporary && shared == 0;
    if has_ended || is_over && !router.cluster.begin_drain(router.store, queue_id, turn.now) {
        delete_queue(router.store, router.clients, from, queue_id, turn);
        return;
    }
    let Some(queue) = router.store.queue_mut(queue_id) else {
        return;
    };
    let unsettled = queue.taken_of(unsettled, outcome);
    settle_messages(router, from, queue_id, &unsettled, outcome, false, turn);
    forget_left_behind(router.store, queue_id);
    if last && purge {
        purges.purge_queue(router.store, queue_id, turn);
    }
    router.store.mark_dirty(queue_id);
}
