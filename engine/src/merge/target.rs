// SPDX-License-Identifier: Apache-2.0
//! The target of a merge: the active broker applies what its peer has accepted alone.

use std::ops::RangeInclusive;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ClientSessionId, LargeId, MessageId, PageId, QueueId};
use hind_model::message::{Body, LargeBody, Message};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::branches::Branches;
use super::history::{history_address, place_entry};
use super::mirror_events::is_overruled;
use super::missed::remember_id;
use super::moved::SourceBindings;
use super::{Item, Tail};
use crate::bindings::{NewQueue, create_queue, ensure_address, ensure_own_queue};
use crate::cluster::Cluster;
use crate::cluster::shared::set_shared_mark;
use crate::fate::Fate;
use crate::journal::index_set::IndexSet;
use crate::journal::record::merged::Progress;
use crate::journal::record::{
    AddressRecord, ClientSessionRecord, DuplicateIdRecord, EntryContent, HistoryEntry,
    HistoryRecord, MergedRecord, MessageRecord, OwnerRecord, PagePlace, QueueRecord, Record, Route,
    RowKey,
};
use crate::keys::QueuedMessage;
use crate::queue::Place;
use crate::routing::origin::Origin;
use crate::routing::plan::{Arrival, Given, InHistory, Plan};
use crate::routing::retain::retain;
use crate::routing::{Router, Target};
use crate::settings::store_and_forward::{KEPT, is_store_and_forward};
use crate::state::State;
use crate::state::bridge_id_cache::is_bridge_cache;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::store::facts::Fact;
use crate::turn::{Turn, Unit};

/// The name prefix of queues whose merged messages wait for an operator. The name of the original queue follows.
pub const PARKED: &str = "parked.";

/// The active broker's state while it merges a [`Tail`].
///
/// The source's ids are valid here only in the common part; its other queues are matched by name.
#[derive(Debug)]
pub struct MergeTarget {
    tail: Tail,
    /// Merged messages go to [`PARKED`] queues.
    pub(super) parks: bool,
    pub(super) progress: Progress,
    pub(super) branches: Branches,
    pub(super) bindings: SourceBindings,
    /// The message of the last [`Item::Forwarded`].
    pub(super) forwarded: Option<MessageId>,
    pub(super) addresses: OrderedMap<AddressId, AddressRecord>,
    pub(super) queues: OrderedMap<QueueId, QueueRecord>,
    queue_ids: OrderedMap<Arc<str>, QueueId>,
    /// The source's addresses that have a queue.
    pub(super) bound: OrderedSet<Arc<str>>,
    /// The local session for each of the source's MQTT sessions.
    pub(super) sessions: OrderedMap<ClientSessionId, ClientSessionId>,
    /// The source's queues that end with the last member of their shared subscription.
    shared: OrderedSet<QueueId>,
    /// The source's queues that hold the messages of a subscription until it returns to some node.
    stand_ins: OrderedSet<QueueId>,
    /// The common queues that a session has left here, and that now exist only at the source.
    pub(super) returned: OrderedSet<QueueId>,
    /// The last session, with its owner, if it has ended here. It comes back with a returned queue.
    pub(super) ended: Option<(ClientSessionRecord, Option<OwnerRecord>)>,
    /// The highest local id when the merge began.
    pub(super) own_highest_id: u64,
    pub(super) counts: MergeCounts,
}

/// The statistics of a merge.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct MergeCounts {
    /// Messages that only the source had.
    pub messages: u64,
    /// Messages that were removed here because the source had delivered them.
    pub consumed: u64,
    /// Messages that were dropped because their duplicate id was known here.
    pub duplicates: u64,
    /// Prepared branches of distributed transactions.
    pub branches: u64,
    /// Large messages whose body the source no longer has.
    pub without_body: u64,
}

impl MergeTarget {
    /// The statistics so far.
    pub fn counts(&self) -> MergeCounts {
        self.counts
    }

    /// Whether an id of the source lies outside the common part.
    pub(super) fn is_new(&self, id: u64) -> bool {
        id > self.tail.highest_id
    }

    pub(super) fn is_only_at_source(&self, queue: QueueId) -> bool {
        self.is_new(queue.0) || self.returned.contains(&queue)
    }

    /// The record that stores the progress of the merge.
    pub(super) fn progress(&self) -> Record {
        Record::Merged(MergedRecord {
            branch: self.tail.branch,
            after: self.tail.after,
            progress: self.progress,
        })
    }

