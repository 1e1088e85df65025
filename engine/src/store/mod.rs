// SPDX-License-Identifier: Apache-2.0
//! The store: the addresses, queues and messages of a broker that serves, and the gate behind which their changes wait.

mod access;
pub(crate) mod causes;
mod changes;
pub(crate) mod chosen;
pub(crate) mod commit;
pub(crate) mod duplicate_id;
pub(crate) mod facts;
mod ids;
mod incarnations;
mod memory;
pub(crate) mod message_log;
pub(crate) mod mirrors;
pub(crate) mod own_address;
mod ownership;
mod page_limit;
pub(crate) mod paged;
mod pending;
pub(crate) mod queue_json;
pub(crate) mod receipts;
pub(crate) mod received_sends;
mod replaced_values;
mod schedule;
mod session_copies;
pub mod state;

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::settings::AddressSettings;
use hind_model::id::{AddressId, ConnectionId, DeliveryId, MessageId, PageId, QueueId, SettingId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::random::Random;
use hind_model::security::permissions::Permission;
use hind_model::settings::Plugins;
use hind_model::time::Now;
use rustc_hash::FxHashMap;

use crate::age::earliest_wall;
use crate::gate::{Gate, Held};
use crate::journal::Level;
use crate::journal::record::{ClusterEntry, Record, Row};
use crate::keys::{ConsumerKey, QueuedMessage};
use crate::settings::ClusteredSettings;
use crate::tracer::Tracer;
use crate::turn::Turn;
use causes::Caused;
use commit::fan_out::FanOut;
use facts::{Fact, Facts};
use mirrors::MirrorWatch;
use pending::Pending;
use state::State;

/// Owns the [`State`], whose durable part changes only by [`Store::commit`] and [`Store::write`]. Other modules read the state,
/// and borrow one queue, address, page or session at a time to change what is volatile.
///
/// The store knows a connection only by its id, and by what that must wait for.
#[derive(Debug)]
pub(crate) struct Store {
    state: State,
    gate: Gate,
    /// The options of the built-in plugins.
    plugins: Plugins,
    /// Whether the notification address has a divert.
    diverts_notifications: bool,
    /// `None` while tracing is off.
    tracer: Option<Box<Tracer>>,
    random: Random,
    /// When the engine began to serve. The [ages](crate::age) of what it has recovered count on from there.
    started: Option<Now>,
    /// The node id that clients and the cluster see.
    node_id: Arc<str>,
    /// An entry for each connection. It is never iterated.
    causes: FxHashMap<ConnectionId, Caused>,
    mirrors: MirrorWatch,
    facts: Facts,
    pending: Pending,
    /// The stored messages that are not on all their queues yet, oldest first.
    fan_outs: VecDeque<FanOut>,
    /// The pages that have received a message in this turn.
    grown_pages: OrderedSet<PageId>,
    /// The addresses that have reached `page-limit-bytes` or `page-limit-messages`.
    at_page_limit: OrderedSet<AddressId>,
    /// Bytes in the unfinished chunks of uploads. They count against `global-max-size`.
    upload_buffers: u64,
    dropped: Dropped,
    /// For each queue of an arriving MQTT session, the queue that takes its new messages meanwhile.
    staging: OrderedMap<QueueId, QueueId>,
    /// The messages in transactions that return to their consumer on rollback, with that consumer and their delivery.
    transacted: OrderedMap<(QueueId, MessageId), (ConsumerKey, DeliveryId)>,
    /// The deliveries that were counted as failed before a hand-over to the peer, each with its former count.
    counted_early: OrderedMap<QueuedMessage, u32>,
    /// When each queue's next scheduled message is due, in ms since 1970. A queue has at most one entry.
    alarms: schedule::Alarms,
    /// The first id and the random number of each stored [incarnation](incarnations), oldest first.
    incarnations: Arc<[(u64, u64)]>,
    next_id: u64,
    /// How many ids before the end of a block the next one is reserved; see [`Store::reserve_ids_ahead`].
    id_margin: u64,
    /// Set by [`Store::separate_ids`]: the highest stored id before it, and the first after it.
    id_gap: Option<(u64, u64)>,
    /// The highest id before the open unit. Only debug assertions keep and read it.
    highest_id_of_whole_units: u64,
}

/// The sums of the addresses' counts of dropped messages, including those of deleted addresses.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dropped {
    pub full: u64,
    pub expired: u64,
    pub dead: u64,
}

impl Store {
    pub(crate) fn new(settings: ClusteredSettings, seed: u64) -> Self {
        Self {
            plugins: settings.management.plugins(),
            state: State::clustered(Arc::new(settings)),
            gate: Gate::default(),
            diverts_notifications: false,
            tracer: None,
            random: Random::new(seed),
            started: None,
            node_id: Arc::default(),
            causes: FxHashMap::default(),
            mirrors: MirrorWatch::default(),
            facts: Facts::default(),
            pending: Pending::default(),
            fan_outs: VecDeque::new(),
            grown_pages: OrderedSet::new(),
            at_page_limit: OrderedSet::new(),
            upload_buffers: 0,
            dropped: Dropped::default(),
            staging: OrderedMap::new(),
            transacted: OrderedMap::new(),
            counted_early: OrderedMap::new(),
            alarms: schedule::Alarms::default(),
            incarnations: Arc::default(),
            next_id: 1,
            id_margin: 0,
            id_gap: None,
            highest_id_of_whole_units: 0,
        }
    }

