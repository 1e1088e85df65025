// SPDX-License-Identifier: Apache-2.0
//! A move as its target runs it: creates the session, takes its messages, and puts the newer ones behind them.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::queue_options::QueueOptions;
use hind_model::id::{ClientSessionId, ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::time::Instant;

use super::control::{Control, Queued};
use super::exchange::{Exchange, Retry, STALL};
use super::offer::{Offer, ensure_queue};
use super::stored::{Move, Stage};
use crate::bindings::delete_queue;
use crate::cluster::member::{GRACE, Member};
use crate::cluster::precedence::arriving;
use crate::journal::record::{ClientSessionRecord, Flight, QueueRecord, Record};
use crate::mqtt::attach::set_session_timers;
use crate::mqtt::ending::mark_expired;
use crate::mqtt_state::STAGING;
use crate::queue_operation::packet_id::is_reserved;
use crate::routing::cluster::forward::scheduled_time;
use crate::routing::cluster::reroute::replacement;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::turn::Unit;

/// How long a target that a restart has interrupted before its [`Control::Accept`] waits for the offer again. It cannot ask whether the
/// source has given up. Twice the longest pause between offers, so that a CONNECT can still be admitted.
const OFFER_WAIT: Duration = Duration::from_secs(20);

/// How far the source has come. After a restart the target asks again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Progress {
    /// Waits for [`Control::Ready`].
    Accepted,
    /// Waits for [`Control::End`].
    Ready,
    /// Waits for the staging queues to be empty.
    Ended,
}

/// The target's side of one move.
///
/// *Invariant*: until the source has ended, a message that is routed to one of the session's own queues waits on that queue's
/// staging queue.
#[derive(Debug)]
pub(super) struct Target {
    pub stored: Move,
    progress: Progress,
    /// The names of the queues that have the precedence of this move.
    names: Vec<Arc<str>>,
    /// Each queue with its staging queue.
    staging: Vec<(QueueId, QueueId)>,
    retry: Retry,
    /// When the source last sent something.
    heard: Instant,
    /// Since when the client waits only for this node to route as the source does.
    catching_up: Option<Instant>,
}

impl Target {
    /// Begins a move, and creates the session unless the client has one here. [`Target::subscribe`] must follow.
    pub fn begin(
        node: Arc<str>,
        time: u64,
        offer: &Offer<'_>,
        owner: Option<Arc<str>>,
        exchange: &mut Exchange<'_, '_>,
    ) -> Self {
        let (stage, session) = match exchange.session() {
            Some(session) => (Stage::Merging, session.id),
            None => (
                Stage::Creating,
                ClientSessionId(exchange.router.store.new_id(exchange.turn)),
            ),
        };
        exchange
            .router
            .store
            .set_owner(session.0, owner, exchange.turn);
        let stored = Move {
            time,
            node,
            stage,
            session,
        };
        if stage == Stage::Creating {
            let record = ClientSessionRecord {
                id: session,
                client_id: exchange.client_id.clone(),
                ..offer.session.clone()
            };
            stored.store(&[], Some(Record::ClientSession(record)), exchange);
        }
        Self::resume(stored, exchange)
    }

    /// Continues a stored move.
    pub fn resume(stored: Move, exchange: &mut Exchange<'_, '_>) -> Self {
        stored.count(1, exchange);
        if let Some(session) = exchange
            .router
            .store
            .client_sessions_mut()
            .get_mut(stored.session)
        {
            session.claimed_at = session.claimed_at.max(stored.time);
        }
        let mut target = Self {
            stored,
            progress: Progress::Accepted,
            names: Vec::new(),
            staging: Vec::new(),
            retry: Retry::new(exchange.now()),
            heard: exchange.now(),
            catching_up: None,
        };
        if target.is_incomplete() {
            exchange.router.store.client_sessions_mut().set_times(
                target.stored.session,
                None,
                None,
            );
            target.announce_arrival(exchange);
            target.begin_staging(exchange);
        }
        target
    }

    /// Stores the subscriptions, and in a merge the packet ids. [`Target::accept`] must follow.
    pub fn subscribe(&mut self, offer: &Offer<'_>, exchange: &mut Exchange<'_, '_>) {
        let has_added = offer.add_subscriptions(self.stored.session, exchange);
        if self.stored.stage == Stage::Creating {
            return self.announce_arrival(exchange);
        }
        let needs_release = offer.merge_packets(exchange);
        if (has_added || needs_release)
            && exchange.session().is_some_and(|it| it.connection.is_some())
        {
            // A connection opens the subscriptions of its session, and repeats its PUBRELs, only at its start.
            exchange.router.cluster.give_way(
                exchange.router.store,
                exchange.router.clients,
                &exchange.client_id,
                exchange.turn,
            );
        }
    }