    /// The source's id of the queue with this name.
    pub(super) fn queue_named(&self, name: &str) -> Option<QueueId> {
        self.queue_ids.get(name).copied()
    }

    /// Counts a message that is skipped because the source no longer has its large body.
    pub fn skip_missing_body(&mut self) {
        self.counts.without_body += 1;
    }

    /// All items are applied.
    pub(crate) fn finish(&self, store: &mut Store, turn: &mut Turn<'_>) {
        if self.counts.without_body == 0 {
            store.join_runs(self.tail.highest_id, turn);
        }
    }

    /// Applies one item. `body` is the local id under which its large body, if any, has been stored.
    pub(crate) fn merge_item(
        &mut self,
        router: &mut Router<'_>,
        item: Item,
        body: Option<LargeId>,
        turn: &mut Turn<'_>,
    ) {
        match item {
            Item::Left {
                queue,
                of,
                messages,
            } => {
                self.note_gone(router.store.state(), queue, of.0..=of.1, &messages);
                self.counts.consumed +=
                    remove_all_consumed(router.store, queue, of.0..=of.1, &messages, turn);
            }
            Item::Branches(waiting) => self.end_finished_branches(router, &waiting, turn),
            Item::Forwarded(message) => self.forwarded = Some(message),
            Item::OfBranch(piece) => self.add_piece(piece, body),
            Item::LeftInPages { queue, pages } => {
                let highest = PageId(self.tail.highest_id);
                self.counts.consumed +=
                    remove_consumed_pages(router.store, queue, highest, &pages, turn);
            }
            Item::Record(Record::Address(record)) => {
                self.addresses.insert(record.id, record);
            }
            Item::Record(Record::RemoteBinding(record)) => {
                self.mark_subscription(router.store, record.id, &record.routing_name, turn);
                self.bindings.add(&record);
                if self.is_new(record.id.0) && record.is_durable && !self.parks {
                    router.cluster.adopt_binding(router.store, &record, turn);
                }
            }
            Item::Record(Record::ClusterEntry(entry)) => match entry.row.key() {
                RowKey::Shared(id) => _ = self.shared.insert(id),
                RowKey::StandIn(id) => _ = self.stand_ins.insert(id),
                _ => {}
            },
            Item::Record(Record::Drained(record)) => remember_id(router.store, record, turn),
            Item::Record(Record::Queue(record)) => self.merge_queue(router, record, turn),
            Item::Record(Record::Message(record)) => {
                self.progress.pass(record.message.id, None);
                self.merge_message(router, &record, false, body, turn);
            }
            Item::Record(Record::Paged(record)) => {
                (self.progress).pass(record.message.message.id, Some(record.place));
                self.merge_message(router, &record.message, true, body, turn);
            }
            Item::Record(Record::History(HistoryRecord::Entry(HistoryEntry {
                at,
                content: EntryContent::Own(record),
            }))) => {
                self.progress.pass(record.message.id, Some(at.place));
                self.merge_entry(router, &record, body, turn);
            }
            Item::Record(record @ (Record::Prepared(_) | Record::CommitPart(_))) => {
                self.adopt_branch(router.store, record, turn)
            }
            Item::Record(Record::Retained(record)) => {
                merge_retained(router.store, router.cluster, &record, body, turn)
            }
            Item::Record(Record::DuplicateId(record)) => {
                merge_duplicate_id(router.store, record, turn)
            }
            Item::Record(Record::ClientSession(_) | Record::Subscription(_)) if self.parks => {}
            Item::Record(Record::ClientSession(record)) => {
                self.merge_client_session(router.store, record, false, turn);
            }
            Item::Record(Record::Owner(record)) => self.merge_owner(router.store, record, turn),
            Item::Record(Record::Subscription(record)) => {
                self.merge_subscription(router.store, &record, turn);
            }
            Item::Record(Record::Acknowledge { queue, message }) => {
                self.counts.consumed += remove_consumed(router.store, queue, message, None, turn);
            }
            Item::Record(Record::PageAcknowledge {
                queue,
                place,
                message,
            }) => {
                self.counts.consumed +=
                    remove_consumed(router.store, queue, message, Some(place), turn);
            }
            Item::Record(_) => {}
        }
    }

