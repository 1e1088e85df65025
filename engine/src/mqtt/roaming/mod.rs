// SPDX-License-Identifier: Apache-2.0
//! Moves an MQTT session to the node that its client connects to. `engine/src/mqtt/roaming/README.md` has the protocol.
//!
//! ```text
//! target                      source                      every other node
//!   Lookup ──────────────────▶  closes the old connection
//!   ◀──────────────────── Offer
//!   Accept ──────────────────▶  Flush ───────────────────▶  routes to the target from now on
//!   ◀─────────── Queued messages   ◀─────────────────── Fence
//!   ◀─────────────── Ready, End
//! ```

mod check;
mod client;
mod control;
mod exchange;
mod fence;
mod lookup;
mod offer;
mod scale_down;
mod source;
mod stored;
mod target;

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ClientSessionId, ConnectionId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::{Instant, Now};

use crate::bindings::delete_queue;
use crate::cluster::Cluster;
use crate::cluster::precedence::allows_moves;
use crate::history::sessions::own_reader;
use crate::journal::record::{Row, SubscriptionRecord, Table};
use crate::mqtt::takeover::WaitingConnect;
use crate::mqtt_state::STAGING;
use crate::routing::Router;
use crate::turn::{Turn, Unit};
use check::Check;
use client::Client;
use control::Control;
use exchange::Exchange;
use source::Source;
use stored::Stage;
use target::Target;

pub(crate) use control::{Envelope, unwrap_message};
pub(crate) use scale_down::SessionHandOver;

/// The [work](crate::work) of one step, beside its records and messages.
const STEP: u64 = 8;
/// How long a flush without a reply holds up the clients that arrive. One that was repeated may be about a finished move.
const FLUSH_WAIT: Duration = Duration::from_secs(3);

/// What the engine must do with the MQTT sessions of this node.
#[derive(Debug)]
pub(crate) enum Action {
    /// No member has denied this CONNECT its client id.
    Admit(WaitingConnect),
    Attach(WaitingConnect),
    /// This connection has not closed in time.
    Disconnect(ConnectionId),
    /// This session has been marked as expired, and must end before a move can take it.
    Expire(ClientSessionId),
}

/// The client ids whose session is being looked for or moved.
///
/// *Invariant*: `timers` has one entry for each of `clients`.
#[derive(Debug, Default)]
pub(crate) struct Roaming {
    clients: OrderedMap<Arc<str>, Box<Client>>,
    timers: OrderedSet<(Instant, Arc<str>)>,
    /// The client ids with a flush that this node cannot answer yet, by its arrival.
    flushes: OrderedSet<(Instant, Arc<str>)>,
    /// This node scales down, and takes no more sessions.
    pub is_leaving: bool,
    is_stopped: bool,
}

impl Roaming {
    /// Continues the moves that the journal lists as unfinished.
    pub fn restore(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        *self = Self::default();
        let rows = router.store.cluster_entries().rows(Table::SessionMoves);
        let mut moves = Vec::from_iter(rows.filter_map(|row| match row.clone() {
            Row::SessionMove {
                client_id,
                state,
                retired,
            } => Some((client_id, state, retired)),
            _ => None,
        }));
        moves.sort_by_key(|(_, it, _)| it.time);
        for (client_id, stored, queues) in moves {
            router.cluster.mqtt.note_claim(stored.time);
            let mut exchange = Exchange::new(router, &client_id, turn);
            let client = self.wake(&client_id, exchange.now());
            match stored.stage {
                Stage::Creating | Stage::Arriving | Stage::Merging => {
                    client.target = Some(Target::resume(stored, &mut exchange))
                }
                _ => client
                    .sources
                    .push(Source::resume(stored, &queues, &mut exchange)),
            }
        }
        if self.clients.is_empty() {
            return;
        }
        // Their subscriptions have ended.
        let staging = router
            .store
            .queues()
            .by_id()
            .filter(|it| it.name().starts_with(STAGING));
        for id in Vec::from_iter(staging.filter(|it| !it.is_internal()).map(|it| it.id())) {
            delete_queue(router.store, router.clients, None, id, turn);
        }
    }

