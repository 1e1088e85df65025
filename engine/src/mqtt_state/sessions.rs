// SPDX-License-Identifier: Apache-2.0
//! The table of MQTT sessions, and how journal records change it.

use std::ops::Bound;
use std::sync::Arc;

use hind_model::client_session::SessionExpiry;
use hind_model::id::{ClientSessionId, ConnectionId, MessageId, PacketId, QueueId, SubscriptionId};
use hind_model::message::Qos;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;
use rustc_hash::FxHashMap;

use super::packets::Packets;
use super::weight;
use crate::age::Age;
use crate::id_map::{IdMap, IndexedMap};
use crate::journal::record::{
    ClientSessionRecord, Flight, Key, Record, SignedWill, SubscriptionRecord,
};
use crate::journal::{Liveness, Position};
use crate::keys::ConsumerKey;

/// The state of one MQTT session.
#[derive(Debug)]
pub struct ClientSession {
    /// The session's id.
    pub id: ClientSessionId,
    /// The client id that owns the session.
    pub client_id: Arc<str>,
    /// Whether the session is persistent: it outlives its connection, and its subscriptions and packets are in the
    /// journal.
    pub kept: bool,
    /// Whether its record is in the journal: it is persistent, or has a will, which must survive a crash of the broker.
    pub(crate) logged: bool,
    /// Its share of the memory of persistent sessions, in bytes.
    weight: u64,
    /// How long it outlives its connection.
    pub expiry: SessionExpiry,
    /// When its client disconnected, ms since 1970; 0 = connected.
    pub left: u64,
    /// The will that has not been published yet.
    pub will: Option<Arc<SignedWill>>,
    /// The packet ids in use.
    pub packets: Packets,
    /// Its connection.
    pub connection: Option<ConnectionId>,
    /// The journal position that its latest delivery waits for.
    pub(crate) given: Position,
    /// Consumers that wait until the client accepts more packets.
    pub(crate) stalled: Vec<(QueueId, ConsumerKey)>,
    /// The age of `left`, once its timers have been set.
    pub(crate) absence: Option<Age>,
    /// When its will is to be sent.
    pub(crate) will_at: Option<Instant>,
    /// When it ends.
    pub(crate) ends_at: Option<Instant>,
    /// When its client last connected, or it arrived from another node, ms since 1970; 0 after a restart.
    pub(crate) claimed_at: u64,
    /// When its client last connected to this broker, ms since 1970; 0 after a restart, and once a mirror has replaced it. Of two
    /// sites, the one with the later time has the current session.
    pub(crate) connected_at: u64,
    /// With a mirror: the last id when this broker last changed the session.
    pub(crate) changed_at: u64,
    /// With a mirror: the last id before the session's latest events.
    pub(crate) announced_at: u64,
    /// Its unfinished moves to or from other nodes. A mirror ends none of its subscriptions meanwhile: messages are on their way.
    pub(crate) moves: u8,
    /// Its client last connected with a clean start.
    pub(crate) is_clean: bool,
}

impl ClientSession {
    /// A session without connection, will or packets.
    pub(crate) fn new(id: ClientSessionId, client_id: Arc<str>, kept: bool) -> Self {
        Self {
            id,
            client_id,
            kept,
            logged: kept,
            weight: 0,
            expiry: SessionExpiry::AT_ONCE,
            left: 0,
            will: None,
            packets: Packets::default(),
            connection: None,
            given: Position(0),
            stalled: Vec::new(),
            absence: None,
            will_at: None,
            ends_at: None,
            claimed_at: 0,
            connected_at: 0,
            changed_at: 0,
            announced_at: 0,
            moves: 0,
            is_clean: false,
        }
    }

    fn alarm(&self) -> Option<Instant> {
        self.will_at.into_iter().chain(self.ends_at).min()
    }

    /// The record of its disconnection, which also stores whether the will is pending.
    pub(crate) fn left_record(&self) -> Record {
        Record::ClientSessionLeft {
            session: self.id,
            at: self.left,
            expiry: self.expiry,
            will: self.will.is_some(),
        }
    }