    fn merge_queue(&mut self, router: &mut Router<'_>, record: QueueRecord, turn: &mut Turn<'_>) {
        let id = record.id;
        let is_own =
            is_store_and_forward(router.store.settings(), &record.name) || *record.name == *KEPT;
        if !self.shared.contains(&id) && self.has_returned(router, &record) {
            self.returned.insert(id);
        }
        let is_made = !record.auto_created
            && self.is_only_at_source(id)
            && !is_own
            && !self.shared.contains(&id);
        if record.routing == RoutingType::Multicast && !is_own {
            self.note_subscription(router, &record, turn);
        }
        self.queue_ids.insert(Arc::clone(&record.name), id);
        let address = self.addresses.get(&record.address);
        self.bound.extend(address.map(|it| Arc::clone(&it.name)));
        self.queues.insert(id, record);
        // Its subscribers rely on it, even if it has no messages yet.
        if is_made && !self.parks {
            let last = router.store.last_id();
            let here = self.queue_to_merge(router.store, id, turn);
            // As an ordinary queue, it would collect messages for a session that is on another node.
            if let Some(new) = here.filter(|it| it.0 > last.0 && self.stand_ins.contains(&id)) {
                router.cluster.begin_stand_in(router.store, new, turn);
                router.store.note(Fact::QueueChanged(new));
            }
        }
    }

    /// [`MergeTarget::queue_to_merge`] for a message. A shared subscription comes without its members, so it drains.
    fn queue_for_message(
        &self,
        router: &mut Router<'_>,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) -> Option<QueueId> {
        let last = router.store.last_id();
        let here = self.queue_to_merge(router.store, id, turn)?;
        if here.0 > last.0 && !self.parks && self.shared.contains(&id) {
            router.store.queue_mut(here)?.set_durable(false);
            set_shared_mark(router.store, here, Some(false), turn);
            router.cluster.drain_recovered(here, turn.now);
            router.store.note(Fact::QueueChanged(here));
        }
        Some(here)
    }

    /// Merges a message that only the source has, onto the queues that it was still on there.
    fn merge_message(
        &mut self,
        router: &mut Router<'_>,
        record: &MessageRecord,
        is_paged: bool,
        body: Option<LargeId>,
        turn: &mut Turn<'_>,
    ) {
        let copy = self.local_copy(router.store.state(), &record.message);
        let is_duplicate = copy.is_some();
        let mut message = (*record.message).clone();
        router.store.keep_identity(&record.message, &mut message);
        replace_body(&mut message.body, body);
        let (mut routes, mut change) = (Vec::new(), Change::new(None, true));
        // A later route may need a new queue.
        turn.storage.join_units(true);
        let is_wanted = !is_overruled(router.store, &message);
        for route in record.routes.iter().filter(|_| is_wanted) {
            if copy.is_some_and(|it| self.has_got(router.store.state(), route.queue, &message, it))
            {
                continue;
            }
            if self
                .queues
                .get(&route.queue)
                .is_some_and(|it| *it.name == *KEPT)
            {
                self.give_kept(router, &message, &mut change, turn);
            } else if self
                .follow_move(router, route.queue, &message, &mut change, turn)
                .is_none()
                && let Some(queue) = self.queue_for_message(router, route.queue, turn)
            {
                routes.push(Route { queue, ..*route });
            }
        }

        let is_new = is_wanted && !is_duplicate;
        if is_new && self.misses_history(router.store.state(), record, &routes, is_paged) {
            place_entry(router, message.clone(), None, &mut change, turn);
        }
        if !routes.is_empty() {
            let mut plan = self.plan(router, message, &routes, is_paged, turn);
            if is_duplicate {
                plan.first.history = InHistory::No;
            }
            let tried = routes.iter().filter(|route| route.count > 0);
            change.write_last(tried.map(|route| Record::DeliveryCount {
                queue: route.queue,
                message: plan.first.message.id,
                count: route.count,
            }));
            router.place(plan, &mut change, turn);
        }
        change.write_last([self.progress()]);
        release_body(router.store, body);
        self.counts.duplicates += u64::from(is_duplicate);
        self.counts.messages += u64::from(!change.placements().is_empty());
        router.store.commit(&mut change, turn);
    }

    /// Plans a merged message for local queues.
    fn plan(
        &self,
        router: &mut Router<'_>,
        message: Message,
        routes: &[Route],
        is_paged: bool,
        turn: &mut Turn<'_>,
    ) -> Plan {
        assert!(
            !routes.is_empty(),
            "a merged message is planned only for local queues"
        );
        debug_assert!(
            routes
                .iter()
                .all(|it| router.store.queue(it.queue).is_some()),
            "a missing queue would discard the message"
        );
        let scheduled = routes.iter().map(|route| route.scheduled).max();
        let queues: Vec<QueueId> = routes.iter().map(|route| route.queue).collect();
        let state = router.store.state();
        let recorded = history_address(state, &message, &queues, is_paged).filter(|_| !self.parks);
        let address = recorded.or_else(|| Some(state.queues().get(queues[0])?.address_id()));
        let arrival = Arrival::of(Target::address(address.unwrap_or_default()), Origin::Merge);
        let mut plan = router.plan_accepted(message.into(), arrival, Given::queues(&queues), turn);
        plan.first.scheduled = scheduled.unwrap_or(0);
        if recorded.is_none() {
            plan.first.history = InHistory::No;
        }
        plan
    }