    /// Creates the queues. The messages of two sessions have no order to keep, so a merge needs no staging queues.
    pub fn accept(&mut self, offer: &Offer<'_>, exchange: &mut Exchange<'_, '_>) {
        offer.create_queues(exchange);
        if self.stored.stage == Stage::Creating {
            self.stored.stage = Stage::Arriving;
            self.begin_staging(exchange);
        }
        self.stored.store(&[], None, exchange);
    }

    fn announce_arrival(&mut self, exchange: &mut Exchange<'_, '_>) {
        let all = exchange
            .router
            .store
            .client_sessions()
            .subscriptions_by_filter(self.stored.session);
        self.names = all
            .filter(|it| !it.shared && !it.queue.is_empty())
            .map(|it| it.queue.clone())
            .collect();
        for name in &self.names {
            exchange.set_precedence(name, arriving(self.stored.time));
        }
    }

    fn begin_staging(&mut self, exchange: &mut Exchange<'_, '_>) {
        for name in &self.names {
            let Some(queue) = exchange
                .router
                .store
                .queues()
                .named(name)
                .filter(|it| !exchange.router.store.staging().contains_key(&it.id()))
            else {
                continue;
            };
            let options = QueueOptions {
                auto_delete: Some(false),
                ..QueueOptions::default()
            };
            let record = QueueRecord {
                name: format!("{STAGING}{}", queue.id().0).into(),
                options: options.to_record(),
                user: Arc::default(),
                ..queue.record().clone()
            };
            let staging = ensure_queue(&record, exchange);
            if let Some(queue) = exchange.queue_mut(staging) {
                queue.mark_internal();
                queue.close_to_routing();
                queue.begin_hand_over();
            }
            exchange.router.store.set_staging(record.id, Some(staging));
            self.staging.push((record.id, staging));
        }
    }

    /// Whether the client must wait for its messages in flight.
    pub fn is_incomplete(&self) -> bool {
        self.progress == Progress::Accepted && self.stored.stage != Stage::Merging
    }

    /// Whether the client must wait.
    pub fn holds_client(&self) -> bool {
        self.is_incomplete() || self.catching_up.is_some()
    }

    /// Ends the client's wait once this node knows of the subscribers that have moved. Otherwise the client's next message could
    /// go to a retired queue, and overtake an earlier one that the source has routed to the new queue.
    fn catch_up(&mut self, exchange: &mut Exchange<'_, '_>) {
        let Some(since) = self.catching_up else {
            return;
        };
        let is_known = |it: &Member| {
            it.is_listed() || it.is_overdue || it.node_id == self.stored.node && !it.is_connected
        };
        let is_current =
            exchange.members().all(is_known) && exchange.oldest_flush.is_none_or(|it| it > since);
        match is_current || exchange.now().since(since) >= GRACE {
            true => self.catching_up = None,
            false => exchange.poll(since),
        }
    }

    /// Handles a message of the source.
    pub fn handle(&mut self, control: &Control, exchange: &mut Exchange<'_, '_>) {
        self.heard = exchange.now();
        let was_incomplete = self.is_incomplete();
        self.progress = self.progress.max(match control {
            Control::Ready => Progress::Ready,
            Control::End { .. } => Progress::Ended,
            _ => return,
        });
        if was_incomplete && exchange.session().is_some_and(|it| it.connection.is_none()) {
            self.catching_up = Some(exchange.now());
            set_session_timers(
                exchange.router.store,
                self.stored.session,
                exchange.turn.now,
            );
            if *control == (Control::End { is_discarded: true }) {
                mark_expired(exchange.router.store, self.stored.session, exchange.turn);
            }
        }
    }

