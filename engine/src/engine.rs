// SPDX-License-Identifier: Apache-2.0
//! The engine: owns the parts and hands each command to the noun it is about.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use hind_model::command::{Command, ConsumerCommand, SessionCommand, TransactionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::{
    AddressId, ConnectionId, ConsumerId, MessageId, QueueId, Ticket, TransactionId,
};
use hind_model::random::Random;
use hind_model::time::{Instant, Now};
use smallvec::SmallVec;

use crate::address::disk_budget::DiskBudget;
use crate::address::disk_full::FullDisk;
use crate::address::divert::Diverts;
use crate::address::paging::PageWork;
use crate::address::retroactive::Kept;
use crate::client_session::Claims;
use crate::gate::{Gate, Held};
use crate::large_message::LargeMessages;
use crate::management::Management;
use crate::management::facts::NodeRequest;
use crate::notice::{Notice, RateLimitedCondition};
use crate::queue::browse::Browsing;
use crate::queue::consumer::ConsumerKey;
use crate::queue::settle::Departure;
use crate::queue::slow_consumer::SlowChecks;
use crate::recent_map::RecentMap;
use crate::retained::Copies;
use crate::session::blocks::Blocks;
use crate::session::metadata::MetadataCounts;
use crate::session::producer_credit::CreditRequests;
use crate::session::{Client, Session};
use crate::settings::Settings;
use crate::state::State;
use crate::storage::record::{Key, Record};
use crate::storage::{Liveness, Position, Storage};
use crate::terminus::Termini;
use crate::transaction::Branches;

/// What a step of the engine may touch besides itself: the time, the storage (owned by the node, so that live operation,
/// recovery and a standby change durable state in one place), and where to put consequences.
#[derive(Debug)]
pub struct Turn<'a> {
    /// When this happens.
    pub now: Now,
    /// Where records go.
    pub storage: &'a mut Storage,
    /// What clients are told.
    pub events: &'a mut Vec<(ConnectionId, Event)>,
    /// What the log is told.
    pub notices: &'a mut Vec<Notice>,
}

/// Records that become durable together; almost always one or two.
pub(crate) type Unit = SmallVec<[Record; 2]>;

/// How many ids are reserved in the log at a time.
const ID_BLOCK: u64 = 1 << 20;
/// How often in one turn queues are looked at again for what the last look brought about.
const ROUNDS: usize = 4;

/// The message engine of one node.
///
/// *Invariants*: durable state changes only in [`Engine::commit`] (a record is appended, then applied); whatever a
/// client is told waits at the gate for the last position the client caused.
#[derive(Debug)]
pub struct Engine {
    pub(crate) settings: Arc<Settings>,
    pub(crate) state: State,
    pub(crate) gate: Gate,
    /// Each in memory of its own: connections are many, and the map moves them.
    pub(crate) clients: RecentMap<ConnectionId, Box<Client>>,
    pub(crate) transaction_deadlines: BTreeSet<(Instant, ConnectionId, TransactionId)>,
    /// Branches of distributed transactions that are not prepared.
    pub(crate) branches: Branches,
    /// When queues have to be looked at for scheduled messages: at most one time for each, which the queue knows.
    pub(crate) alarms: BTreeSet<(u64, QueueId)>,
    pub(crate) large: LargeMessages,
    pub(crate) random: Random,
    pub(crate) dirty: BTreeSet<QueueId>,
    pub(crate) expired: Vec<(QueueId, MessageId)>,
    next_id: u64,
    pub(crate) expiry_scan: Option<Instant>,
    pub(crate) address_scan: Option<Instant>,
    pub(crate) disk_full: Option<FullDisk>,
    /// The disk space that producers may still use.
    pub(crate) disk_budget: DiskBudget,
    pub(crate) blocks: Blocks,
    /// Full addresses for which somebody waits.
    pub(crate) blocking: BTreeMap<AddressId, Arc<str>>,
    /// Producers that wait for room.
    pub(crate) rooms: CreditRequests,
    /// What sessions say of themselves.
    pub(crate) said: MetadataCounts,
    /// Consumers that want to hear when they have been given everything there is.
    pub(crate) flushes: Vec<(ConsumerKey, Ticket)>,
    /// Browsers that have more to look at.
    pub(crate) browsing: Browsing,
    /// All addresses together have as much in memory as they may.
    pub(crate) global_limit: RateLimitedCondition,
    pub(crate) page_work: PageWork,
    /// Queues that are still to be given copies of retained messages.
    pub(crate) copies: Copies,
    pub(crate) management: Management,
    pub(crate) claims: Claims,
    pub(crate) termini: Termini,
    /// Queues that are being emptied of everything up to a message.
    pub(crate) purges: BTreeMap<QueueId, MessageId>,
    pub(crate) diverts: Diverts,
    pub(crate) slow_checks: SlowChecks,
    /// Queues that are still to be given what their address has kept.
    pub(crate) kept: VecDeque<Kept>,
    pub(crate) failed: bool,
}

