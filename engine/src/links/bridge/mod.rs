// SPDX-License-Identifier: Apache-2.0
//! Core bridges, cluster bridges and broker connections: when and where to connect (manual, chapters Core Bridges and Clusters).
//!
//! Messages do not pass through here. The protocol machine of each connection consumes from the bridge's queue like a client.

mod cluster;
mod deploy;
mod downstream;
mod endpoint;
mod link;
mod log;
mod scale_down;
mod site;
mod site_control;
mod target;
mod trouble;

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::outgoing::{OutgoingId, Report, Request};
use hind_model::time::Instant;
use hind_model::topology::Member;

use crate::clients::Clients;
use crate::clients::outgoing::Forwarded;
use crate::keys::LinkAttempt;
use crate::routing::Router;
use crate::turn::Turn;
use crate::work::BINDING;
use endpoint::Discovered;

pub(crate) use endpoint::{Endpoint, group_name, static_connectors};
pub(crate) use link::{Bridge, Control};
pub(crate) use scale_down::{Departed, announced};
pub(crate) use target::Target;
pub(crate) use trouble::Trouble;

/// The most messages of one queue that may be sent and not durably acknowledged, over all of its bridges. The target's cache
/// of duplicate ids must hold as many.
const IN_FLIGHT_MAX: u32 = 4_096;

/// Identifies a bridge for as long as it exists.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct BridgeId(u64);

/// All bridges of an active broker. A Core bridge with a `concurrency` of *n* is *n* bridges.
///
/// *Invariants*: a bridge has at most one connection; it makes the next only after the messages of the last have returned to
/// the queue, so that they keep their order; `next_due` is not later than any bridge's deadline.
#[derive(Debug, Default)]
pub(crate) struct Bridges {
    all: OrderedMap<BridgeId, Bridge>,
    /// The bridge of each attempt that has not ended.
    attempts: OrderedMap<u64, BridgeId>,
    /// The last number of a bridge or an attempt.
    count: u64,
    next_due: Option<Instant>,
    /// Requests that the node has not taken yet.
    requests: Vec<Request>,
    discovered: Discovered,
    /// A bridge with a discovery group has come or gone, and the node has not been told.
    has_group_change: bool,
    /// The other nodes of the cluster.
    members: Arc<[Member]>,
    /// Whether the cluster bridges are still to be compared with `members`.
    is_stale: bool,
    /// The indexes of the cluster connections that an operator has stopped.
    stopped_connections: OrderedSet<usize>,
    /// The members that have scaled down, until their messages are redirected.
    departed: Vec<Departed>,
    downstreams: downstream::Downstreams,
    /// Whether the broker serves, and is not stopping.
    is_running: bool,
}

impl Bridges {
    /// The broker has become active.
    pub(crate) fn start(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        self.is_running = true;
        self.is_stale = !self.members.is_empty();
        for connection in &Arc::clone(router.store.settings()).cluster.connections {
            router.notify_of_component("CLUSTER_CONNECTION_STARTED", &connection.name, turn);
        }
    }

    /// The broker stops serving. Open connections close on [`Event::Stopping`], like those of clients.
    pub(crate) fn shut_down(&mut self) {
        (self.is_running, self.is_stale, self.next_due) = (false, false, None);
        for bridge in self.all.values_mut().filter(|it| it.connection().is_none()) {
            bridge.hang_up(&mut self.requests);
        }
    }

