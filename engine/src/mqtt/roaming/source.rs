// SPDX-License-Identifier: Apache-2.0
//! A move as its source runs it: offers the session, sends its messages, and passes on those that arrive late.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::queue_options::QueueOptions;
use hind_model::id::{ClientSessionId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::control::{Control, QueueName, Queued};
use super::exchange::{Exchange, Retry, STALL};
use super::offer;
use super::stored::{Move, Stage};
use crate::bindings::delete_queue;
use crate::cluster::draining::remember_drained;
use crate::cluster::member::GRACE;
use crate::cluster::precedence::{is_shared_address, retired};
use crate::journal::record::Record;
use crate::keys::QueuedMessage;
use crate::mqtt::attach::set_session_timers;
use crate::queue_operation::packet_id::is_reserved;
use crate::store::commit::placement::Placement;
use crate::store::facts::Fact;

/// How long the source still reports a session that has left as present. A lookup may have asked the target before it arrived.
const LINGER: Duration = Duration::from_secs(2);
/// How many messages a step sends although the target's store-and-forward queue is at its window.
const BEYOND_WINDOW: u32 = 8;

/// The source's side of one move.
///
/// *Invariants*: the session has no connection and no timers until the move has ended or is cancelled; a retired queue is
/// deleted only when no member can send to it, or its subscription has ended.
#[derive(Debug)]
pub(super) struct Source {
    pub stored: Move,
    /// The retired queues.
    queues: Vec<(QueueId, QueueName)>,
    /// The members that have sent a fence, and whether it was final.
    fences: OrderedMap<Arc<str>, bool>,
    retry: Retry,
    /// When the target last answered.
    heard: Instant,
    has_sent_ready: bool,
    is_confirmed: bool,
}

impl Source {
    /// Begins to move a disconnected session. A shared queue that others read stays.
    pub fn begin(
        session: ClientSessionId,
        node: Arc<str>,
        time: u64,
        exchange: &mut Exchange<'_, '_>,
    ) -> Self {
        let state = exchange.router.store.state();
        let subscriptions = state.client_sessions().subscriptions_by_filter(session);
        let queues = subscriptions.filter_map(|it| offer::queue_of(state, it));
        let own = queues.filter(|it| {
            it.consumers().is_empty() && state.client_sessions().sharing(it.name()) <= 1
        });
        let queues = Vec::from_iter(OrderedSet::from_iter(own.map(|it| it.id())));
        let stored = Move {
            time,
            node,
            stage: Stage::Offered,
            session,
        };
        stored.store(&queues, None, exchange);
        Self::resume(stored, &queues, exchange)
    }

    /// Continues a stored move.
    pub fn resume(stored: Move, ids: &[QueueId], exchange: &mut Exchange<'_, '_>) -> Self {
        stored.count(1, exchange);
        exchange
            .router
            .store
            .client_sessions_mut()
            .set_times(stored.session, None, None);
        let mut queues = Vec::new();
        for id in ids {
            if let Some(queue) = exchange.queue_mut(*id) {
                queue.begin_hand_over();
                let names = (queue.address_name().clone(), queue.name().clone());
                exchange.set_precedence(&names.1, retired(stored.time));
                exchange
                    .router
                    .cluster
                    .mqtt
                    .retired
                    .insert(*id, exchange.client_id.clone());
                queues.push((*id, names));
            }
        }
        Self {
            stored,
            queues,
            fences: OrderedMap::new(),
            retry: Retry::new(exchange.now()),
            heard: exchange.now(),
            has_sent_ready: false,
            is_confirmed: false,
        }
    }

    /// Whether the session is still on this node.
    pub fn has_session(&self) -> bool {
        matches!(self.stored.stage, Stage::Offered | Stage::Sending)
    }

    /// Whether the target still needs this node.
    pub fn is_unconfirmed(&self) -> bool {
        !self.is_confirmed
    }

    /// Whether the session has only just left.
    pub fn is_recent(&self, now: Instant) -> bool {
        self.stored.stage == Stage::Ended && now.since(self.retry.since) < LINGER
    }

    /// Handles a reply of the target or of another member.
    pub fn handle(&mut self, from: &Arc<str>, control: &Control, exchange: &mut Exchange<'_, '_>) {
        match control {
            Control::Fence { is_final } => {
                *self.fences.entry(from.clone()).or_default() |= is_final
            }
            Control::Done => self.is_confirmed = !self.has_session(),
            Control::Accept => {
                self.heard = exchange.now();
                match self.stored.stage {
                    Stage::Offered => self.enter(Stage::Sending, None, exchange),
                    Stage::Sending => {}
                    _ => self.send_end(exchange),
                }
            }
            _ => {}
        }
    }

    /// Takes the next step, and returns whether the move goes on.
    pub fn proceed(&mut self, exchange: &mut Exchange<'_, '_>) -> bool {
        if self.has_session() && !exchange.has_session(self.stored.session) {
            self.enter(Stage::Discarded, None, exchange);
        }
        self.release_used(exchange);
        let is_lost =
            exchange.is_lost(&self.stored.node) || exchange.now().since(self.heard) >= STALL;
        if self.has_session() && is_lost {
            self.cancel(exchange);
            return false;
        }
        let is_due = self.retry.is_due(exchange);
        match self.stored.stage {
            Stage::Offered if is_due => self.offer(exchange),
            Stage::Offered => {}
            Stage::Sending => self.send(is_due, exchange),
            _ => return self.forward(is_due, exchange),
        }
        true
    }

    /// Keeps the session here, with the messages that have not left.
    pub fn cancel(&mut self, exchange: &mut Exchange<'_, '_>) {
        self.stored.remove(exchange);
        for (id, names) in std::mem::take(&mut self.queues) {
            release(id, &names.1, exchange);
        }
        set_session_timers(
            exchange.router.store,
            self.stored.session,
            exchange.turn.now,
        );
    }

    /// Deletes the retired queues that only this client reads, with their messages.
    pub fn discard_queues(&mut self, exchange: &mut Exchange<'_, '_>) {
        for (id, _) in &self.queues {
            if exchange.queue(*id).is_some_and(|it| {
                QueueOptions::from_record(&it.record().options).max_consumers == Some(1)
            }) {
                delete_queue(
                    exchange.router.store,
                    exchange.router.clients,
                    None,
                    *id,
                    exchange.turn,
                );
            }
        }
    }

    /// Gives up the queues that were deleted, or that a subscription on this node reads again.
    pub fn release_used(&mut self, exchange: &mut Exchange<'_, '_>) {
        let (state, own) = (
            exchange.router.store.state(),
            usize::from(self.has_session()),
        );
        let later = exchange
            .session()
            .filter(|it| it.id != self.stored.session)
            .into_iter();
        let later = later.flat_map(|it| state.client_sessions().subscriptions_by_filter(it.id));
        let later = OrderedSet::from_iter(later.map(|it| &it.queue));
        let mut used = Vec::new();
        self.queues.retain(|(id, (_, name))| {
            let is_stored = later.contains(&name) || state.client_sessions().sharing(name) > own;
            let is_retired = !is_stored
                && state
                    .queues()
                    .get(*id)
                    .is_some_and(|it| it.consumers().is_empty());
            used.extend((!is_retired).then(|| (*id, name.clone(), is_stored)));
            is_retired
        });
        if !used.is_empty() {
            self.store(None, exchange);
        }
        for (id, name, is_stored) in used {
            release(id, &name, exchange);
            if let Some(queue) = exchange.queue_mut(id).filter(|_| !is_stored) {
                queue.end_with_last_consumer();
                exchange.router.store.note(Fact::QueueChanged(id));
            }
        }
    }

    fn store(&self, with: Option<Record>, exchange: &mut Exchange<'_, '_>) {
        let queues = Vec::from_iter(self.queues.iter().map(|it| it.0));
        self.stored.store(&queues, with, exchange);
    }

    fn enter(&mut self, stage: Stage, with: Option<Record>, exchange: &mut Exchange<'_, '_>) {
        (self.stored.stage, self.retry) = (stage, Retry::new(exchange.now()));
        self.store(with, exchange);
        exchange.wake_at(exchange.now());
    }

    fn tell_target(&self, control: Control, exchange: &mut Exchange<'_, '_>) {
        exchange.send_if_connected(&self.stored.node, self.stored.time, control);
    }

    fn offer(&self, exchange: &mut Exchange<'_, '_>) {
        if let Some(session) = exchange.session() {
            self.tell_target(
                Control::Offer(offer::records(exchange.router.store.state(), session)),
                exchange,
            );
        }
    }

    fn send_end(&self, exchange: &mut Exchange<'_, '_>) {
        let is_discarded = self.stored.stage == Stage::Discarded;
        self.tell_target(Control::End { is_discarded }, exchange);
    }

    /// The retired queues that other nodes know.
    fn announced<'a>(
        &'a self,
        exchange: &'a Exchange<'_, '_>,
    ) -> impl Iterator<Item = &'a QueueName> {
        let names = self.queues.iter().map(|(_, names)| names);
        names.filter(|(address, _)| is_shared_address(exchange.router.store.settings(), address))
    }

    fn successor(
        &self,
        (address, name): &QueueName,
        exchange: &Exchange<'_, '_>,
    ) -> Option<QueueId> {
        let state = exchange.router.store.state();
        exchange
            .router
            .cluster
            .successor(state, address, name, retired(self.stored.time))
    }

    /// The members whose messages may still come.
    fn unfenced(&self, exchange: &Exchange<'_, '_>) -> Vec<Arc<str>> {
        let members = exchange
            .members()
            .filter(|it| it.moves_sessions)
            .map(|it| &it.node_id);
        members
            .filter(|node| self.fences.get(*node) != Some(&true))
            .cloned()
            .collect()
    }

    fn flush(&self, exchange: &mut Exchange<'_, '_>) {
        let queues = Vec::from_iter(self.announced(exchange).cloned());
        for node in self.unfenced(exchange) {
            exchange.send_if_connected(&node, self.stored.time, Control::Flush(queues.clone()));
        }
    }

    /// Whether all nodes that can be waited for route past the retired queues, this one included.
    fn is_fenced(&self, exchange: &mut Exchange<'_, '_>) -> bool {
        let waited = exchange.now().since(self.retry.since);
        if waited < GRACE
            && self
                .announced(exchange)
                .any(|it| self.successor(it, exchange).is_none())
        {
            exchange.poll(self.retry.since);
            return false;
        }
        let is_over = |node: &Arc<str>| self.fences.contains_key(node) || exchange.is_lost(node);
        waited >= STALL || exchange.members().all(|it| is_over(&it.node_id))
    }

    fn send(&mut self, is_due: bool, exchange: &mut Exchange<'_, '_>) {
        if is_due {
            self.flush(exchange);
        }
        if exchange
            .member(&self.stored.node)
            .is_none_or(|it| !it.is_connected)
        {
            // The target may end the move meanwhile, and give the session to this node's other broker. It must accept again.
            self.stored.stage = Stage::Offered;
            return;
        }
        let is_fenced = self.is_fenced(exchange);
        let in_flight = self.send_reserved(exchange);
        // The client waits only for its messages in flight, which are the oldest of their queues.
        self.queues.sort_by_key(|(id, _)| !in_flight.contains(id));
        let is_empty = self.send_queues(exchange);
        if is_fenced && is_empty {
            for (_, (_, name)) in &self.queues {
                exchange
                    .router
                    .store
                    .note_retired(&exchange.client_id, name);
            }
            self.enter(
                Stage::Ended,
                Some(Record::ClientSessionRemoved(self.stored.session)),
                exchange,
            );
        } else if is_fenced && in_flight.is_empty() && (is_due || !self.has_sent_ready) {
            self.has_sent_ready = true;
            self.tell_target(Control::Ready, exchange);
        }
    }

    /// Sends the QoS 2 messages in flight from shared queues that stay. Returns the retired queues with messages in flight.
    fn send_reserved(&self, exchange: &mut Exchange<'_, '_>) -> OrderedSet<QueueId> {
        let mut retired = OrderedSet::new();
        for (_, flight) in exchange
            .session()
            .map(|it| it.packets.all_sent())
            .unwrap_or_default()
        {
            let sessions = exchange.router.store.client_sessions();
            let is_waiting =
                sessions.owner_of(flight.queue, flight.message) == Some(self.stored.session);
            let Some(queue) = exchange.queue(flight.queue).filter(|_| is_waiting) else {
                continue;
            };
            let reserved = queue
                .entry(flight.message)
                .filter(|_| is_reserved(queue, flight));
            if queue.is_handed_over() {
                retired.insert(flight.queue);
            } else if let Some(message) = reserved.map(|it| it.message.clone())
                && let Some(copy) = self.route(flight.queue, &message, exchange)
            {
                let router = &mut exchange.router;
                router.store.commit_move(
                    QueuedMessage::new(flight.queue, message.id),
                    copy,
                    exchange.turn,
                );
            }
        }
        retired
    }

    /// Returns whether all queues are empty.
    fn send_queues(&self, exchange: &mut Exchange<'_, '_>) -> bool {
        let member = exchange.router.cluster.find_member(0, &self.stored.node);
        let mut spare = BEYOND_WINDOW;
        self.queues.iter().all(|(id, _)| {
            exchange.drain(*id, |exchange, message| {
                if !exchange.router.cluster.is_below_window(
                    exchange.router.store.state(),
                    member?,
                    1,
                ) {
                    spare = spare.checked_sub(1)?;
                }
                self.route(*id, message, exchange)
            })
        })
    }

    fn route(
        &self,
        id: QueueId,
        message: &Message,
        exchange: &mut Exchange<'_, '_>,
    ) -> Option<Placement> {
        let sent = exchange
            .router
            .store
            .client_sessions()
            .sent_before(id, message.id);
        let sent = sent.filter(|(session, _)| session.id == self.stored.session);
        let queue = exchange.queue(id)?;
        let queued = Queued {
            queue: (queue.address_name().clone(), queue.name().clone()),
            address: message.address.clone(),
            priority: message.priority,
            expiration: message.expiration,
            packet: sent
                .and_then(|(session, packet)| Some((packet, session.packets.flight(packet)?.qos))),
        };
        let envelope =
            exchange.envelope(&self.stored.node, self.stored.time, Control::Queued(queued));
        exchange.route(&self.stored.node, envelope.wrap(message))
    }

    /// Passes late messages on to where the subscription is now. Returns whether the move goes on.
    fn forward(&mut self, is_due: bool, exchange: &mut Exchange<'_, '_>) -> bool {
        self.is_confirmed |= exchange
            .member(&self.stored.node)
            .is_none_or(|it| !it.moves_sessions);
        if is_due && !self.is_confirmed {
            self.send_end(exchange);
        }
        let is_fenced = self.unfenced(exchange).is_empty();
        // A subscription has ended if it is missing from complete lists.
        let is_current = exchange
            .members()
            .all(|it| it.is_listed() || it.is_overdue && it.node_id != self.stored.node);
        for (id, names) in std::mem::take(&mut self.queues) {
            let is_over = match self.successor(&names, exchange) {
                Some(next) => {
                    exchange.drain(id, |it, message| {
                        it.router.plan_move(message, next, it.turn)
                    }) && is_fenced
                }
                // A forgotten target may return with the session.
                None if is_current
                    && exchange.member(&self.stored.node).is_none()
                    && exchange.router.store.message_count(id) > 0 =>
                {
                    let router = &mut exchange.router;
                    router
                        .cluster
                        .begin_stand_in(router.store, id, exchange.turn);
                    release(id, &names.1, exchange);
                    continue;
                }
                None => is_current && leave_to_stand_in(id, &names, exchange),
            };
            // Its deletion would take the mirror's copies of the messages that are still on their way.
            if is_over && !exchange.router.store.must_target_keep(id) {
                // A forgotten node, or the other broker of a split brain, has sent no fence.
                remember_drained(exchange.router.store, id, exchange.turn);
                delete_queue(
                    exchange.router.store,
                    exchange.router.clients,
                    None,
                    id,
                    exchange.turn,
                );
                release(id, &names.1, exchange);
            } else {
                self.queues.push((id, names));
            }
        }
        if is_due && !self.queues.is_empty() {
            self.flush(exchange);
        }
        let goes_on =
            !self.queues.is_empty() || !self.is_confirmed || self.is_recent(exchange.now());
        if !goes_on {
            self.stored.remove(exchange);
        }
        goes_on
    }
}

/// Whether a retired queue without a successor can go. Its session may be at the other broker of a split pair, so its messages go to a
/// stand-in, or wait for the merge.
fn leave_to_stand_in(
    id: QueueId,
    (address, name): &QueueName,
    exchange: &mut Exchange<'_, '_>,
) -> bool {
    let cluster = &*exchange.router.cluster;
    match cluster.remote_stand_in(address, name) {
        Some(next) => exchange.drain(id, |it, message| {
            it.router.plan_move(message, next, it.turn)
        }),
        None => !cluster.may_be_split() || exchange.router.store.message_count(id) == 0,
    }
}

/// Makes a retired queue an ordinary one again, if it exists.
fn release(id: QueueId, name: &Arc<str>, exchange: &mut Exchange<'_, '_>) {
    exchange.router.cluster.mqtt.retired.remove(&id);
    exchange
        .router
        .store
        .end_hand_over(id, exchange.turn.wall());
    // The session may be arriving again.
    if (exchange.router.cluster.mqtt.precedences.get(name)).is_some_and(|it| *it < 0) {
        exchange.set_precedence(name, 0);
    }
}
