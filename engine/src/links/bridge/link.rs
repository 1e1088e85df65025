// SPDX-License-Identifier: Apache-2.0
//! One bridge: its connection, and its retries.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::backoff::Backoff;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{Caveat, Dial, Order, OutgoingId, Request};
use hind_model::time::Instant;
use hind_model::topology::Member;

use super::endpoint::{Discovered, Endpoint};
use super::log::{FailureLog, STABLE_AFTER};
use super::site::FollowedPair;
use super::target::{Configured, KnownNode, Target};
use super::trouble::Refusals;
use crate::clients::Clients;
use crate::clients::outgoing::Forwarded;
use crate::cluster::Cluster;
use crate::notice::Notice;
use crate::notice::bridge::BridgeEvent;
use crate::notice::site::SiteEvent;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// A deadline that has always passed.
const AT_ONCE: Option<Instant> = Some(Instant::from_nanos(0));

/// The pause of a cluster bridge grows up to this while its member accepts connections and no bridge, as Hind 0.1.0 does.
const REJECTED_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The rejected attempts before that pause begins to grow. A backup rejects some while it takes over.
const REJECTED_GRACE: u32 = 10;
/// The most topology updates that are kept until the other broker has named its node.
const UPDATES_MAX: usize = 1_000;

/// What an operator, or the end of its attempts, has made of a bridge.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Control {
    /// It connects and forwards.
    Started,
    /// It stays connected, and takes no messages.
    Paused,
    /// It has no connection, until it is started.
    Stopped,
    /// It has used up its attempts.
    GivenUp,
    /// It is forgotten when its connection has ended.
    Removed,
}

/// One connection attempt.
#[derive(Debug)]
struct Attempt {
    id: OutgoingId,
    endpoint: Endpoint,
    in_flight_max: u32,
    /// The messages that earlier attempts had confirmed.
    confirmed_before: u64,
    connection: Option<ConnectionId>,
    /// When the other broker accepted it.
    established: Option<Instant>,
    /// This broker has asked for its end.
    is_ending: bool,
    is_leaving: bool,
    refusal: Option<String>,
    /// Why it has ended, while the engine still works through the connection's commands.
    end: Option<String>,
    /// The topology updates that preceded [`Attempt::established`].
    updates: Vec<Member>,
}

/// One Core bridge, cluster bridge or connection to another site.
///
/// *Invariant*: `due` is the time of the next attempt if there is none; otherwise the limit for finishing it, or the time at
/// which it counts as stable.
#[derive(Debug)]
pub(crate) struct Bridge {
    pub name: Arc<str>,
    pub queue: Arc<str>,
    pub target: Target,
    pub control: Control,
    /// A connection to another site is to run whenever it holds its lock, if it has one.
    pub is_enabled: bool,
    /// Why it is not connected.
    pub last_error: Option<String>,
    pub(super) due: Option<Instant>,
    /// The latest connection, until the engine has closed it.
    pub(super) last_connection: Option<ConnectionId>,
    pub(super) refusals: Refusals,
    attempt: Option<Attempt>,
    /// The addresses that are still to be tried without a pause.
    round: VecDeque<Endpoint>,
    /// The rounds that have failed since it was last connected or started.
    failures: u32,
    /// The attempts since then that reached a broker, which did not accept the bridge.
    rejections: u32,
    has_connected: bool,
    /// The sums of its closed connections; `unconfirmed` is that of the last one that forwarded.
    forwarded: Forwarded,
    log: FailureLog,
    pair: FollowedPair,
}

impl Bridge {
    pub(super) fn new(name: Arc<str>, queue: Arc<str>, target: Target) -> Self {
        Self {
            is_enabled: matches!(&target, Target::Site(it) if it.auto_start),
            name,
            queue,
            target,
            control: Control::Stopped,
            last_error: None,
            due: None,
            last_connection: None,
            refusals: Refusals::default(),
            attempt: None,
            round: VecDeque::new(),
            failures: 0,
            rejections: 0,
            has_connected: false,
            forwarded: Forwarded::default(),
            log: FailureLog::default(),
            pair: FollowedPair::default(),
        }
    }

    /// The address of the broker that has accepted the bridge.
    pub fn connected_to(&self) -> Option<&Arc<str>> {
        let attempt = self.attempt.as_ref()?;
        attempt.established.map(|_| &attempt.endpoint.address)
    }

