// SPDX-License-Identifier: Apache-2.0
//! All durable state, and the only way to change it: [`State::apply`]. The active broker, recovery and a backup apply the same
//! records, so they reach the same state.
//!
//! Compaction can move a queue's record behind its messages. `State` tolerates that, rather than the journal's reader,
//! because a backup that is fed from the middle of a journal needs it too.

mod accessors;
mod arriving;
pub(crate) mod bridge_id_cache;
pub(crate) mod cluster_entries;
pub(crate) mod commit_part;
pub(crate) mod deleted_backlog;
mod digest;
mod drained;
pub mod duplicate_id_cache;
mod fates;
mod files;
pub(crate) mod filters;
mod histories;
mod live_records;
mod logged;
mod lost_bindings;
mod memory;
pub(crate) mod operation;
mod orphans;
mod owners;
mod pause;
pub mod prepared;
mod queues;
pub(crate) mod remote_bindings;
mod retained;
mod settings;

use std::sync::Arc;

use hind_model::address::settings::AddressSettings;
use hind_model::id::{AddressId, LargeId, MessageId, PageId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::mirror::is_mirror_queue;

use crate::address::histories::Histories;
use crate::address::ledger::Ledger;
use crate::address::pages::Pages;
use crate::address::registry::Addresses;
use crate::body_references::References;
use crate::compat::with_released_fields;
use crate::garbage::Garbage;
use crate::journal::Liveness;
use crate::journal::record::{
    AddressRecord, BranchStart, Key, MergedRecord, MessageRecord, MirrorsRecord, PagePlace,
    PageRecord, QueueRecord, Record, Route,
};
use crate::mqtt_state::ClientSessions;
use crate::mqtt_state::retained::Retained;
use crate::queue::Queue;
use crate::settings::runtime::RuntimeSettings;
use crate::settings::store_and_forward::{
    HELD_EVENTS, KEPT, is_store_and_forward, make_lossless, of_held_events, of_mirror,
};
use crate::settings::{ClusteredSettings, Settings};
use crate::wall_time::WallTime;
use crate::work::{BINDING, Work};
use arriving::Arriving;
use bridge_id_cache::is_bridge_cache;
use cluster_entries::ClusterEntries;
use drained::DrainedQueues;
use duplicate_id_cache::DuplicateIdCaches;
use logged::Logged;
use orphans::Orphans;
use owners::Owners;
use prepared::PreparedBranches;
use remote_bindings::StoredBindings;
use settings::MergedSettings;

pub use queues::Queues;

with_released_fields! {
    /// The durable state of a node. The same queues also hold the volatile state: non-durable queues and messages, delivery state
    /// and counters.
    ///
    /// *Invariants*: a message is in `logged` exactly if its record is live in the log; it lists exactly the durable
    /// queues it is on or, while it is in `arriving`, has yet to be put on.
    #[derive(Debug)]
    pub struct State {
        released {
            /// Addresses.
            pub(super) addresses: Addresses,
            /// Queues.
            pub(super) queues: Queues,
            /// The reference counts of large bodies.
            pub(super) large: References,
            /// Pages.
            pub(super) pages: Pages,
            /// Client sessions.
            pub(super) client_sessions: ClientSessions,
            /// The settings that operators have created through management.
            made: RuntimeSettings,
            /// Duplicate ids.
            duplicates: DuplicateIdCaches,
            /// Ids below this one are reserved: they may have been used even if nothing in the log shows them.
            id_counter: u64,
            /// The start of the current epoch.
            branch: Option<BranchStart>,
            /// Retained messages.
            retained: Retained,
            /// Prepared branches of distributed transactions.
            prepared: PreparedBranches,
            /// The progress of the last merge.
            merged: Option<MergedRecord>,
        }
        /// The effective settings: the configuration with the run-time settings applied.
        settings: Arc<ClusteredSettings>,
        /// The configuration alone.
        configured: Arc<ClusteredSettings>,
        /// The merged settings that addresses share.
        merged_settings: MergedSettings,
        highest_id: u64,
        logged: Logged,
        arriving: OrderedMap<MessageId, Arriving>,
        /// Histories.
        #[doc(hidden)]
        pub histories: Histories,
        /// The bindings of other nodes that must be known right after a start.
        remote_bindings: StoredBindings,
        drained: DrainedQueues,
        pub(super) owners: Owners,
        /// What the node stores about other brokers.
        cluster_entries: ClusterEntries,
        pub(super) mirrors: Option<MirrorsRecord>,
        /// The memory of all messages, once `counting` is set.
        memory: Ledger,
        /// The part of it that depaged messages take.
        from_pages: Ledger,
        /// Whether memory is accounted. It is not during replay.
        counting: bool,
        /// The records come from the active broker, and this one has turns in which to clear deleted queues.
        is_replica: bool,
        /// Queues that journal messages refer to and whose own record has not been read yet: compaction can move a record behind
        /// those that depend on it.
        unnamed: OrderedSet<QueueId>,
        orphans: Orphans,
        /// Deleted queues that still have messages in memory.
        deleted_queues: OrderedMap<QueueId, Box<Queue>>,
        /// Queues whose address's record has not come yet, for the same reason.
        unbound: OrderedMap<AddressId, Vec<QueueId>>,
        /// The addresses after this one still have the settings from before a change.
        stale_after: Option<AddressId>,
        /// The work of all subsystems. It is counted here because most of it changes this state.
        pub(super) work: Work,
        pub(super) garbage: Garbage,
    }
}

impl State {
    /// An empty state.
    pub fn new(settings: Arc<Settings>) -> Self {
        Self::clustered(Arc::new(Arc::unwrap_or_clone(settings).into()))
    }

    pub(crate) fn clustered(settings: Arc<ClusteredSettings>) -> Self {
        Self {
            addresses: Addresses::new(settings.wildcard),
            queues: Queues::default(),
            duplicates: DuplicateIdCaches::default(),
            id_counter: 0,
            highest_id: 0,
            branch: None,
            logged: Logged::default(),
            arriving: OrderedMap::new(),
            large: References::default(),
            pages: Pages::default(),
            histories: Histories::default(),
            retained: Retained::new(settings.wildcard),
            client_sessions: ClientSessions::default(),
            prepared: PreparedBranches::default(),
            remote_bindings: StoredBindings::default(),
            drained: DrainedQueues::default(),
            owners: Owners::default(),
            cluster_entries: ClusterEntries::default(),
            mirrors: None,
            merged: None,
            memory: Ledger::default(),
            from_pages: Ledger::default(),
            counting: false,
            is_replica: false,
            unnamed: OrderedSet::new(),
            orphans: Orphans::default(),
            deleted_queues: OrderedMap::new(),
            unbound: OrderedMap::new(),
            stale_after: None,
            work: Work::default(),
            garbage: Garbage::default(),
            merged_settings: MergedSettings::default(),
            made: RuntimeSettings::default(),
            configured: settings.clone(),
            settings,
        }
    }

    /// The number of journal messages that are still on a queue.
    pub fn logged_messages(&self) -> usize {
        self.logged.len()
    }

    /// The ids of the journal messages that are still on a queue, unordered.
    pub fn logged_ids(&self) -> impl Iterator<Item = MessageId> {
        self.logged.ids()
    }

    /// The highest id in the journal.
    pub fn highest_id(&self) -> u64 {
        self.highest_id
    }

    /// The lowest id that cannot have been used.
    pub fn next_free_id(&self) -> u64 {
        self.id_counter.max(self.highest_id + 1)
    }

    /// The effective settings.
    #[inline]
    pub(crate) fn settings(&self) -> &Arc<ClusteredSettings> {
        &self.settings
    }

    /// The merged settings of all matches that apply to an address.
    pub fn merged_settings_of(settings: &ClusteredSettings, address: &str) -> Arc<AddressSettings> {
        let name = settings.lookup_name(address);
        let merged = AddressSettings::merged(settings.address_settings.all(&name));
        Arc::new(match is_store_and_forward(settings, address) {
            true => make_lossless(merged),
            false if address == HELD_EVENTS => of_held_events(merged),
            false if is_mirror_queue(address) || address == KEPT => of_mirror(merged),
            false => merged,
        })
    }

    /// Applies a record. Applying it again changes nothing.
    pub fn apply(&mut self, record: &Record, live: &mut Liveness) {
        self.work.spend(1);
        match record {
            Record::Branch(start) => self.branch = Some(start.clone()),
            Record::Message(record) => self.apply_message(record, live),
            Record::Acknowledge { queue, message } => {
                self.apply_acknowledge(*queue, *message, live)
            }
            Record::DeliveryCount {
                queue,
                message,
                count,
            } => {
                if let Some(on) = self.queues.get_mut(*queue) {
                    on.set_attempts(*message, *count);
                }
            }
            Record::Scheduled { queue, message, at } => {
                if let Some(on) = self.queues.get_mut(*queue) {
                    on.set_delivery_time(*message, *at);
                }
                self.line_up(*queue, *message);
            }
            Record::DuplicateId(record) => {
                let limit = self.id_cache_limit(&record.address);
                self.duplicates.insert(record, limit, |sequence| {
                    live.dead(Key::DuplicateId(sequence))
                });
            }
            Record::DuplicateIdsCleared(address) => self.forget_duplicate_ids(address, live),
            Record::Address(record) => self.put_address(record.clone()),
            Record::AddressRemoved(id) => self.apply_address_removed(*id, live),
            Record::Queue(record) => self.put_queue(record.clone(), true),
            Record::QueueRemoved(id) => {
                if let Some(queue) = self.queues.get(*id) {
                    self.drained.note_deletion(*id, queue.name());
                }
                self.remove_queue(*id, live);
                self.remove_orphan_shares(*id, live);
                live.dead(Key::Queue(*id));
            }
            Record::IdCounter(next) => self.id_counter = self.id_counter.max(*next),
            Record::Synced(_) => {}
            Record::Paged(_)
            | Record::Page(_)
            | Record::PageAcknowledge { .. }
            | Record::PageMark { .. }
            | Record::PagePurged { .. } => self.apply_to_pages(record, live),
            Record::Retained(record) => {
                self.highest_id = self.highest_id.max(record.message.id.0);
                self.apply_retained(&record.message, live);
            }
            Record::RetainedRemoved(id) => self.apply_retained_removed(*id, live),
            Record::Prepared(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.apply_prepared(record, live);
            }
            Record::CommitPart(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.apply_commit_part(record);
            }
            Record::PreparedSend(record) => {
                self.highest_id = self.highest_id.max(record.message.message.id.0);
                self.apply_prepared_send(record);
            }
            Record::PreparedEnded(id) => self.apply_prepared_ended(*id, live),
            Record::Setting(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.apply_setting(record);
            }
            Record::ClusterEntry(_)
            | Record::Mirrors(_)
            | Record::Drained(_)
            | Record::RemoteBinding(_)
            | Record::RemoteBindingRemoved(_) => self.apply_to_cluster(record, live),
            Record::SettingRemoved(id) => self.apply_setting_removed(*id, live),
            Record::History(record) => self.apply_history(record, live),
            Record::Merged(record) => self.merged = Some(*record),
            Record::Owner(record) => self.apply_owner(record),
            Record::PacketAcknowledged { flight, .. } => {
                self.apply_acknowledge(flight.queue, flight.message, live);
                self.client_sessions.apply(record, live);
            }
            Record::ClientSession(_)
            | Record::ClientSessionRemoved(_)
            | Record::ClientSessionLeft { .. }
            | Record::Subscription(_)
            | Record::SubscriptionRemoved(_)
            | Record::PacketSent { .. }
            | Record::PacketCompleted { .. }
            | Record::PacketTaken { .. }
            | Record::PacketReleased { .. } => self.apply_to_sessions(record, live),
        }
    }

    fn apply_to_sessions(&mut self, record: &Record, live: &mut Liveness) {
        match record {
            Record::ClientSession(it) => self.highest_id = self.highest_id.max(it.id.0),
            Record::Subscription(it) => self.highest_id = self.highest_id.max(it.id.0),
            Record::ClientSessionRemoved(id) => self.owners.remove(id.0, live),
            _ => {}
        }
        self.client_sessions.apply(record, live);
    }

    /// Applies a record from the active broker. From now on, deleted queues are cleared over several turns.
    pub(crate) fn follow(&mut self, record: &Record, live: &mut Liveness) {
        self.is_replica = true;
        self.apply(record, live);
    }

    fn apply_address_removed(&mut self, id: AddressId, live: &mut Liveness) {
        self.work.spend(BINDING);
        self.uncharge_address(id);
        let address = self.addresses.get(id);
        self.orphans.has_duplicate_ids |= address.is_none();
        if let Some(name) = address.map(|address| Arc::clone(&address.record.name))
            && !is_bridge_cache(&name)
        {
            self.forget_duplicate_ids(&name, live);
        }
        self.addresses.remove(id);
        live.dead(Key::Address(id));
    }

    fn forget_duplicate_ids(&mut self, address: &str, live: &mut Liveness) {
        let forgotten = |sequence| live.dead(Key::DuplicateId(sequence));
        self.duplicates.remove(address, forgotten);
    }

    fn apply_to_cluster(&mut self, record: &Record, live: &mut Liveness) {
        match record {
            Record::ClusterEntry(entry) => {
                self.highest_id = self.highest_id.max(entry.id.0);
                self.cluster_entries.put(entry.clone(), live);
                self.apply_stamps(entry);
            }
            Record::Mirrors(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.mirrors = Some(MirrorsRecord::clone(record));
            }
            Record::Drained(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.drained.put(record, live);
            }
            Record::RemoteBinding(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.remote_bindings.put(record);
            }
            Record::RemoteBindingRemoved(id) => {
                self.highest_id = self.highest_id.max(id.0);
                self.remote_bindings.remove(*id, live);
            }
            _ => {}
        }
    }

    fn apply_to_pages(&mut self, record: &Record, live: &mut Liveness) {
        match record {
            Record::Paged(record) => {
                let ids = record.message.message.id.0.max(record.place.page.0);
                self.highest_id = self.highest_id.max(ids);
                let queues = record.message.routes.iter().map(|it| it.queue);
                self.note_shares(record.address, queues);
                self.pages.apply_paged(record);
                (self.histories).apply_message(&record.message.message, &mut self.pages);
            }
            Record::Page(record) => {
                self.highest_id = self.highest_id.max(record.id.0);
                self.note_shares(record.address, record.shares.iter().map(|it| it.0));
                self.pages.apply_page(record, live);
            }
            Record::PageAcknowledge {
                queue,
                place,
                message,
            } => self.acknowledge_paged(*queue, *place, *message, live),
            Record::PageMark {
                queue, place, mark, ..
            } => self.pages.mark(*queue, *place, *mark),
            Record::PagePurged { queue, page } => self.pages.purge(*queue, *page, live),
            _ => {}
        }
    }

    /// Acknowledges a paged message on a queue, and removes it from memory if it was depaged from that place.
    pub(in crate::store) fn acknowledge_paged(
        &mut self,
        queue: QueueId,
        place: PagePlace,
        message: MessageId,
        live: &mut Liveness,
    ) {
        let entry = self.queues.get(queue).and_then(|on| on.entry(message));
        if entry.is_some_and(|entry| entry.paged == Some(place)) {
            self.take_off(queue, message);
        }
        self.pages.acknowledge(queue, place, live);
    }

    /// During replay there are no consumers, so a deliverable message becomes ready at once.
    fn line_up(&mut self, queue: QueueId, message: MessageId) {
        if !self.counting
            && let Some(queue) = self.queues.get_mut(queue)
        {
            queue.ready_in_replay(message);
        }
    }

    fn apply_message(&mut self, record: &MessageRecord, live: &mut Liveness) {
        let id = record.message.id;
        (self.histories).apply_message(&record.message, &mut self.pages);
        let at_once = match self.arriving.contains_key(&id) {
            true => &[],
            false => record.routes.as_slice(),
        };
        for route in at_once {
            if self.queues.get(route.queue).is_none() {
                self.unnamed.insert(route.queue);
                self.queues.insert(Queue::unnamed(route.queue));
            }
            self.put_on(route.queue, &record.message, route.count, route.scheduled);
            self.line_up(route.queue, id);
        }
        self.highest_id = self.highest_id.max(id.0);
        self.logged.set(id, &record.routes);
        if record.routes.is_empty() {
            live.dead(Key::Message(id));
        }
    }

    fn apply_acknowledge(&mut self, queue: QueueId, message: MessageId, live: &mut Liveness) {
        self.discard(queue, message);
        self.unlog(queue, message, live);
    }

    pub(in crate::store) fn unlog(
        &mut self,
        queue: QueueId,
        message: MessageId,
        live: &mut Liveness,
    ) {
        if self.logged.remove(message, queue) {
            live.dead(Key::Message(message));
        }
    }

    pub(super) fn id_cache_limit(&self, address: &str) -> usize {
        if is_bridge_cache(address) {
            return bridge_id_cache::limit(address, self.settings.id_cache_size as usize);
        }
        let of_address = self
            .addresses
            .named(address)
            .and_then(|address| address.settings.id_cache_size);
        of_address.unwrap_or(self.settings.id_cache_size) as usize
    }

    /// Adds or replaces an address, durable or not.
    pub(crate) fn put_address(&mut self, record: AddressRecord) {
        self.work.spend(BINDING);
        let id = record.id;
        self.highest_id = self.highest_id.max(id.0);
        let (merged, settings) = (&mut self.merged_settings, &self.settings);
        self.addresses.put(record, |name| merged.of(settings, name));
        for queue in self.unbound.remove(&id).unwrap_or_default() {
            self.bind(queue, id);
        }
        self.propagate_pause(id);
    }

    /// Adds a queue, durable or not, or replaces its record.
    pub(crate) fn put_queue(&mut self, record: QueueRecord, durable: bool) {
        self.work.spend(BINDING);
        let (id, address, name) = (record.id, record.address, record.name.clone());
        self.orphans.paged_queues.remove(&id);
        self.highest_id = self.highest_id.max(id.0);
        // A message that no queue took leaves only its duplicate id.
        let last_id = self.highest_id.max(self.duplicates.highest_sequence());
        self.queues.note_change(&record, last_id);
        if self.queues.get(id).is_none() {
            self.queues
                .insert(Queue::new(record, Arc::default(), durable));
        } else {
            self.queues.replace_record(record);
            if !self.unnamed.remove(&id) {
                return self.index_filter(id);
            }
        }
        self.queues.index_name(name, id);
        self.bind(id, address);
    }

    /// Binds a queue to its address, now or when the address's record arrives.
    fn bind(&mut self, id: QueueId, address_id: AddressId) {
        let Some(address) = self.addresses.get_mut(address_id) else {
            self.unbound.entry(address_id).or_default().push(id);
            return;
        };
        address.note_used();
        if let Some(queue) = self.queues.get_mut(id) {
            queue.bind(address.record.name.clone(), address.is_paused());
            self.addresses.bind(address_id, id);
            self.index_filter(id);
        }
    }

    /// Shows a queue and its address as internal, and lets only the broker put messages on it.
    pub(crate) fn reserve_for_broker(&mut self, id: QueueId) {
        if let Some(queue) = self.queues.get_mut(id) {
            queue.mark_internal();
            queue.close_to_routing();
            if let Some(address) = self.addresses.get_mut(queue.address_id()) {
                address.internal = true;
            }
        }
    }

    /// Removes a queue and everything on it.
    pub(in crate::store) fn remove_queue(&mut self, id: QueueId, live: &mut Liveness) {
        let Some(queue) = self.queues.remove(id) else {
            return;
        };
        self.unnamed.remove(&id);
        let moved = self.addresses.unbind(queue.address_id(), id);
        self.work.spend(BINDING + moved as u64 / 256);
        self.pages.remove_queue(id, Some(queue.address_id()), live);
        self.add_deleted_backlog(queue, live);
    }

    /// Messages on a queue, in memory and in pages.
    pub fn message_count(&self, id: QueueId) -> u64 {
        let Some(queue) = self.queues.get(id) else {
            return 0;
        };
        let of = self.pages.of(queue.address_id());
        let left = of.and_then(|of| of.queues.get(&id).copied()).unwrap_or(0);
        queue.len() as u64 + left - queue.cursor().in_memory.messages
    }

    pub(crate) fn message_record(&self, id: MessageId) -> Option<MessageRecord> {
        let queues = self.logged.queues(id);
        let any = queues.clone().next()?;
        let arriving = self.arriving.get(&id);
        let message = arriving.map(|it| &it.message).or_else(|| {
            let deleted = || Some(&**self.deleted_queues.get(&any)?);
            Some(&self.queues.get(any).or_else(deleted)?.entry(id)?.message)
        })?;
        let route = |queue: QueueId| {
            let (count, scheduled) = match self.queues.get(queue)?.entry(id) {
                Some(entry) => (entry.attempts, entry.scheduled),
                None => (0, arriving?.scheduled),
            };
            Some(Route {
                queue,
                count,
                scheduled,
            })
        };
        Some(MessageRecord {
            message: message.clone(),
            routes: queues.filter_map(route).collect(),
        })
    }

    /// The durable state of the pages, one line per page and queue.
    pub fn page_lines(&self) -> Vec<String> {
        let record = |(id, _)| self.page_record(id);
        let shares = |page: PageRecord| {
            let line =
                move |(queue, share): &(QueueId, _)| format!("{} {queue} {share:?}", page.id);
            page.shares.iter().map(line).collect::<Vec<_>>()
        };
        self.pages
            .iter()
            .filter_map(record)
            .flat_map(shares)
            .collect()
    }

    /// Checks the invariants of every queue and of the log's index; for the simulator and tests.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        let mut on_queues = self.arriving_routes();
        // During replay, a queue may not have its name yet.
        for queue in self.queues.by_id().chain(self.deleted()) {
            queue.check();
            on_queues += queue
                .entries()
                .filter(|(_, entry)| entry.paged.is_none() && queue.logs(&entry.message))
                .count();
        }
        self.check_large();
        self.pages.check();
        self.histories.check(&self.pages);
        self.retained.check();
        self.client_sessions.check();
        self.prepared.check();
        self.check_ledgers();
        let logged = self.logged.entries();
        assert_eq!(
            on_queues, logged,
            "messages on durable queues and messages in the log"
        );
    }

    /// Checks that every large body has at least one reference for each queue entry that uses it.
    fn check_large(&self) {
        let mut places: OrderedMap<LargeId, u64> = OrderedMap::new();
        let queues = self.queues.iter().chain(self.deleted());
        let on_queues = queues.flat_map(|queue| queue.entries());
        for large in on_queues.filter_map(|(_, entry)| entry.message.body.large()) {
            *places.entry(large.id).or_default() += 1;
        }
        for (body, places) in places {
            assert!(
                self.large.count(body) >= places,
                "the body {body} is needed by {places}, counted {}",
                self.large.count(body)
            );
        }
    }

    /// After replay: makes every held message ready, or schedules it.
    pub(crate) fn release_all(&mut self, wall: WallTime) {
        let ids: Vec<QueueId> = self.queues.by_id().map(Queue::id).collect();
        for id in ids {
            let count = self.message_count(id);
            let Some(queue) = self.queues.get_mut(id) else {
                continue;
            };
            let pages = self.pages.after(queue.address_id(), PageId(0));
            let mut pages = pages.filter(|(_, page)| page.left(id) > 0);
            let first = pages.next().map(|(_, page)| page.first);
            queue.release_replayed(count, first.unwrap_or(MessageId(u64::MAX)), wall);
        }
    }
}