    /// The broker stops serving. Its next start, or its backup, continues the moves.
    pub fn shut_down(&mut self) {
        self.is_stopped = true;
    }

    /// When [`Roaming::proceed`] is due.
    pub fn deadline(&self, cluster: &Cluster, now: Now) -> Option<Instant> {
        match cluster.mqtt.superseded.is_empty() {
            _ if self.is_stopped => None,
            true => self.timers.first().map(|(at, _)| *at),
            false => Some(now.monotonic),
        }
    }

    pub fn has_work(&self, cluster: &Cluster) -> bool {
        !(self.timers.is_empty() && cluster.mqtt.superseded.is_empty() || self.is_stopped)
    }

    /// Returns a CONNECT about whose user no member must be asked.
    pub fn check_owner(
        &mut self,
        router: &mut Router<'_>,
        connect: WaitingConnect,
        turn: &mut Turn<'_>,
    ) -> Option<WaitingConnect> {
        if router.cluster.mqtt.peers.is_empty() {
            return Some(connect);
        }
        let mut exchange = Exchange::new(router, &connect.attach.client_id, turn);
        let Some(check) = Check::begin(&connect, &mut exchange) else {
            return Some(connect);
        };
        self.wake(&exchange.client_id, exchange.now())
            .checks
            .push_back((connect, check));
        None
    }

    /// Returns a CONNECT that need not wait for its session.
    pub fn admit(
        &mut self,
        router: &mut Router<'_>,
        connect: WaitingConnect,
        turn: &mut Turn<'_>,
    ) -> Option<WaitingConnect> {
        if router.cluster.members.is_empty() && self.clients.is_empty() {
            return Some(connect);
        }
        let client_id = connect.attach.client_id.clone();
        let mut exchange = Exchange::new(router, &client_id, turn);
        let is_moving = self
            .clients
            .get(&client_id)
            .map(|it| it.is_moving(&exchange));
        if connect.attach.clean {
            discard_elsewhere(connect.from, &mut exchange);
        } else if is_moving == Some(true)
            || (exchange.session().is_none() || exchange.has_doubtful_packets())
                && exchange.is_enabled()
        {
            self.wake(&client_id, exchange.now())
                .await_session(Some(connect), &mut exchange);
            return None;
        }
        if is_moving.is_some() {
            let client = self.wake(&client_id, exchange.now());
            client.await_session(None, &mut exchange);
            let earlier = client.sources.iter_mut().filter(|_| connect.attach.clean);
            earlier.for_each(|it| it.discard_queues(&mut exchange));
        }
        Some(connect)
    }

    /// Handles a member's message. `unit` has the records of its duplicate id.
    pub fn receive(
        &mut self,
        router: &mut Router<'_>,
        envelope: Envelope,
        from: ConnectionId,
        message: &Message,
        unit: Unit,
        turn: &mut Turn<'_>,
    ) {
        router.cluster.mqtt.note_claim(envelope.time);
        let is_unwanted = self.is_leaving && matches!(envelope.control, Control::Offer(_));
        let is_meant = envelope.to == *router.store.node_id() && !is_unwanted;
        let mut exchange = Exchange::new(router, &envelope.client_id, turn);
        let client = self.wake(&envelope.client_id, exchange.now());
        let mut unit = Some(unit);
        if let Control::Queued(queued) = &envelope.control {
            let target = client
                .target
                .as_ref()
                .filter(|it| it.stored.is(&envelope.from, envelope.time));
            queued.store(
                &envelope.from,
                target,
                from,
                message,
                unit.take().unwrap_or_default(),
                &mut exchange,
            );
        }
        if is_meant {
            client.handle(envelope, &mut exchange);
        }
        router
            .store
            .write(Some(from), &unit.unwrap_or_default(), true, turn);
    }