    /// The connection of the current attempt.
    pub fn connection(&self) -> Option<ConnectionId> {
        self.attempt.as_ref()?.connection
    }

    /// The messages that it has sent, and those that were confirmed.
    pub fn forwarded(&self, store: &Store, clients: &Clients) -> Forwarded {
        let live = self
            .last_connection
            .map(|it| clients.forwarded_by(store, it));
        self.forwarded.plus(live.unwrap_or_default())
    }

    /// Whether the target has confirmed a message of the current attempt.
    pub(super) fn has_confirmation(&self, store: &Store, clients: &Clients) -> bool {
        let confirmed = self.forwarded(store, clients).acknowledged;
        (self.attempt.as_ref()).is_some_and(|it| confirmed > it.confirmed_before)
    }

    pub(super) fn has_attempt(&self) -> bool {
        self.attempt.is_some()
    }

    pub(super) fn is_ending(&self) -> bool {
        self.attempt.as_ref().is_some_and(|it| it.is_ending)
    }

    fn wants_connection(&self) -> bool {
        matches!(self.control, Control::Started | Control::Paused)
    }

    /// The cluster connection and node of a cluster bridge, while the router knows that node.
    pub(super) fn served_member(&self) -> Option<(usize, Arc<str>)> {
        match &self.target {
            Target::Member(it) if self.wants_connection() => {
                Some((it.index, Arc::clone(&it.member.node_id)))
            }
            _ => None,
        }
    }

    fn notice(&self, event: BridgeEvent, turn: &mut Turn<'_>) {
        turn.notices.push(match &self.target {
            Target::Site(it) => {
                Notice::Site(Box::new(SiteEvent::Connection(Arc::clone(it), event)))
            }
            _ => Notice::Bridge(Arc::clone(&self.name), event),
        });
    }

    /// Sends an order to the machine of the connection, if there is one.
    pub(super) fn order(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        order: Order,
        turn: &mut Turn<'_>,
    ) {
        if let Some(connection) = self.connection() {
            clients.send_event(store, connection, Event::Outgoing(Box::new(order)), turn);
        }
    }

    /// Starts, stops, pauses, resumes or removes the bridge.
    pub(super) fn set_control(
        &mut self,
        router: &mut Router<'_>,
        control: Control,
        requests: &mut Vec<Request>,
        turn: &mut Turn<'_>,
    ) {
        let (before, was_wanted) = (self.control, self.wants_connection());
        if before == control || before == Control::Removed {
            return;
        }
        self.control = control;
        match (was_wanted, self.wants_connection()) {
            (false, true) => {
                (self.failures, self.rejections) = (0, 0);
                (self.log, self.refusals) = Default::default();
                self.retry_at_once();
            }
            (true, true) => {
                let order = Order::Pause(control == Control::Paused);
                self.order(router.store, router.clients, order, turn);
            }
            (true, false) => self.finish(router.store, router.clients, requests, turn),
            (false, false) => return,
        }
        if matches!(self.target, Target::Member(_)) {
            return;
        }
        let kind = match control {
            Control::Started => "BRIDGE_STARTED",
            _ => "BRIDGE_STOPPED",
        };
        if matches!(self.target, Target::Configured(_)) {
            router.notify_of_component(kind, &self.name, turn);
        }
        match control {
            Control::Started => {}
            Control::Paused => self.notice(BridgeEvent::Paused, turn),
            _ => self.notice(BridgeEvent::Stopped, turn),
        }
    }

    /// Ends the pause before the next attempt, which begins with the first address.
    pub(super) fn retry_at_once(&mut self) {
        if self.attempt.is_none() && self.wants_connection() {
            self.round.clear();
            self.due = AT_ONCE;
        }
    }

    pub(super) fn postpone(&mut self, now: Instant) {
        self.due = Some(now.after(Backoff::MIN));
    }

    /// Ends the connection after the messages in flight are confirmed.
    fn finish(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        requests: &mut Vec<Request>,
        turn: &mut Turn<'_>,
    ) {
        match &mut self.attempt {
            None => self.due = None,
            Some(attempt) if attempt.is_ending => {}
            Some(attempt) if attempt.established.is_some() => {
                attempt.is_ending = true;
                self.due = Some(turn.now.monotonic.after(self.target.finish_timeout()));
                self.order(store, clients, Order::Finish, turn);
            }
            Some(_) => self.hang_up(requests),
        }
    }