    /// When [`Bridges::expire`] is due.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.next_due
    }

    /// Whether the node must call [`Bridges::take_requests`].
    pub(crate) fn has_requests(&self) -> bool {
        !self.requests.is_empty() || self.has_group_change
    }

    /// Takes the requests for the host.
    pub(crate) fn take_requests(&mut self) -> impl Iterator<Item = Request> {
        self.requests.drain(..)
    }

    /// Whether the discovery groups in use have changed since the last call.
    pub(crate) fn take_group_change(&mut self) -> bool {
        std::mem::take(&mut self.has_group_change)
    }

    /// The bridges that have not been removed, the oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (BridgeId, &Bridge)> {
        let all = self.all.iter().map(|(id, bridge)| (*id, bridge));
        all.filter(|(_, bridge)| bridge.control != Control::Removed)
    }

    /// A bridge by its id.
    pub(crate) fn get(&self, id: BridgeId) -> Option<&Bridge> {
        self.all.get(&id)
    }

    /// Connects the bridges whose pause is over, and ends the connections that have not finished in time.
    pub(crate) fn expire(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.next_due.is_none_or(|at| at > now) {
            return;
        }
        let is_due = |bridge: &Bridge| bridge.due.is_some_and(|at| at <= now);
        let due = self.all.iter().filter(|(_, bridge)| is_due(bridge));
        for id in Vec::from_iter(due.map(|(id, _)| *id)) {
            router.store.spend(BINDING + self.all.len() as u64 / 16);
            self.on_due(id, router, turn);
            if router.store.is_exhausted() {
                break;
            }
        }
        self.reschedule();
    }

    /// Handles a report from the machine of a connection.
    pub(crate) fn report(
        &mut self,
        router: &mut Router<'_>,
        attempt: LinkAttempt,
        report: Report,
        turn: &mut Turn<'_>,
    ) {
        let id = self
            .attempts
            .get(&attempt.number)
            .filter(|_| self.is_running);
        let Some(bridge) = id.and_then(|id| self.all.get_mut(id)) else {
            if matches!(report, Report::Opened) {
                turn.events.push((attempt.connection, Event::Stopping));
            }
            return;
        };
        match report {
            Report::Opened => bridge.opened(router.store, router.clients, attempt.connection, turn),
            Report::Established { node_id, is_hind } => {
                bridge.established(router.store, router.cluster, node_id, is_hind, turn);
                self.reschedule();
            }
            Report::Topology(member) | Report::TopologyInGroup(member, _) => {
                bridge.topology(member)
            }
            Report::Notification(properties) => {
                if let Some((index, node)) = bridge.served_member() {
                    router.remote_notification(index, &node, &properties, turn);
                }
            }
            Report::Leaving { scale_down_to } => {
                if let Some((index, node)) = bridge.served_member() {
                    router.cluster.member_stops(index, &node);
                }
                bridge.leaving(scale_down_to);
            }
            Report::LoginRefused(why) => bridge.refused(why),
            Report::Caveat(caveat) => bridge.caveat(caveat, turn),
            Report::StepDone | Report::QueueRefused { .. } => {}
        }
    }

    /// An outgoing connection is gone, and its unsettled messages are back on their queue.
    pub(crate) fn connection_closed(
        &mut self,
        router: &mut Router<'_>,
        connection: ConnectionId,
        forwarded: Forwarded,
        turn: &mut Turn<'_>,
    ) {
        let mut all = self.all.iter_mut();
        if let Some((&id, bridge)) = all.find(|(_, it)| it.last_connection == Some(connection))
            && let Some(reason) = bridge.closed(forwarded)
        {
            self.end_attempt(router, id, reason, turn);
        }
    }

    /// The host reports the end of an attempt. It takes effect after the connection's last report, which may be deferred.
    pub(crate) fn ended(
        &mut self,
        router: &mut Router<'_>,
        number: u64,
        reason: String,
        turn: &mut Turn<'_>,
    ) {
        if let Some(&id) = self.attempts.get(&number)
            && let Some(reason) = self.all.get_mut(&id).and_then(|it| it.defer_end(reason))
        {
            self.end_attempt(router, id, reason, turn);
        }
    }

    fn end_attempt(
        &mut self,
        router: &mut Router<'_>,
        id: BridgeId,
        reason: String,
        turn: &mut Turn<'_>,
    ) {
        self.attempts.retain(|_, of| *of != id);
        if let Some(bridge) = self.all.get_mut(&id).filter(|_| self.is_running) {
            bridge.ended(router.store, router.clients, router.cluster, reason, turn);
            self.review_member(id, router, turn);
            self.reschedule();
        }
    }

    /// A discovery group has found or lost a broker.
    pub(crate) fn discovered(&mut self, group: &Arc<str>, address: Arc<str>, is_there: bool) {
        if self.discovered.update(group, address, is_there) && is_there {
            for bridge in self.all.values_mut() {
                if bridge.target.discovery_group() == Some(&**group) {
                    bridge.retry_at_once();
                }
            }
            self.reschedule();
        }
    }

    /// Carries out an operator's request to start, stop, pause or resume a bridge.
    pub(crate) fn control(
        &mut self,
        router: &mut Router<'_>,
        id: BridgeId,
        control: Control,
        turn: &mut Turn<'_>,
    ) {
        if let Some(bridge) = self.all.get_mut(&id) {
            bridge.set_control(router, control, &mut self.requests, turn);
        }
        self.reschedule();
    }

    fn add(&mut self, bridge: Bridge) -> BridgeId {
        self.count += 1;
        self.all.insert(BridgeId(self.count), bridge);
        BridgeId(self.count)
    }

    fn on_due(&mut self, id: BridgeId, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let Some(queue) = self.all.get(&id).map(|it| Arc::clone(&it.queue)) else {
            return;
        };
        let is_blocked = self.has_predecessor(id, &queue, router.clients);
        let share = self.share_of(&queue);
        let Some(bridge) = self.all.get_mut(&id) else {
            return;
        };
        bridge.due = None;
        if bridge.has_attempt() {
            return bridge.attempt_due(router.store, router.clients, &mut self.requests, turn);
        }
        if is_blocked {
            return bridge.postpone(turn.now.monotonic);
        }
        self.count += 1;
        let attempt = OutgoingId::Engine(self.count);
        match bridge.dial(router.store, attempt, share, &self.discovered, turn) {
            Some(dial) => {
                self.attempts.insert(self.count, id);
                self.requests.push(Request::Dial(Box::new(dial)));
            }
            None => self.review_member(id, router, turn),
        }
    }

    /// Whether an earlier connection on the queue may still hold messages: the bridge's own, or one that is finishing.
    fn has_predecessor(&self, id: BridgeId, queue: &str, clients: &Clients) -> bool {
        // A connection to another site has no queue of its own, and follows only its namesake.
        let site = self.all.get(&id).filter(|_| queue.is_empty());
        let is_related =
            |it: &Bridge| *it.queue == *queue && site.is_none_or(|of| of.name == it.name);
        let mut on_queue = self.all.iter().filter(|(_, it)| is_related(it));
        on_queue.any(|(other, it)| {
            let is_open = it
                .last_connection
                .is_some_and(|it| clients.role(it).is_outgoing());
            is_open && (*other == id || !it.has_attempt() || it.is_ending())
        })
    }

    /// How many messages each bridge of a queue may have in flight.
    fn share_of(&self, queue: &str) -> u32 {
        let bridges = self.iter().filter(|(_, it)| *it.queue == *queue).count();
        (IN_FLIGHT_MAX / u32::try_from(bridges.max(1)).unwrap_or(u32::MAX)).max(1)
    }

    /// Forgets the removed bridges whose connection has ended, and finds the next deadline.
    fn reschedule(&mut self) {
        self.all.retain(|_, it| {
            it.control != Control::Removed || it.has_attempt() || it.last_connection.is_some()
        });
        let due = self.all.values().filter_map(|bridge| bridge.due);
        self.next_due = due.min().filter(|_| self.is_running);
    }
}