    /// Takes the steps that are due, until one needs an action or the work budget ends.
    pub fn proceed(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> Option<Action> {
        let now = turn.now.monotonic;
        for claim in std::mem::take(&mut router.cluster.mqtt.superseded) {
            self.wake(&claim.client_id, now)
                .claim(claim.node, claim.user, claim.time, now);
        }
        while !router.store.is_exhausted() && self.timers.first()?.0 <= now {
            let (_, client_id) = self.timers.pop_first()?;
            let client = self.clients.get_mut(&client_id)?;
            let mut exchange = Exchange::new(router, &client_id, turn);
            if let Some(since) = client.oldest_flush() {
                self.flushes.remove(&(since, client_id.clone()));
            }
            while self
                .flushes
                .first()
                .is_some_and(|it| now.since(it.0) >= FLUSH_WAIT)
            {
                self.flushes.pop_first();
            }
            exchange.oldest_flush = self.flushes.first().map(|it| it.0);
            let action = client.proceed(&mut exchange);
            self.flushes
                .extend(client.oldest_flush().map(|it| (it, client_id.clone())));
            client.due = exchange.due;
            router.store.spend(STEP);
            match client.due {
                Some(due) => drop(self.timers.insert((due, client_id))),
                None => drop(self.clients.remove(&client_id)),
            }
            if action.is_some() {
                return action;
            }
        }
        None
    }

    /// A retired queue of this client has got a message or a consumer.
    pub fn note_change(&mut self, client_id: &Arc<str>, now: Instant) {
        self.wake(client_id, now);
    }

    /// The state of a client id, whose next step is then due.
    fn wake(&mut self, client_id: &Arc<str>, now: Instant) -> &mut Client {
        let client = self.clients.entry(client_id.clone()).or_default();
        if client.due.is_none_or(|due| due > now) {
            if let Some(due) = client.due.replace(now) {
                self.timers.remove(&(due, client_id.clone()));
            }
            self.timers.insert((now, client_id.clone()));
        }
        client
    }
}

/// Sends a clean start, durably, to the members that seem to have subscriptions of the client. Its claim reaches only those
/// that are connected.
fn discard_elsewhere(from: ConnectionId, exchange: &mut Exchange<'_, '_>) {
    /// The most bindings that are examined.
    const EXAMINED_MAX: usize = 64;
    let (cluster, prefix) = (
        &*exchange.router.cluster,
        format!("{}.", exchange.client_id),
    );
    let bindings = cluster.bindings.named_with(&prefix).take(EXAMINED_MAX);
    let own = bindings.filter(|it| it.announced.is_durable_subscription_of(&prefix));
    let owners = own.filter_map(|it| {
        Some((
            cluster
                .member_of(it)
                .filter(|it| it.moves_sessions)?
                .node_id
                .clone(),
            it.announced.id,
        ))
    });
    for (node, queue) in OrderedMap::from_iter(owners) {
        exchange.send_for(from, &node, Control::Discard { queue });
    }
}

/// Tells the members that a subscription to a stream ends, because each node that the session has visited keeps an offset for it.
pub(super) fn unsubscribe_elsewhere(
    router: &mut Router<'_>,
    record: &SubscriptionRecord,
    turn: &mut Turn<'_>,
) {
    let Some(client_id) = own_reader(router.store.state(), record) else {
        return;
    };
    let mut exchange = Exchange::new(router, &client_id, turn);
    let members = exchange
        .members()
        .filter(|it| it.moves_sessions && allows_moves(exchange.router.store.settings()));
    for node in Vec::from_iter(members.map(|it| Arc::clone(&it.node_id))) {
        exchange.send(
            &node,
            exchange.cluster_time(),
            Control::Unsubscribed(Arc::clone(&record.queue)),
        );
    }
}