    /// Takes the next step, and returns whether the move goes on.
    pub fn proceed(&mut self, exchange: &mut Exchange<'_, '_>) -> bool {
        let timeout = match self.stored.stage {
            Stage::Creating => OFFER_WAIT,
            _ => STALL,
        };
        if exchange.is_lost(&self.stored.node) || exchange.now().since(self.heard) >= timeout {
            self.handle(
                &Control::End {
                    is_discarded: false,
                },
                exchange,
            );
        }
        self.catch_up(exchange);
        if self.progress < Progress::Ended {
            if self.retry.is_due(exchange) && self.stored.stage != Stage::Creating {
                exchange.send_if_connected(&self.stored.node, self.stored.time, Control::Accept);
            }
            return true;
        }
        while let Some(&(queue, staging)) = self.staging.last() {
            let route = |it: &mut Exchange<'_, '_>, message: &Message| {
                // Mirrors have had it under the name of its own queue.
                let mut copy = message.clone();
                it.router.store.keep_identity(message, &mut copy);
                let scheduled = scheduled_time(message).filter(|at| *at > it.turn.wall().stamp());
                Placement::moved(
                    it.router.store,
                    copy,
                    queue,
                    scheduled.unwrap_or(0),
                    it.turn,
                )
            };
            if exchange.queue(queue).is_some() && !exchange.drain(staging, route) {
                return true;
            }
            self.staging.pop();
            exchange.router.store.set_staging(queue, None);
            delete_queue(
                exchange.router.store,
                exchange.router.clients,
                None,
                staging,
                exchange.turn,
            );
        }
        if self.catching_up.is_some() {
            return true;
        }
        self.stored.remove(exchange);
        self.names
            .iter()
            .for_each(|name| exchange.set_precedence(name, 0));
        false
    }
}

impl Queued {
    /// Stores a message of a session's queue, atomically with `unit`. Without its move, it goes to wherever its subscription is.
    pub(super) fn store(
        &self,
        source: &str,
        target: Option<&Target>,
        from: ConnectionId,
        wrapped: &Message,
        unit: Unit,
        exchange: &mut Exchange<'_, '_>,
    ) {
        let (message, destination) = self.restore(wrapped);
        let mut change = Change::new(Some(from), true);
        change.write_first(unit);
        let has_ended = target.is_some_and(|it| !exchange.has_session(it.stored.session));
        let session = target.filter(|it| {
            it.is_incomplete() && exchange.session().is_some_and(|it| it.connection.is_none())
        });
        // A shared subscription ends with its last member, wherever that is.
        let is_own = destination.queue.starts_with(&*exchange.client_id);
        let (router, turn) = (&mut exchange.router, &mut *exchange.turn);
        let (state, cluster) = (router.store.state(), &*router.cluster);
        let local = state
            .queues()
            .named(&destination.queue)
            .filter(|it| *it.address_name() == destination.address);
        let local = local
            .filter(|it| !has_ended || it.is_shared())
            .map(|it| it.id());
        let is_elsewhere = |id: &QueueId| {
            cluster.bindings.get(*id).is_some_and(|it| {
                !it.announced.cluster_name.ends_with(source) || it.announced.precedence >= 0
            })
        };
        let remote = || {
            cluster
                .substitute(state, &destination, &message)
                .filter(|id| target.is_none() && is_elsewhere(id))
        };
        let (Some(queue), Some(target), Some((packet, qos))) =
            (local, session.filter(|_| !has_ended), self.packet)
        else {
            // The other broker of a split pair may have the session, or a merge has brought it back to the source.
            let has_moved_on = is_own && state.drained().has_name(&destination.queue);
            let is_kept = target.is_none() && (cluster.may_be_split() || has_moved_on);
            let copy = local
                .or_else(remote)
                .or_else(|| is_kept.then(|| replacement(router, &destination, turn)))
                .and_then(|id| router.plan_move(&message, id, turn));
            change.place_all(copy);
            return router.store.commit(&mut change, turn);
        };
        let session = target.stored.session;
        let copy = Placement::onto(router.store, message, &[queue], turn).mirrored_as_moved();
        let flight = Flight {
            queue,
            message: copy.message.id,
            qos,
            place: None,
        };
        let is_held = (router.store.queue(queue)).is_some_and(|it| is_reserved(it, flight));
        change.place(if is_held {
            copy.held()
        } else {
            copy.in_memory()
        });
        change.write_last([Record::PacketSent {
            session,
            packet,
            flight,
        }]);
        router.store.commit(&mut change, turn);
        router
            .store
            .set_away((queue, flight.message), (session, packet));
        if let Some(queue) = router.store.queue_mut(queue).filter(|_| is_held) {
            queue.reserve(flight.message);
        }
    }
}