impl Engine {
    /// An engine with nothing in it, to be filled by [`Engine::replay`] and started by [`Engine::start`].
    pub fn new(settings: Settings, seed: u64) -> Self {
        let settings = Arc::new(settings);
        Self {
            state: State::new(settings.clone()),
            gate: Gate::default(),
            clients: RecentMap::default(),
            transaction_deadlines: BTreeSet::new(),
            branches: Branches::default(),
            alarms: BTreeSet::new(),
            large: LargeMessages::default(),
            random: Random::new(seed),
            dirty: BTreeSet::new(),
            expired: Vec::new(),
            next_id: 1,
            expiry_scan: None,
            address_scan: None,
            disk_full: None,
            disk_budget: DiskBudget::default(),
            blocks: Blocks::default(),
            blocking: BTreeMap::new(),
            rooms: CreditRequests::default(),
            said: MetadataCounts::default(),
            flushes: Vec::new(),
            browsing: Browsing::default(),
            global_limit: RateLimitedCondition::default(),
            page_work: PageWork::default(),
            copies: Copies::default(),
            management: Management::default(),
            claims: Claims::default(),
            termini: Termini::default(),
            purges: BTreeMap::new(),
            diverts: Diverts::new(settings.wildcard),
            slow_checks: SlowChecks::default(),
            kept: VecDeque::new(),
            failed: false,
            settings,
        }
    }

    /// A record read back from the log.
    pub fn replay(&mut self, record: &Record, live: &mut Liveness) {
        self.state.apply(record, live);
    }

    /// The last intact record of a damaged log has been read back: see [`State::restore_bindings`].
    pub fn salvaged(&mut self, removed: &std::collections::BTreeSet<QueueId>) {
        self.state.restore_bindings(removed, |_| None);
    }

    /// The last record has been read back: what the log still says of things that are gone is forgotten.
    pub fn replayed(&mut self, live: &mut Liveness) {
        self.state.forget_strays(live);
    }

    /// The log has been read back and is durable up to `durable`: deploys what the configuration names and lets
    /// messages be delivered.
    pub fn start(&mut self, durable: Position, turn: &mut Turn<'_>) {
        self.gate.open_to(durable);
        self.management.started = turn.now.wall;
        self.replayed(turn.storage.live());
        self.next_id = self.state.next_free_id();
        self.find_large_files(turn);
        self.state.recount();
        self.state.reserve_acknowledged();
        self.state.release_all(turn.now.wall);
        self.start_paging(turn);
        for queue in self.state.queues.ids() {
            self.set_alarm(queue);
            // Of a last-value queue something may have been replaced and not been removed.
            if self
                .state
                .queues
                .get(queue)
                .is_some_and(|of| of.options.last_value)
            {
                self.mark_dirty(queue);
            }
        }
        self.restart_client_sessions(turn);
        self.delete_temporary_addresses(turn);
        self.settings = self.state.settings();
        self.deploy_all(turn);
        self.expiry_scan = self
            .settings
            .expiry_scan_period
            .map(|period| turn.now.monotonic.after(period));
        self.address_scan = self
            .settings
            .address_queue_scan_period
            .map(|period| turn.now.monotonic.after(period));
    }

    /// Makes what the configuration and operators name and is not there, and deletes what has left the configuration.
    pub(crate) fn deploy_all(&mut self, turn: &mut Turn<'_>) {
        self.deploy(turn);
        self.restore_diverts(turn);
        for address in self.state.addresses.ids() {
            self.keep_for_later(address, turn);
        }
        self.undeploy(turn);
    }

