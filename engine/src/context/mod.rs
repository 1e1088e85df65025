// SPDX-License-Identifier: Apache-2.0
//! The lowest layer of the engine, which every subsystem takes as an argument: durable state, the gate and the connections.

mod audit;
pub(crate) mod audit_commands;
pub(crate) mod audit_messages;
pub(crate) mod callers;
mod clients;
pub(crate) mod denials;
pub(crate) mod facts;
mod memory;
pub(crate) mod mirror_spans;
pub(crate) mod mirror_sync;
pub(crate) mod mirrors;
pub(crate) mod outgoing;
pub(crate) mod own_address;
pub(crate) mod plugin_log;
mod schedule;

pub(crate) mod unfinished;

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::settings::AddressSettings;
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, DeliveryId, MessageId, QueueId, SettingId, Ticket};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::random::Random;
use hind_model::settings::Plugins;
use hind_model::time::Now;

use crate::consumer_key::ConsumerKey;
use crate::gate::{Gate, Held};
use crate::id_map::IndexedMap;
use crate::session::Client;
use crate::session::blocks::Blocks;
use crate::session::reviews::Reviews;
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::storage::Position;
use crate::storage::record::{ClusterEntry, Record, Row};
use crate::tracer::Tracer;
use crate::turn::Turn;
use callers::Callers;
use clients::Checks;
use denials::Denials;
use facts::{Fact, Facts, Subject};
use mirrors::MirrorWatch;
use outgoing::Forwarded;
use unfinished::{Settlements, Waiting};

/// The number of ids that one journal record reserves.
const ID_BLOCK: u64 = 1 << 20;
/// [Separated ids](Context::separate_ids) start at this many for each millisecond since 1970. It exceeds what a broker
/// allocates in that time, and keeps the ids below 2⁵³, which JavaScript can represent.
const IDS_PER_MS: u64 = 1 << 11;

/// The state that all subsystems share, and the only way to change its durable part: [`Context::commit`].
#[derive(Debug)]
pub(crate) struct Context {
    pub settings: Arc<ClusteredSettings>,
    /// The options of the built-in plugins.
    pub plugins: Plugins,
    /// `None` while tracing is off.
    pub tracer: Option<Box<Tracer>>,
    pub state: State,
    pub gate: Gate,
    /// Boxed, because the map moves its values.
    pub clients: IndexedMap<ConnectionId, Box<Client>>,
    /// The connections in `clients` that this broker has made, each with the counts of its closed consumers.
    pub outgoing: OrderedMap<ConnectionId, Forwarded>,
    pub dialled: OrderedSet<ConnectionId>,
    pub facts: Facts,
    pub mirrors: MirrorWatch,
    /// The callers of management queries, which have no connection.
    pub callers: Callers,
    /// The connections whose producers are blocked.
    pub blocks: Blocks,
    pub random: Random,
    /// The node id that clients and the cluster see.
    pub node_id: Arc<str>,
    /// Bytes in the unfinished chunks of uploads. They count against `global-max-size`.
    pub upload_buffers: u64,
    pub dropped: Dropped,
    /// Queues to dispatch from at the end of this turn.
    pub dirty: OrderedSet<QueueId>,
    /// Queues that may need messages from their pages.
    pub to_depage: OrderedSet<QueueId>,
    /// Expired messages that are still to be moved to their expiry address.
    pub expired: VecDeque<(QueueId, MessageId)>,
    /// For each queue of an arriving MQTT session, the queue that takes its new messages meanwhile.
    pub staging: OrderedMap<QueueId, QueueId>,
    /// Logins: each session that opens, and each rejected client.
    pub authentications: Checks,
    /// Permission checks.
    pub authorizations: Checks,
    /// The latest permissions that sessions were denied.
    pub denials: Denials,
    /// The messages in transactions that return to their consumer on rollback, with that consumer and their delivery.
    pub transacted: OrderedMap<(QueueId, MessageId), (ConsumerKey, DeliveryId)>,
    /// Settlements and rollbacks that continue in later turns.
    pub settlements: VecDeque<Settlements>,
    /// The consumers whose permission must be checked again.
    pub reviews: Reviews,
    /// Counts the changes of security settings and of users' rights.
    pub permission_changes: u64,
    /// The connections that wait for jobs.
    waiting: OrderedMap<ConnectionId, Waiting>,
    /// When each queue's next scheduled message is due, in ms since 1970. A queue has at most one entry.
    alarms: OrderedSet<(u64, QueueId)>,
    next_id: u64,
    /// How many ids before the end of a block the next one is reserved; see [`Context::reserve_ids_ahead`].
    id_margin: u64,
    /// Whether [`Context::separate_ids`] has been called.
    has_separate_ids: bool,
}