    /// The local queue for a queue of the source. It is created if only the source has it, or if it is an anycast queue. A
    /// multicast queue that was deleted here is a cancelled subscription and stays deleted.
    pub(super) fn queue_to_merge(
        &self,
        store: &mut Store,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) -> Option<QueueId> {
        let record = self.source_queue(id)?;
        if self.parks {
            return Some(parking_queue(store, &record.name, turn));
        }
        let is_new = self.is_new(record.id.0);
        // By id first: a salvaged state may only have a stand-in for the queue's record.
        let common = store.queue(record.id).filter(|_| !is_new);
        if let Some(queue) = common.or_else(|| store.queues().named(&record.name)) {
            return Some(queue.id());
        }
        if !self.is_only_at_source(record.id) && record.routing == RoutingType::Multicast {
            return None;
        }
        let of = self.addresses.get(&record.address)?;
        let address = ensure_address(
            store,
            None,
            &of.name,
            &[record.routing],
            of.auto_created,
            turn,
        );
        let queue = NewQueue {
            name: Arc::clone(&record.name),
            address,
            routing: record.routing,
            filter: Arc::clone(&record.filter),
            user: Arc::clone(&record.user),
            options: QueueOptions::from_record(&record.options),
            durable: true,
            auto_created: record.auto_created,
        };
        Some(create_queue(store, None, queue, turn))
    }
}

/// Starts or resumes the merge of a tail. With `parks`, its messages wait for an operator on [`PARKED`] queues.
pub(crate) fn begin_merging(state: &State, tail: Tail, parks: bool) -> (MergeTarget, Progress) {
    let progress = Progress::of(&tail, state.merged());
    let target = MergeTarget {
        tail,
        parks,
        progress,
        branches: Branches::default(),
        bindings: SourceBindings::default(),
        forwarded: None,
        addresses: OrderedMap::new(),
        queues: OrderedMap::new(),
        queue_ids: OrderedMap::new(),
        bound: OrderedSet::new(),
        sessions: OrderedMap::new(),
        shared: OrderedSet::new(),
        stand_ins: OrderedSet::new(),
        returned: OrderedSet::new(),
        ended: None,
        own_highest_id: state.highest_id(),
        counts: MergeCounts::default(),
    };
    (target, progress)
}

/// Allocates a local id for the body of a merged large message.
pub(crate) fn body_to_merge(store: &mut Store, turn: &mut Turn<'_>) -> LargeId {
    LargeId(store.new_id(turn))
}

/// Removes a common message that the source has delivered. Returns 1 if it was still waiting here.
fn remove_consumed(
    store: &mut Store,
    queue: QueueId,
    message: MessageId,
    place: Option<PagePlace>,
    turn: &mut Turn<'_>,
) -> u64 {
    let entry = store.queue(queue).and_then(|on| on.entry(message));
    let in_memory = entry.map(|entry| entry.place);
    let Some(place) = place.filter(|_| in_memory.is_none()) else {
        if in_memory.is_none_or(|place| place == Place::Delivering) {
            return 0;
        }
        let fate = Fate::Merged;
        store.commit_removal(None, Removal::Messages(queue, &[message], fate), true, turn);
        return 1;
    };
    let page = store.page(place.page);
    let share = page.and_then(|page| page.share(queue));
    if !share.is_some_and(|share| share.pending.contains(place.index)) {
        return 0;
    }
    let mut change = Change::new(None, true);
    change.remove(Removal::Paged {
        queued: QueuedMessage::new(queue, message),
        place,
        identity: None,
        fate: Fate::Merged,
    });
    store.commit(&mut change, turn);
    1
}

/// Lets the body be deleted unless a message refers to it by the end of the turn.
pub(super) fn release_body(store: &mut Store, body: Option<LargeId>) {
    if let Some(body) = body {
        store.bodies_mut().offered(body);
    }
}