    pub(crate) fn record_start(&mut self, now: Now) {
        self.started = Some(now);
    }

    /// When the engine began to serve; `None` on a backup.
    pub(crate) fn started(&self) -> Option<Now> {
        self.started
    }

    /// The time of day without the clock's forward steps in this run, for a limit that may end late but not early.
    pub(crate) fn earliest_wall(&self, now: Now) -> u64 {
        earliest_wall(self.started.unwrap_or(now), now)
    }

    /// Commits a record that needs a format level. While the peer may lack that level, the record is applied only in memory.
    pub(crate) fn write_at(
        &mut self,
        level: Level,
        from: Option<ConnectionId>,
        record: Record,
        turn: &mut Turn<'_>,
    ) {
        match turn.storage.allows(level) {
            true => self.write(from, &[record], true, turn),
            false => self.state.apply(&record, turn.storage.live()),
        }
    }

    /// The record that stores a row, and replaces any with its key.
    pub(crate) fn row_record(&mut self, row: Row, time: u64, turn: &mut Turn<'_>) -> Record {
        Record::ClusterEntry(ClusterEntry::new(SettingId(self.new_id(turn)), time, row))
    }

    /// Appends a fact, which the engine passes on after the present command or task.
    pub(crate) fn note(&mut self, fact: Fact) {
        self.facts.push(fact);
    }

    /// Notes a denied permission, to be audited and notified.
    pub(crate) fn note_denied(&mut self, user: Arc<str>, permission: Permission, name: &Arc<str>) {
        let address = split_fqqn(name).0.into();
        self.note(Fact::Denied {
            user,
            permission,
            address,
        });
    }

    #[inline]
    pub(crate) fn has_facts(&self) -> bool {
        !self.facts.is_empty()
    }

    /// The settings that apply to an address, which need not exist.
    pub(crate) fn settings_for(&self, address: &str) -> Arc<AddressSettings> {
        match self.state.addresses.named(address) {
            Some(address) => address.settings.clone(),
            None => State::merged_settings_of(self.state.settings(), address),
        }
    }

    /// Records whether the notification address has a divert.
    pub(crate) fn set_diverts_notifications(&mut self, has_divert: bool) {
        self.diverts_notifications = has_divert;
    }

    /// The notification address, if it has a divert, or a queue other than those of cluster members.
    pub(crate) fn notification_address(&self) -> Option<AddressId> {
        let name = &self.state.settings().management.notification_address;
        let address = self.state.addresses.named(name)?;
        let mut queues = address
            .queues
            .iter()
            .filter_map(|id| self.state.queues.get(*id));
        (self.diverts_notifications || queues.any(|queue| !queue.is_unroutable()))
            .then_some(address.record.id)
    }

    /// The next effect whose position is durable. What exceeds the work budget is left for a later turn.
    #[inline]
    pub(crate) fn next_released(&mut self) -> Option<Held> {
        if self.is_exhausted() {
            self.gate.pause();
            return None;
        }
        let held = self.gate.release()?;
        self.spend(1);
        Some(held)
    }

    /// Gives the new messages of a queue to another, or ends that.
    pub(crate) fn set_staging(
        &mut self,
        queue: QueueId,
        staging: Option<QueueId>,
    ) -> Option<QueueId> {
        match staging {
            Some(staging) => self.staging.insert(queue, staging),
            None => self.staging.remove(&queue),
        }
    }

    /// Notes the consumer and the delivery to which a message returns on rollback.
    pub(crate) fn keep_transacted(
        &mut self,
        message: (QueueId, MessageId),
        delivery: (ConsumerKey, DeliveryId),
    ) {
        self.transacted.insert(message, delivery);
    }

    /// Undoes [`Store::keep_transacted`].
    pub(crate) fn take_transacted(
        &mut self,
        message: (QueueId, MessageId),
    ) -> Option<(ConsumerKey, DeliveryId)> {
        self.transacted.remove(&message)
    }

    pub(crate) fn counted_early_mut(&mut self) -> &mut OrderedMap<QueuedMessage, u32> {
        &mut self.counted_early
    }

    /// Forgets the timer and the transacted messages of a queue that is about to be deleted.
    fn forget_queue(&mut self, id: QueueId) {
        self.clear_alarm(id);
        let transacted = (id, MessageId(0))..=(id, MessageId(u64::MAX));
        while let Some((&key, _)) = self.transacted.range(transacted.clone()).next() {
            self.transacted.remove(&key);
        }
    }

    /// Counts a dropped message in the sum that `of` chooses.
    pub(crate) fn count_dropped(&mut self, of: fn(&mut Dropped) -> &mut u64) {
        *of(&mut self.dropped) += 1;
    }
}