/// The sums of the addresses' counts of dropped messages, including those of deleted addresses.
#[derive(Debug, Default)]
pub(crate) struct Dropped {
    pub full: u64,
    pub expired: u64,
    pub dead: u64,
}

impl Context {
    pub(crate) fn new(settings: ClusteredSettings, seed: u64) -> Self {
        let settings = Arc::new(settings);
        Self {
            plugins: settings.management.plugins(),
            state: State::clustered(settings.clone()),
            settings,
            tracer: None,
            gate: Gate::default(),
            clients: IndexedMap::default(),
            outgoing: OrderedMap::new(),
            dialled: OrderedSet::new(),
            facts: Facts::default(),
            mirrors: MirrorWatch::default(),
            callers: Callers::default(),
            blocks: Blocks::default(),
            random: Random::new(seed),
            node_id: Arc::default(),
            upload_buffers: 0,
            dropped: Dropped::default(),
            dirty: OrderedSet::new(),
            to_depage: OrderedSet::new(),
            expired: VecDeque::new(),
            staging: OrderedMap::new(),

            denials: Denials::default(),
            authentications: Checks::default(),
            authorizations: Checks::default(),
            transacted: OrderedMap::new(),
            settlements: VecDeque::new(),
            reviews: Reviews::default(),
            permission_changes: 0,
            waiting: OrderedMap::new(),
            alarms: OrderedSet::new(),
            next_id: 1,
            id_margin: 0,
            has_separate_ids: false,
        }
    }

    /// After replay: new ids start above all that the journal may have used.
    pub(crate) fn resume_ids(&mut self) {
        self.next_id = self.state.next_free_id();
    }

    /// Continues with ids that no other run under this node id has used, because other brokers are about to see them.
    ///
    /// The journal alone does not guarantee that: in a split brain, or after a restore from a backup, two runs continue from
    /// one counter. The target of a bridge would then drop a new message as a duplicate, and a member would name the wrong
    /// queue. So the ids start from the time of the first call.
    pub(crate) fn separate_ids(&mut self, wall: u64) {
        if !std::mem::replace(&mut self.has_separate_ids, true) {
            self.next_id = self.next_id.max(wall.saturating_mul(IDS_PER_MS));
        }
    }

    /// After a split brain: skips the ids that the other broker has used, if they are [separated](Self::separate_ids).
    pub(crate) fn skip_ids_of_peer(&mut self, wall: u64) {
        if std::mem::take(&mut self.has_separate_ids) {
            self.separate_ids(wall);
        }
    }

    /// The settings that apply to an address, which need not exist.
    pub(crate) fn settings_for(&self, address: &str) -> Arc<AddressSettings> {
        match self.state.addresses.named(address) {
            Some(address) => address.settings.clone(),
            None => State::merged_settings_of(&self.settings, address),
        }
    }