    /// Ends the connection at once.
    pub(super) fn hang_up(&mut self, requests: &mut Vec<Request>) {
        if let Some(attempt) = &mut self.attempt {
            attempt.is_ending = true;
            self.due = None;
            requests.push(Request::HangUp(attempt.id));
        }
    }

    /// Reconnects if the connection may have more messages in flight than `share`.
    pub(super) fn limit_in_flight(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        share: u32,
        requests: &mut Vec<Request>,
        turn: &mut Turn<'_>,
    ) {
        if (self.attempt.as_ref()).is_some_and(|it| it.in_flight_max > share) {
            self.finish(store, clients, requests, turn);
        }
    }

    /// The member of a cluster bridge has been announced anew; `moved_to` is its active broker, if that has changed.
    pub(super) fn follow(&mut self, moved_to: Option<&Arc<str>>, requests: &mut Vec<Request>) {
        self.rejections = 0;
        match (&self.attempt, moved_to) {
            (None, _) => self.retry_at_once(),
            (Some(attempt), Some(active)) if attempt.endpoint.address != *active => {
                self.hang_up(requests);
            }
            (Some(_), _) => {}
        }
    }

    /// The deadline of the current attempt has passed.
    pub(super) fn attempt_due(
        &mut self,
        store: &Store,
        clients: &Clients,
        requests: &mut Vec<Request>,
        turn: &mut Turn<'_>,
    ) {
        if self.is_ending() {
            let live = self.connection().map(|it| clients.forwarded_by(store, it));
            let unconfirmed = live.unwrap_or_default().unconfirmed;
            self.notice(BridgeEvent::FinishTimedOut { unconfirmed }, turn);
            self.hang_up(requests);
        } else if let Some(address) = self.connected_to().cloned() {
            self.notice(BridgeEvent::Connected { address }, turn);
        }
    }

    /// Begins an attempt at the next address. `None`: there is nothing to connect to, or nothing to forward from.
    pub(super) fn dial(
        &mut self,
        store: &Store,
        id: OutgoingId,
        in_flight_max: u32,
        discovered: &Discovered,
        turn: &mut Turn<'_>,
    ) -> Option<Dial> {
        if !self.queue.is_empty() && store.queues().named(&self.queue).is_none() {
            self.await_queue(turn);
            return None;
        }
        if self.round.is_empty() {
            self.round = self.target.round(store, discovered, self.failures);
            self.pair.prefer(&self.target, &mut self.round);
        }
        let Some(endpoint) = self.round.pop_front() else {
            self.await_discovery(turn);
            return None;
        };
        let dial = Dial {
            id,
            address: Arc::clone(&endpoint.address),
            parameters: Arc::clone(&endpoint.parameters),
            credentials: self.target.credentials(store.settings()),
            timeouts: self.target.timeouts(),
            task: self.target.task(store, &self.name, in_flight_max),
        };
        self.attempt = Some(Attempt {
            id,
            endpoint,
            in_flight_max,
            confirmed_before: self.forwarded.acknowledged,
            connection: None,
            established: None,
            is_ending: false,
            is_leaving: false,
            refusal: None,
            end: None,
            updates: Vec::new(),
        });
        Some(dial)
    }

    fn await_queue(&mut self, turn: &mut Turn<'_>) {
        self.last_error = Some(format!("its queue {} does not exist", self.queue));
        let queue = Arc::clone(&self.queue);
        let event = BridgeEvent::QueueMissing { queue };
        if matches!(self.target, Target::Configured(_)) && self.log.is_new(&event) {
            self.notice(event, turn);
        }
        self.due = Some(
            turn.now
                .monotonic
                .after(Backoff::from(self.target.retry()).pause(0)),
        );
    }

    /// The first round finds a discovery group empty as a rule, so that one is neither logged nor counted.
    fn await_discovery(&mut self, turn: &mut Turn<'_>) {
        let group = self.target.discovery_group().unwrap_or_default();
        let (address, reason) = (format!("discovery group {group}"), "no broker was found");
        if self.last_error.is_some() {
            return self.failed(address.into(), reason.to_owned(), false, turn);
        }
        self.last_error = Some(format!("{address}: {reason}"));
        self.due = Some(turn.now.monotonic.after(STABLE_AFTER));
    }