    /// A command of a client.
    pub fn command(&mut self, from: ConnectionId, command: Command, turn: &mut Turn<'_>) {
        if self.failed || !self.clients.contains_key(from) {
            return;
        }
        if self.settings.audit.base || self.settings.audit.resource {
            self.audit_command(from, &command, turn);
        }
        match command {
            Command::Session(
                id,
                SessionCommand::Open {
                    identity,
                    client_id,
                },
            ) => {
                self.open_session(from, id, Session::new(identity, client_id), turn);
            }
            Command::Session(id, SessionCommand::Close(ticket)) => {
                self.close_session(from, id, false, turn);
                self.answer(from, ticket, Ok(()), turn);
            }
            Command::Session(id, SessionCommand::Lose) => self.close_session(from, id, true, turn),
            Command::Session(id, command) => self.steer_session(from, id, command, turn),
            Command::ClientSession(id, command) => self.client_session(from, id, command, turn),
            Command::Send(session, send) => self.send(from, session, send, turn),
            Command::Upload(id, command) => self.upload(from, id, command, turn),
            Command::Download(id, command) => self.download(from, id, command, turn),
            Command::Consumer(id, command) => self.consumer(from, id, command, turn),
            Command::Terminus(id, command) => self.terminus((from, id), command, turn),
            Command::Transaction(id, command) => self.transaction(from, id, command, turn),
            Command::Xa(session, command, ticket) => self.xa(from, session, command, ticket, turn),
            Command::Meet(member) => self.management.errands.push(NodeRequest::Meet(member)),
            Command::Resource(session, resource, ticket) => {
                self.resource(from, session, &resource, ticket, turn)
            }
        }
    }