    /// Allocates an id that has never been used. Reserves a new block in the journal when the last one is used up.
    pub(crate) fn new_id(&mut self, turn: &mut Turn<'_>) -> u64 {
        if self.next_id + self.id_margin >= self.state.id_counter() {
            self.reserve_ids(turn);
        }
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    /// From now on, makes each block of ids durable long before its first id is used. Otherwise a crash could give the id of
    /// a non-durable message to another message, which matters once other brokers remember ids.
    pub(crate) fn reserve_ids_ahead(&mut self, turn: &mut Turn<'_>) {
        if std::mem::replace(&mut self.id_margin, ID_BLOCK / 2) == 0 {
            self.reserve_ids(turn);
        }
    }

    fn reserve_ids(&mut self, turn: &mut Turn<'_>) {
        let record = Record::IdCounter(self.state.id_counter().max(self.next_id + ID_BLOCK));
        turn.storage.append(&record, false, self.id_margin > 0);
        self.state.apply(&record, turn.storage.live());
    }

    /// The record that stores a row, and replaces any with its key.
    pub(crate) fn row_record(&mut self, row: Row, time: u64, turn: &mut Turn<'_>) -> Record {
        Record::ClusterEntry(ClusterEntry::new(SettingId(self.new_id(turn)), time, row))
    }

    /// Appends a fact, which the engine passes on after the present command or task.
    pub(crate) fn note(&mut self, fact: Fact) {
        match &fact {
            Fact::AddressPut {
                record,
                before: None,
                ..
            } => self.mirrors.note_created(Subject::Address(record.id)),
            Fact::QueueCreated { queue, .. } => {
                self.mirrors.note_created(Subject::Queue(queue.record.id))
            }
            _ => {}
        }
        self.facts.push(fact);
    }

    /// An upper bound of all message ids so far.
    pub(crate) fn last_id(&self) -> MessageId {
        MessageId(self.next_id - 1)
    }

    /// Appends records as one unit and applies them. With `sync`, they are durable only after a disk sync.
    pub(crate) fn commit(
        &mut self,
        from: Option<ConnectionId>,
        unit: &[Record],
        sync: bool,
        turn: &mut Turn<'_>,
    ) {
        for (index, record) in unit.iter().enumerate() {
            let more = index + 1 < unit.len();
            turn.storage.append(record, more, sync);
        }
        for record in unit {
            self.state.apply(record, turn.storage.live());
        }
        if self.mirrors.holds.unclaimed.is_some()
            && let Some(client) = from
        {
            self.mirrors.claim_events(client, turn.now.monotonic);
        }
        if let Some(client) = from.and_then(|from| self.clients.get_mut(from))
            && self.gate.delays(unit)
        {
            client.last = turn.storage.appended();
        }
    }

    /// Holds the client's next events until all appended records are durable, including those of other clients: for
    /// example, the send that made this client's send a duplicate.
    pub(crate) fn wait_for_everything(&mut self, client: ConnectionId, turn: &Turn<'_>) {
        self.wait_for(client, turn.storage.appended());
    }

    /// Holds the client's next events, and the messages that it sends next, until `position` is durable.
    pub(crate) fn wait_for(&mut self, client: ConnectionId, position: Position) {
        if let Some(client) = self.clients.get_mut(client) {
            client.last = client.last.max(position);
        }
    }

    /// The position that must be durable before the effects of the client's commands are visible.
    pub(crate) fn last_position(&self, client: ConnectionId) -> Position {
        self.clients
            .get(client)
            .map_or(Position(0), |client| client.last)
    }

    /// Replies to a command through [`Self::send_event`]. A success without a ticket needs no reply.
    pub(crate) fn answer(
        &mut self,
        to: ConnectionId,
        ticket: Option<Ticket>,
        result: Result<(), Refusal>,
        turn: &mut Turn<'_>,
    ) {
        let event = match (result, ticket) {
            (Ok(()), None) => return,
            (Ok(()), Some(ticket)) => Event::Done(ticket),
            (Err(refusal), ticket) => {
                if let Some(client) = self.clients.get_mut(to) {
                    client
                        .first_refusal
                        .get_or_insert_with(|| refusal.clone().into());
                }
                Event::Refused(ticket, refusal)
            }
        };
        self.send_event(to, event, turn);
    }

    /// Sends an event to a client, once its jobs have ended, all records that it has caused are durable, and any
    /// synchronous mirror has them.
    pub(crate) fn send_event(&mut self, to: ConnectionId, event: Event, turn: &mut Turn<'_>) {
        if let Some(waiting) = self.waiting.get_mut(&to) {
            return waiting.replies.push(event);
        }
        if self.mirrors.holds.is_empty() {
            self.send_through_gate(to, event, turn);
        } else if let Some(event) = self.mirrors.holds.pass(to, event) {
            self.send_through_gate(to, event, turn);
        }
    }

    #[inline]
    fn send_through_gate(&mut self, to: ConnectionId, event: Event, turn: &mut Turn<'_>) {
        let position = self.last_position(to);
        if self.gate.is_open(position) {
            turn.events.push((to, event));
        } else {
            let until = self.gate.hold(position, Held::Reply(to, event));
            self.wait_for(to, until);
        }
    }

    /// Makes a message deliverable once `position` is durable. Later messages of its producer stay behind it.
    pub(crate) fn enqueue(
        &mut self,
        from: Option<ConnectionId>,
        queue: QueueId,
        message: MessageId,
        position: Position,
        now: Now,
    ) {
        if self.gate.is_open(position) {
            self.make_ready(queue, message, now);
            return;
        }
        let until = self.gate.hold(position, Held::Enqueue(queue, message));
        if let Some(from) = from {
            self.wait_for(from, until);
        }
    }

    /// Makes a message deliverable, now or at its scheduled time.
    pub(crate) fn make_ready(&mut self, id: QueueId, message: MessageId, now: Now) {
        self.spend(1);
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        match queue.release(message, now.wall) {
            Some(_) => self.set_alarm(id),
            None if !queue.needs_dispatch() && self.state.pages.is_empty() => {}
            None => self.mark_dirty(id),
        }
    }

    /// Marks a queue for dispatch at the end of the turn.
    pub(crate) fn mark_dirty(&mut self, queue: QueueId) {
        // Fast path: the same queue is often marked many times in a row.
        if self.dirty.last() != Some(&queue) {
            self.dirty.insert(queue);
        }
    }
}