    pub(super) fn opened(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        if let Some(attempt) = &mut self.attempt {
            attempt.connection = Some(from);
            self.last_connection = Some(from);
        }
        if matches!(self.target, Target::Site(_)) {
            clients.mark_site_link(from);
        }
        if self.control == Control::Paused {
            self.order(store, clients, Order::Pause(true), turn);
        }
        // Message ids become duplicate ids, so none may be used again after a crash. And the acknowledgements of the previous
        // connection must be durable before this one displaces their ids from the target's cache.
        store.reserve_ids_ahead(turn);
        store.wait_for_everything(from, turn);
    }

    pub(super) fn established(
        &mut self,
        store: &mut Store,
        cluster: &mut Cluster,
        node_id: Option<Arc<str>>,
        is_hind: bool,
        turn: &mut Turn<'_>,
    ) {
        let Some(attempt) = self.attempt.as_mut().filter(|it| !it.is_ending) else {
            return;
        };
        attempt.established = Some(turn.now.monotonic);
        let (endpoint, updates) = (
            attempt.endpoint.clone(),
            std::mem::take(&mut attempt.updates),
        );
        let address = Arc::clone(&endpoint.address);
        if self.rejections > 0 {
            self.refusals = Refusals::default();
        }
        (self.failures, self.rejections, self.has_connected) = (0, 0, true);
        self.last_error = None;
        self.round.clear();
        let unconfirmed = std::mem::take(&mut self.forwarded.unconfirmed);
        match &mut self.target {
            Target::Site(site) => self.pair.connected(site, node_id, endpoint, &updates),
            Target::Member(target) => {
                target.leaves = None;
                let node = &target.member.node_id;
                cluster.set_member_connected(store, target.index, node, true, is_hind, turn);
            }
            Target::Configured(target) => {
                let before = target.node.take();
                let is_other = before.as_ref().is_some_and(|it| it.id != node_id);
                let same = before.filter(|_| !is_other);
                let node = target.node.insert(KnownNode {
                    id: node_id,
                    endpoint,
                    pair: same.map(|it| it.pair).unwrap_or_default(),
                });
                updates.iter().for_each(|member| node.learn(member));
                if is_other && unconfirmed > 0 && target.deployment.duplicate_detection {
                    self.notice(BridgeEvent::OtherNode { unconfirmed }, turn);
                }
            }
        }
        match self.log.is_flapping() {
            true => self.due = Some(turn.now.monotonic.after(STABLE_AFTER)),
            false => self.notice(BridgeEvent::Connected { address }, turn),
        }
    }

    /// A topology update from the other broker. A cluster bridge relies on this node's topology instead.
    pub(super) fn topology(&mut self, member: Member) {
        let Some(attempt) = &mut self.attempt else {
            return;
        };
        match (&mut self.target, attempt.established) {
            (Target::Member(_), _) => {}
            (
                Target::Configured(Configured {
                    node: Some(node), ..
                }),
                Some(_),
            ) => node.learn(&member),
            (Target::Site(_), Some(_)) => self.pair.learn(&member),
            _ if attempt.updates.len() < UPDATES_MAX => attempt.updates.push(member),
            _ => {}
        }
    }

    pub(super) fn leaving(&mut self, scale_down_to: Option<Arc<str>>) {
        let Some(attempt) = self.attempt.as_mut().filter(|it| it.established.is_some()) else {
            return;
        };
        attempt.is_leaving = true;
        if let Target::Member(target) = &mut self.target {
            target.leaves = Some(scale_down_to);
        }
    }

    pub(super) fn caveat(&mut self, caveat: Caveat, turn: &mut Turn<'_>) {
        let event = BridgeEvent::Caveat(caveat);
        if self.log.is_new(&event) {
            self.notice(event, turn);
        }
    }

    pub(super) fn refused(&mut self, why: String) {
        if let Some(attempt) = &mut self.attempt {
            attempt.refusal = Some(why);
        }
    }

    /// Keeps the reason for the end of an attempt whose connection the engine has not closed yet. Otherwise returns it.
    pub(super) fn defer_end(&mut self, reason: String) -> Option<String> {
        match &mut self.attempt {
            Some(attempt) if attempt.connection.is_some() && self.last_connection.is_some() => {
                attempt.end = Some(reason);
                None
            }
            _ => Some(reason),
        }
    }