    /// Its current record. Unless the session is persistent, the record exists only for the will and has no packets.
    pub(crate) fn record(&self) -> ClientSessionRecord {
        let packets = self.kept.then_some(&self.packets);
        ClientSessionRecord {
            id: self.id,
            client_id: self.client_id.clone(),
            expiry: self.expiry,
            left: self.left,
            will: self.will.clone(),
            sent: packets.map(Packets::all_sent).unwrap_or_default(),
            received: packets.map(Packets::all_received).unwrap_or_default(),
            inbound: packets.map(Packets::all_inbound).unwrap_or_default(),
        }
    }
}

/// All MQTT sessions, persistent and transient.
///
/// *Invariants*: `by_client` has every session, at most one per client; `by_filter` has every subscription, at most one
/// per session and filter; `away` has the in-flight messages that are back on their queue for redelivery; `alarms` has
/// the earliest timer of every session that has one.
#[derive(Debug, Default)]
pub struct ClientSessions {
    by_id: IndexedMap<ClientSessionId, Box<ClientSession>>,
    by_client: OrderedMap<Arc<str>, ClientSessionId>,
    subscriptions: IdMap<SubscriptionId, SubscriptionRecord>,
    by_filter: OrderedMap<(ClientSessionId, Arc<str>), SubscriptionId>,
    /// The number of subscriptions of each shared queue.
    sharing: OrderedMap<Arc<str>, usize>,
    pub(crate) away: FxHashMap<(QueueId, MessageId), (ClientSessionId, PacketId)>,
    alarms: OrderedSet<(Instant, ClientSessionId)>,
    /// The estimated size of the persistent sessions and their subscriptions, in bytes.
    memory: u64,
    /// The position of the latest removal of a persistent session. A CONNACK waits for it, so that it never denies a
    /// session that a crash could restore.
    pub(crate) ended: Position,
}

impl ClientSessions {
    /// The session of a client.
    pub fn of_client(&self, client_id: &str) -> Option<&ClientSession> {
        self.get(*self.by_client.get(client_id)?)
    }

    /// The session with this id.
    pub fn get(&self, id: ClientSessionId) -> Option<&ClientSession> {
        self.by_id.get(id).map(|session| &**session)
    }

    pub(crate) fn get_mut(&mut self, id: ClientSessionId) -> Option<&mut ClientSession> {
        self.by_id.get_mut(id).map(|session| &mut **session)
    }

    /// All sessions, ordered by client id.
    pub fn iter(&self) -> impl Iterator<Item = &ClientSession> {
        let ids = self.by_client.values();
        ids.filter_map(|id| self.get(*id))
    }