    fn consumer(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        command: ConsumerCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            ConsumerCommand::Open(open) => self.open_consumer(from, id, &open, turn),
            ConsumerCommand::Reopen(open) => self.reopen_consumer(from, id, &open, turn),
            ConsumerCommand::Credit(credit) => self.add_credit(from, id, credit, turn),
            ConsumerCommand::SetCredit(credit) => self.set_credit(from, id, credit, turn),
            ConsumerCommand::Flush(ticket) => self.flush(from, id, ticket, turn),
            ConsumerCommand::Settle(settle) => self.settle(from, id, settle, turn),
            ConsumerCommand::Decline(delivery) => self.decline(from, id, delivery),
            ConsumerCommand::SettleByDelivery => self.settle_by_delivery((from, id)),
            ConsumerCommand::Close(ticket) => {
                self.close_consumer((from, id), false, turn);
                self.answer(from, ticket, Ok(()), turn);
            }
        }
    }

    fn transaction(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
        command: TransactionCommand,
        turn: &mut Turn<'_>,
    ) {
        let timeout = Some(self.settings.transaction_timeout);
        match command {
            TransactionCommand::Begin(session) => self.begin(from, id, session, timeout, turn),
            TransactionCommand::BeginUntimed(session) => self.begin(from, id, session, None, turn),
            TransactionCommand::Fail(why) => self.fail_transaction(from, id, why),
            TransactionCommand::Withdraw(deliveries) => self.withdraw(from, id, &deliveries),
            TransactionCommand::Commit(ticket) => self.commit_transaction(from, id, ticket, turn),
            TransactionCommand::Rollback(ticket) => {
                self.rollback_transaction(from, id, ticket, turn)
            }
        }
    }

    /// Everything up to `position` is durable: what waited for it becomes visible.
    pub fn durable(&mut self, position: Position, turn: &mut Turn<'_>) {
        self.gate.open_to(position);
        while let Some(held) = self.gate.release() {
            match held {
                Held::Reply(to, event) => turn.events.push((to, event)),
                Held::Enqueue(queue, message) => self.make_ready(queue, message, turn.now),
                Held::Paged(place) => self.show_in_page(place),
                Held::Consumer(key, queue) => self.activate_consumer(key, queue, turn),
                Held::Flush(key, ticket) => self.begin_flush(key, ticket),
                Held::LargeMessage(body) => self.delete_large(body, turn),
            }
        }
    }

    /// Dispatches, and expires what dispatch has found expired. An expired message may be delivered from its expiry address
    /// and a paged one frees capacity, so this takes a few rounds; the rest waits for the next turn.
    pub(crate) fn dispatch_rounds(&mut self, turn: &mut Turn<'_>) {
        for _ in 0..ROUNDS {
            self.dispatch(turn);
            let given = self.read_pages(turn);
            if self.expired.is_empty() && !given {
                break;
            }
            for (queue, message) in std::mem::take(&mut self.expired) {
                self.expire_message(queue, message, turn);
            }
        }
    }

    /// Gives what is ready to those who want it, a portion per queue.
    fn dispatch(&mut self, turn: &mut Turn<'_>) {
        let limit = self.settings.limits.unsettled;
        for id in std::mem::take(&mut self.dirty) {
            let State {
                queues,
                client_sessions,
                ..
            } = &mut self.state;
            let Some(queue) = queues.get_mut(id) else {
                continue;
            };
            let before = turn.events.len();
            let dispatched = queue.dispatch(turn.now.wall, limit, client_sessions, turn.events);
            if self.settings.audit.message {
                self.audit_given(id, before, &dispatched.packets, turn);
            }
            let expired = dispatched.expired.into_iter();
            self.expired.extend(expired.map(|message| (id, message)));
            self.commit(None, &dispatched.records, false, turn);
            self.deliver_packets(dispatched.packets, turn);
            if !dispatched.sent.is_empty() {
                let why = Departure::Acknowledged;
                self.remove(None, id, &dispatched.sent, why, false, turn);
            }
            if !dispatched.replaced.is_empty() {
                let why = Departure::Replaced;
                self.remove(None, id, &dispatched.replaced, why, false, turn);
            }
            if dispatched.unfinished {
                self.dirty.insert(id);
            } else if !self.state.pages.is_empty() {
                self.page_work.wanting.insert(id);
            }
        }
    }

    /// The disk has failed: nothing more is acknowledged or delivered.
    pub fn storage_failed(&mut self, turn: &mut Turn<'_>) {
        self.failed = true;
        self.gate.shut_for_ever();
        self.stop(turn);
    }

    /// Addresses, queues and messages.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// What is held back until it is durable.
    pub fn gate(&self) -> &Gate {
        &self.gate
    }

    /// A number nothing has had before. Reserves a block in the log when the last one is used up.
    pub(crate) fn new_id(&mut self, turn: &mut Turn<'_>) -> u64 {
        if self.next_id >= self.state.id_counter {
            let record = Record::IdCounter(self.next_id + ID_BLOCK);
            turn.storage.append(&record, false, false);
            self.state.apply(&record, turn.storage.live());
        }
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    /// No message has a higher id yet.
    pub(crate) fn last_id(&self) -> MessageId {
        MessageId(self.next_id - 1)
    }

    /// Appends records as one unit and applies them. `sync`: whether their durability needs the disk's word.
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
        if let Some(client) = from.and_then(|from| self.clients.get_mut(from))
            && !unit.is_empty()
        {
            client.last = turn.storage.appended();
        }
    }

    /// What `client` is told next depends on all that was appended so far, whoever caused it: somebody else's send, say,
    /// that made this one a duplicate.
    pub(crate) fn wait_for_everything(&mut self, client: ConnectionId, turn: &Turn<'_>) {
        self.wait_for(client, turn.storage.appended());
    }

    /// What `client` is told next, and what it sends next, is not seen before `position` is durable.
    pub(crate) fn wait_for(&mut self, client: ConnectionId, position: Position) {
        if let Some(client) = self.clients.get_mut(client) {
            client.last = client.last.max(position);
        }
    }

    /// The position after which something caused by `client` may be seen.
    pub(crate) fn last_position(&self, client: ConnectionId) -> Position {
        self.clients
            .get(client)
            .map_or(Position(0), |client| client.last)
    }

    /// Tells a client how its command ended, when everything it caused is durable.
    pub(crate) fn answer(
        &mut self,
        to: ConnectionId,
        ticket: Option<Ticket>,
        end: Result<(), Refusal>,
        turn: &mut Turn<'_>,
    ) {
        let event = match (end, ticket) {
            (Ok(()), None) => return,
            (Ok(()), Some(ticket)) => Event::Done(ticket),
            (Err(refusal), ticket) => Event::Refused(ticket, refusal),
        };
        self.tell(to, event, turn);
    }

    /// Tells a client something, when everything it caused is durable.
    pub(crate) fn tell(&mut self, to: ConnectionId, event: Event, turn: &mut Turn<'_>) {
        let position = self.last_position(to);
        if self.gate.is_open(position) {
            turn.events.push((to, event));
        } else {
            let until = self.gate.hold(position, Held::Reply(to, event));
            self.wait_for(to, until);
        }
    }

    /// Lets a message on a queue be delivered once `position` is durable; what its sender sends next comes after it.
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

    /// Lets a message on a queue be delivered: now, or at its time.
    pub(crate) fn make_ready(&mut self, id: QueueId, message: MessageId, now: Now) {
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        match queue.release(message, now.wall) {
            Some(_) => self.set_alarm(id),
            None => self.mark_dirty(id),
        }
    }

    /// The queue is looked at again when the turn ends.
    pub(crate) fn mark_dirty(&mut self, queue: QueueId) {
        // Often it was the last to be marked.
        if self.dirty.last() != Some(&queue) {
            self.dirty.insert(queue);
        }
    }

    /// Writes again, a little at a time, what is still alive in the oldest part of the log.
    pub(crate) fn clean(&mut self, turn: &mut Turn<'_>) {
        const BYTES_PER_TURN: u64 = 64 * 1024;
        for key in turn.storage.cleaning(BYTES_PER_TURN) {
            if let Key::OpenPage(page) = key {
                self.close_page(page);
            } else if let Some(record) = self.state.record(&key) {
                turn.storage.append(&record, false, false);
            } else {
                turn.storage.live().dead(key);
            }
        }
    }
}