    /// The engine has closed the connection. Returns the reason that [`Bridge::defer_end`] has kept.
    pub(super) fn closed(&mut self, forwarded: Forwarded) -> Option<String> {
        self.last_connection = None;
        self.forwarded = self.forwarded.plus(forwarded);
        self.attempt.as_mut()?.end.take()
    }

    /// The attempt has ended: logs that, and decides when the next one begins.
    pub(super) fn ended(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        cluster: &mut Cluster,
        reason: String,
        turn: &mut Turn<'_>,
    ) {
        self.count_refusal(store, clients, &reason);
        let Some(attempt) = self.attempt.take() else {
            return;
        };
        self.due = None;
        if let Some((index, node)) = self.served_member()
            && attempt.established.is_some()
        {
            cluster.set_member_connected(store, index, &node, false, false, turn);
        }
        if attempt.is_ending {
            return self.retry_at_once();
        }
        let address = attempt.endpoint.address;
        let Some(since) = attempt.established else {
            self.rejections += u32::from(attempt.connection.is_some());
            // Without messages for it, a member that cannot be reached is the concern of the topology alone.
            let queue = store.queues().named(&self.queue);
            let is_harmless = matches!(self.target, Target::Member(_))
                && queue.is_none_or(|it| store.message_count(it.id()) == 0);
            let refusal = attempt.refusal.map(|why| format!("login refused: {why}"));
            return self.failed(address, refusal.unwrap_or(reason), is_harmless, turn);
        };
        let (now, is_orderly) = (turn.now.monotonic, attempt.is_leaving);
        self.last_error = Some(format!("{address}: {reason}"));
        if self.log.lost(now.since(since)) {
            let event = BridgeEvent::Lost {
                address,
                reason,
                is_orderly,
            };
            self.notice(event, turn);
        }
        match self.target.retry().reconnect_attempts {
            Some(0) => self.give_up(turn),
            _ => self.due = Some(now.after(Backoff::from(self.target.retry()).pause(0))),
        }
    }

    /// Counts the attempt that ends, if it has reached the target in vain. Any other end breaks the series.
    fn count_refusal(&mut self, store: &Store, clients: &Clients, reason: &str) {
        let Some(attempt) = &self.attempt else {
            return;
        };
        let has_messages = self.waiting(store) > 0;
        let is_in_vain = match attempt.established {
            Some(_) => has_messages && !self.has_confirmation(store, clients),
            None => attempt.connection.is_some(),
        };
        if is_in_vain && !attempt.is_ending && !attempt.is_leaving {
            let address = &attempt.endpoint.address;
            self.refusals.add(format!("{address}: {reason}"));
        } else {
            self.refusals = Refusals::default();
        }
    }

    /// An address has not accepted the bridge.
    fn failed(
        &mut self,
        address: Arc<str>,
        reason: String,
        is_harmless: bool,
        turn: &mut Turn<'_>,
    ) {
        self.last_error = Some(format!("{address}: {reason}"));
        let event = BridgeEvent::Unreachable {
            address,
            reason,
            is_harmless,
        };
        if self.log.is_new(&event) {
            self.notice(event, turn);
        }
        if !self.round.is_empty() {
            self.due = AT_ONCE;
            return;
        }
        self.failures = self.failures.saturating_add(1);
        let retry = self.target.retry();
        let attempts = match self.has_connected {
            true => retry.reconnect_attempts,
            // As in Artemis, the first attempt is not counted.
            false => retry.initial_attempts.map(|it| it.saturating_add(1)),
        };
        if attempts.is_some_and(|attempts| self.failures >= attempts) {
            return self.give_up(turn);
        }
        let mut wait = Backoff::from(retry).pause(self.failures);
        if is_harmless && !self.has_connected {
            let rejections = self.rejections.saturating_sub(REJECTED_GRACE);
            wait = wait.max(Backoff::doubling(wait, REJECTED_PAUSE_MAX).pause(rejections));
        }
        self.due = Some(turn.now.monotonic.after(wait));
    }

    fn give_up(&mut self, turn: &mut Turn<'_>) {
        self.control = Control::GivenUp;
        let attempts = self.failures;
        self.notice(BridgeEvent::GivenUp { attempts }, turn);
    }
}