    /// The sessions from a client id on, ordered by it.
    pub(crate) fn by_client_from<'a>(
        &'a self,
        from: Bound<&str>,
    ) -> impl Iterator<Item = &'a ClientSession> + use<'a> {
        let ids = self.by_client.range::<str, _>((from, Bound::Unbounded));
        ids.filter_map(|(_, id)| self.get(*id))
    }

    /// Whether a message was in flight when its client disconnected, and waits on its queue for redelivery.
    pub(crate) fn is_away(&self, queue: QueueId, message: MessageId) -> bool {
        self.owner_of(queue, message).is_some()
    }

    /// The session to which such a message was in flight.
    pub(crate) fn owner_of(&self, queue: QueueId, message: MessageId) -> Option<ClientSessionId> {
        Some(self.sent_before(queue, message)?.0.id)
    }

    /// The session to which such a message was in flight, and its packet id.
    pub(crate) fn sent_before(
        &self,
        queue: QueueId,
        message: MessageId,
    ) -> Option<(&ClientSession, PacketId)> {
        if self.away.is_empty() {
            return None;
        }
        let (session, packet) = self.away.get(&(queue, message))?;
        Some((self.get(*session)?, *packet))
    }

    /// The estimated size of the persistent sessions and their subscriptions, in bytes.
    pub fn memory(&self) -> u64 {
        self.memory
    }

    /// The number of sessions.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there is no session.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Subscriptions of a session, oldest first.
    pub fn subscriptions_of(&self, id: ClientSessionId) -> Vec<&SubscriptionRecord> {
        let mut all: Vec<_> = self.subscriptions_by_filter(id).collect();
        all.sort_unstable_by_key(|record| record.id);
        all
    }

    /// The subscriptions of a session, sorted by filter.
    pub(crate) fn subscriptions_by_filter(
        &self,
        id: ClientSessionId,
    ) -> impl Iterator<Item = &SubscriptionRecord> {
        let first = (id, Arc::from(""));
        let of = self.by_filter.range(first..);
        let of = of.take_while(move |((session, _), _)| *session == id);
        of.filter_map(|(_, id)| self.subscriptions.get(*id))
    }

    /// The subscription of a session with that filter.
    pub fn subscription(
        &self,
        id: ClientSessionId,
        filter: &Arc<str>,
    ) -> Option<&SubscriptionRecord> {
        let id = self.by_filter.get(&(id, filter.clone()))?;
        self.subscriptions.get(*id)
    }

    /// All subscriptions.
    pub(crate) fn subscriptions(&self) -> impl Iterator<Item = &SubscriptionRecord> {
        self.subscriptions.values()
    }

    /// The sessions with a subscription on this queue, whose name begins with their client id.
    pub(crate) fn subscribers_of(&self, queue: &str) -> impl Iterator<Item = &ClientSession> {
        let prefixes = queue.match_indices('.').map(move |(at, _)| &queue[..at]);
        let named = prefixes.filter_map(|it| self.of_client(it));
        named.filter(move |it| {
            self.subscriptions_by_filter(it.id)
                .any(|it| *it.queue == *queue)
        })
    }

    /// How many stored subscriptions read a shared queue.
    pub fn sharing(&self, queue: &str) -> usize {
        self.sharing.get(queue).copied().unwrap_or(0)
    }

    /// Adds a session that is not in the journal yet.
    pub(crate) fn insert(&mut self, session: ClientSession) {
        self.by_client.insert(session.client_id.clone(), session.id);
        self.by_id.insert(session.id, Box::new(session));
    }

    /// Removes a session, and returns its subscriptions, which are removed too.
    pub(crate) fn remove(&mut self, id: ClientSessionId) -> Vec<SubscriptionRecord> {
        if let Some(session) = self.by_id.remove(id) {
            self.memory -= session.weight;
            self.by_client.remove(&session.client_id);
            if let Some(at) = session.alarm() {
                self.alarms.remove(&(at, id));
            }
            for (_, flight) in session.packets.all_sent() {
                self.forget_away(id, flight);
            }
        }
        let ids: Vec<_> = self.subscriptions_of(id).iter().map(|one| one.id).collect();
        ids.into_iter()
            .filter_map(|id| self.remove_subscription(id))
            .collect()
    }

    fn forget_away(&mut self, session: ClientSessionId, flight: Flight) {
        let key = (flight.queue, flight.message);
        if self.away.get(&key).is_some_and(|(of, _)| *of == session) {
            self.away.remove(&key);
        }
    }

    /// Frees the packet id of a message that left its queue while waiting for redelivery. Returns the session and the
    /// id if the journal must record that.
    pub(crate) fn recall(
        &mut self,
        queue: QueueId,
        message: MessageId,
    ) -> Option<(ClientSessionId, PacketId)> {
        if self.away.is_empty() {
            return None;
        }
        let (id, packet) = self.away.remove(&(queue, message))?;
        let session = self.by_id.get_mut(id)?;
        let flight = session.packets.flight(packet);
        if flight.is_some_and(|flight| flight.qos == Qos::ExactlyOnce) {
            // The client may have the message, so the id stays in use until it reconnects and completes the exchange.
            return None;
        }
        session.packets.completed(packet);
        session.kept.then_some((id, packet))
    }

    /// When the next will or expiry is due.
    pub(crate) fn next_alarm(&self) -> Option<Instant> {
        self.alarms.first().map(|(at, _)| *at)
    }

    /// At most `limit` sessions whose will or expiry is due, earliest first.
    pub(crate) fn due(&self, now: Instant, limit: usize) -> Vec<ClientSessionId> {
        let due = self.alarms.range(..=(now, ClientSessionId(u64::MAX)));
        due.take(limit).map(|(_, id)| *id).collect()
    }

    /// Sets when the session's will is published and when it ends.
    pub(crate) fn set_times(
        &mut self,
        id: ClientSessionId,
        will_at: Option<Instant>,
        ends_at: Option<Instant>,
    ) {
        let Some(session) = self.by_id.get_mut(id) else {
            return;
        };
        let before = session.alarm();
        session.will_at = will_at;
        session.ends_at = ends_at;
        let after = session.alarm();
        if let Some(at) = before {
            self.alarms.remove(&(at, id));
        }
        self.alarms.extend(after.map(|at| (at, id)));
    }

    /// Applies a session, subscription or packet record. `State` applies its effect on messages.
    pub(crate) fn apply(&mut self, record: &Record, live: &mut Liveness) {
        match record {
            Record::ClientSession(record) => self.put(record, live),
            Record::ClientSessionRemoved(id) => {
                for subscription in self.remove(*id) {
                    live.dead(Key::Subscription(subscription.id));
                }
                live.dead(Key::ClientSession(*id));
            }
            Record::ClientSessionLeft {
                session,
                at,
                expiry,
                will,
            } => {
                if let Some(session) = self.by_id.get_mut(*session) {
                    session.left = *at;
                    session.expiry = *expiry;
                    if !will {
                        session.will = None;
                    }
                }
            }
            Record::Subscription(record) => self.put_subscription(record, live),
            Record::SubscriptionRemoved(id) => {
                self.remove_subscription(*id);
                live.dead(Key::Subscription(*id));
            }
            _ => self.apply_packet(record),
        }
    }

    fn apply_packet(&mut self, record: &Record) {
        let (Record::PacketSent { session, .. }
        | Record::PacketAcknowledged { session, .. }
        | Record::PacketCompleted { session, .. }
        | Record::PacketTaken { session, .. }
        | Record::PacketReleased { session, .. }) = record
        else {
            return;
        };
        let Some(of) = self.by_id.get_mut(*session) else {
            // The session's record comes later in the journal, and includes this change.
            return;
        };
        match record {
            Record::PacketSent { packet, flight, .. } => of.packets.put(*packet, *flight),
            Record::PacketAcknowledged {
                packet,
                flight,
                received,
                ..
            } => {
                // The id may have been given to another message since this was written.
                let is_known = of.packets.flight(*packet) == Some(*flight);
                if *received {
                    of.packets.received(*packet);
                } else if is_known {
                    of.packets.completed(*packet);
                }
                self.forget_away(*session, *flight);
            }
            Record::PacketCompleted { packet, .. } => {
                let flight = of.packets.flight(*packet);
                of.packets.completed(*packet);
                if let Some(flight) = flight {
                    self.forget_away(*session, flight);
                }
            }
            Record::PacketTaken { packet, .. } => of.packets.taken(*packet),
            Record::PacketReleased { packet, .. } => of.packets.released(*packet),
            _ => {}
        }
    }

    fn put(&mut self, record: &ClientSessionRecord, live: &mut Liveness) {
        let before = self.by_client.get(&record.client_id).copied();
        if let Some(other) = before.filter(|other| *other != record.id) {
            // Only in replay: an older session of the client, whose removal follows the last copy of its record.
            if other > record.id {
                live.dead(Key::ClientSession(record.id));
                return;
            }
            for subscription in self.remove(other) {
                live.dead(Key::Subscription(subscription.id));
            }
            live.dead(Key::ClientSession(other));
        }
        if !self.by_id.contains_key(record.id) {
            let session = ClientSession::new(record.id, record.client_id.clone(), true);
            self.by_id.insert(record.id, Box::new(session));
        }
        let session = self.by_id.get_mut(record.id).expect("inserted above");
        session.logged = true;
        session.expiry = record.expiry;
        session.left = record.left;
        session.will = record.will.clone();
        if session.kept {
            let before = std::mem::replace(&mut session.weight, weight::of_session(record));
            self.memory = self.memory + session.weight - before;
            let packets = &mut session.packets;
            packets.restore(&record.sent, &record.received, &record.inbound);
        }
        self.by_client.insert(record.client_id.clone(), record.id);
    }

    fn put_subscription(&mut self, record: &SubscriptionRecord, live: &mut Liveness) {
        let key = (record.session, record.subscription.filter.clone());
        if let Some(before) = self.by_filter.insert(key, record.id)
            && before != record.id
        {
            self.unlist(before);
            live.dead(Key::Subscription(before));
        }
        self.unlist(record.id);
        if record.shared {
            *self.sharing.entry(record.queue.clone()).or_default() += 1;
        }
        self.memory += weight::of_subscription(record);
        self.subscriptions.insert(record.id, record.clone());
    }

    /// Removes a subscription from everything but `by_filter`.
    fn unlist(&mut self, id: SubscriptionId) -> Option<SubscriptionRecord> {
        let record = self.subscriptions.remove(id)?;
        self.memory -= weight::of_subscription(&record);
        if record.shared
            && let Some(count) = self.sharing.get_mut(&record.queue)
        {
            *count -= 1;
            if *count == 0 {
                self.sharing.remove(&record.queue);
            }
        }
        Some(record)
    }

    fn remove_subscription(&mut self, id: SubscriptionId) -> Option<SubscriptionRecord> {
        let record = self.unlist(id)?;
        let key = (record.session, record.subscription.filter.clone());
        if self.by_filter.get(&key) == Some(&id) {
            self.by_filter.remove(&key);
        }
        Some(record)
    }

    /// After replay: removes the subscriptions without a session, which has ended earlier.
    pub(crate) fn forget_strays(&mut self, live: &mut Liveness) {
        let strays = self.subscriptions.values();
        let strays = strays.filter(|record| !self.by_id.contains_key(record.session));
        let strays: Vec<SubscriptionId> = strays.map(|record| record.id).collect();
        for id in strays {
            self.remove_subscription(id);
            live.dead(Key::Subscription(id));
        }
    }

    /// The record of a session that is in the journal.
    pub(crate) fn record(&self, id: ClientSessionId) -> Option<ClientSessionRecord> {
        let session = self.by_id.get(id)?;
        session.logged.then(|| session.record())
    }

    /// The record of a subscription.
    pub(crate) fn subscription_record(&self, id: SubscriptionId) -> Option<SubscriptionRecord> {
        self.subscriptions.get(id).cloned()
    }

    /// The durable state as text, one line per session and subscription.
    pub fn lines(&self) -> Vec<String> {
        let logged = self.iter().filter(|session| session.logged);
        let sessions = logged.map(|session| format!("{:?}", session.record()));
        let subscriptions = self.subscriptions.values();
        sessions
            .chain(subscriptions.map(|record| format!("{record:?}")))
            .collect()
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        assert_eq!(self.by_client.len(), self.by_id.len(), "client ids");
        assert_eq!(self.by_filter.len(), self.subscriptions.len(), "filters");
        for session in self.by_id.values() {
            session.packets.check();
            let alarm = session.alarm();
            assert!(
                alarm.is_none_or(|at| self.alarms.contains(&(at, session.id))),
                "{}: alarm",
                session.client_id
            );
            assert!(
                session.left == 0 || session.connection.is_none(),
                "{}: connected, and has left",
                session.client_id
            );
        }
        for ((queue, message), (session, packet)) in &self.away {
            let of = self
                .by_id
                .get(*session)
                .and_then(|of| of.packets.flight(*packet));
            let is_theirs = |flight: Flight| flight.queue == *queue && flight.message == *message;
            assert!(
                of.is_some_and(is_theirs),
                "a message awaits redelivery without a packet id"
            );
        }
        let sessions = self.by_id.values().map(|session| session.weight);
        let subscriptions = self.subscriptions.values().map(weight::of_subscription);
        let memory: u64 = sessions.chain(subscriptions).sum();
        assert_eq!(self.memory, memory, "memory of sessions");
        let shared = self.subscriptions.values().filter(|record| record.shared);
        assert_eq!(
            self.sharing.values().sum::<usize>(),
            shared.count(),
            "shared"
        );
    }
}