/// The [`PARKED`] queue for a queue's messages; created if necessary.
pub(super) fn parking_queue(store: &mut Store, queue: &str, turn: &mut Turn<'_>) -> QueueId {
    let name: Arc<str> = format!("{PARKED}{queue}").into();
    let options = QueueOptions::from_record(&[]);
    ensure_own_queue(store, &name, RoutingType::Anycast, options, true, turn)
}

/// Removes the common messages of an id range that are not in `left`, unless they are being delivered here. Returns their
/// number.
fn remove_all_consumed(
    store: &mut Store,
    queue: QueueId,
    ids: RangeInclusive<MessageId>,
    left: &[MessageId],
    turn: &mut Turn<'_>,
) -> u64 {
    let Some(on) = store.queue(queue) else {
        return 0;
    };
    let mut gone: Vec<MessageId> = on
        .entries()
        .filter(|(id, entry)| {
            ids.contains(id)
                && entry.paged.is_none()
                && entry.place != Place::Delivering
                && on.logs(&entry.message)
                && left.binary_search(id).is_err()
        })
        .map(|(id, _)| id)
        .collect();
    gone.sort_unstable();
    store.commit_removal(
        None,
        Removal::Messages(queue, &gone, Fate::Merged),
        true,
        turn,
    );
    gone.len() as u64
}

/// As [`remove_all_consumed`], for paged messages. The last common page may have diverged, so it is left unchanged.
fn remove_consumed_pages(
    store: &mut Store,
    queue: QueueId,
    highest: PageId,
    left: &[(PageId, IndexSet)],
    turn: &mut Turn<'_>,
) -> u64 {
    let Some(on) = store.queue(queue) else {
        return 0;
    };
    let in_memory = on.entries().filter_map(|(id, entry)| {
        let is_delivering = entry.place == Place::Delivering;
        Some((entry.paged?, (id, is_delivering)))
    });
    let in_memory: OrderedMap<PagePlace, _> = in_memory.collect();
    let pages = store.pages().after(on.address_id(), PageId(0));
    let mut common: Vec<PageId> = pages.map(|(id, _)| id).collect();
    common.retain(|id| *id <= highest);
    common.pop();
    let mut gone = Vec::new();
    for id in common {
        let at = left.binary_search_by_key(&id, |(page, _)| *page);
        let left = at.ok().map(|at| &left[at].1);
        let share = store.page(id).and_then(|page| page.share(queue));
        let pending = share.into_iter().flat_map(|share| share.pending.iter());
        let consumed = pending.filter(|index| left.is_none_or(|left| !left.contains(*index)));
        gone.extend(consumed.map(|index| PagePlace { page: id, index }));
    }
    let mut change = Change::new(None, true);
    let mut removed = 0;
    for place in gone {
        let (message, is_delivering) = in_memory.get(&place).copied().unwrap_or_default();
        if !is_delivering {
            change.remove(Removal::Paged {
                queued: QueuedMessage::new(queue, message),
                place,
                identity: None,
                fate: Fate::Merged,
            });
            removed += 1;
        }
    }
    store.commit(&mut change, turn);
    removed
}

/// Merges a retained message; the newer one wins.
fn merge_retained(
    store: &mut Store,
    cluster: &Cluster,
    record: &MessageRecord,
    body: Option<LargeId>,
    turn: &mut Turn<'_>,
) {
    let mut message = (*record.message).clone();
    replace_body(&mut message.body, body);
    release_body(store, body);
    let here = store.retained().of(&message.address);
    let is_older = here.is_some_and(|here| here.timestamp >= message.timestamp);
    if is_older
        || store
            .retained()
            .admit(&message, store.settings().limits.retained_bytes)
            .is_err()
    {
        return;
    }
    message.id = MessageId(store.new_id(turn));
    let mut unit = Unit::new();
    retain(store, cluster, Arc::new(message), &mut unit);
    store.write(None, &unit, true, turn);
}

fn merge_duplicate_id(store: &mut Store, record: DuplicateIdRecord, turn: &mut Turn<'_>) {
    let is_known = store
        .state()
        .duplicates()
        .contains(&record.address, &record.id);
    let has_cache =
        is_bridge_cache(&record.address) || store.addresses().named(&record.address).is_some();
    if !is_known && has_cache {
        let sequence = store.new_id(turn);
        let record = DuplicateIdRecord { sequence, ..record };
        store.write(None, &[Record::DuplicateId(record)], true, turn);
    }
}

pub(super) fn replace_body(body: &mut Body, with: Option<LargeId>) {
    if let (Body::Large(large), Some(id)) = (&*body, with) {
        *body = Body::Large(LargeBody {
            id,
            size: large.size,
        });
    }
}
