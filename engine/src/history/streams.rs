// SPDX-License-Identifier: Apache-2.0
//! Stream consumers. Each has a private queue, which is filled from a history as the consumer takes its messages.
//!
//! Credit, settlement, transactions and packet ids therefore work as for any consumer, in every protocol.

pub(crate) mod open;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::history::stream::{self, FILTER_VALUE, StreamOptions};
use hind_model::id::{ClientSessionId, MessageId, PageId, QueueId};
use hind_model::message::{Message, PropertiesBuilder, Value, properties};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::selector::Selector;

use super::cursor::{CHUNK, Cursor, Found, HistoryRead, Wanted};
use super::offsets::reader_of;
use super::sessions::Interrupted;
use crate::clients::reading::DeniedQueues;
use crate::journal::record::{HistoryId, HistoryRecord, Record, StoredOffset};
use crate::keys::QueuedMessage;
use crate::notice::history::HistoryEvent;
use crate::notice::{Notice, RateLimitedCondition};
use crate::paging;
use crate::paging::Depager;
use crate::queue::Queue;
use crate::queue::role_filter::RoleFilter;
use crate::store::Store;
use crate::store::commit::placement::Placement;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

/// The most reads in progress for all consumers together.
const READS_MAX: usize = 4;
/// The most bytes that all consumers together may leave unsettled. A quarter of `global-max-size` limits it too.
const UNSETTLED_MAX: u64 = 256 * 1024 * 1024;
/// The smallest read, and the least that a consumer may leave unsettled, however many consumers there are.
const SHARE_MIN: u64 = 16 * 1024;

/// All stream consumers, by their queues.
#[derive(Debug, Default)]
pub(crate) struct Streams {
    readers: OrderedMap<QueueId, Box<Reader>>,
    /// The readers that wait until another consumer of their name has ended, by the id of its stored offset and in order of arrival.
    waiting: OrderedSet<(HistoryId, QueueId)>,
    /// The stored offsets whose consumer may have ended.
    vacated: Vec<HistoryId>,
    /// Readers that can go on, in order of arrival.
    runnable: VecDeque<QueueId>,
    /// Readers that wait until fewer reads are in progress.
    held: VecDeque<QueueId>,
    /// Readers with a read in progress.
    reading: Vec<QueueId>,
    /// Readers that have reached the end of their history.
    at_end: OrderedSet<(HistoryId, QueueId)>,
    /// Readers without a consumer, whose queue has changed. One stays while its acknowledgements are in open transactions.
    closed: OrderedSet<QueueId>,
    /// The number of readers of each history that has any.
    counts: OrderedMap<HistoryId, usize>,
    missed: RateLimitedCondition,
}

/// What fills the queue of one consumer.
#[derive(Debug)]
struct Reader {
    cursor: Cursor,
    filter: Filter,
    /// The consumer's user.
    user: Arc<str>,
    /// Its stored offset when it was opened.
    offset: Option<StoredOffset>,
    /// The persistent MQTT session of its consumer.
    session: Option<ClientSessionId>,
    /// The messages that it has missed since its last one, and those of them all that its cursor has skipped as damaged.
    gap: u64,
    damaged: u64,
    /// Set for a named consumer in a persistent MQTT session.
    interrupted: Option<Interrupted>,
    /// Whether it is in `runnable`, `held`, `reading`, `at_end` or `waiting`.
    is_listed: bool,
}

/// The messages that a consumer gets.
#[derive(Debug)]
struct Filter {
    selector: Option<Selector>,
    roles: Option<Box<RoleFilter>>,
    denied: DeniedQueues,
    options: StreamOptions,
}

impl Reader {
    fn enqueue(&mut self, store: &mut Store, id: QueueId, found: Vec<Found>, turn: &mut Turn<'_>) {
        let damaged = self.cursor.damaged();
        self.gap += damaged - std::mem::replace(&mut self.damaged, damaged);
        for Found {
            offset, message, ..
        } in found
        {
            let copy = MessageId(store.new_id(turn));
            let gap = std::mem::take(&mut self.gap);
            let message = delivered(message, copy, offset, gap);
            store.commit_placement(Placement::volatile(message, id).held(), false, turn);
            if let Some(progress) = store.queue_mut(id).and_then(Queue::stream_mut) {
                progress.add(copy, offset, gap > 0);
            }
            if let Some(interrupted) = &mut self.interrupted
                && let Some(record) = interrupted.adopt(store, QueuedMessage::new(id, copy), offset)
            {
                store.write(None, &[record], false, turn);
            }
            store.make_ready(id, copy, turn.now);
        }
        // A gap that no message has told yet holds the position, unless that could block producers.
        if self.gap > 0
            && store
                .histories()
                .get(self.cursor.history())
                .is_some_and(|it| !it.settings.keeps_unread)
        {
            return;
        }
        let progress = store.queue_mut(id).and_then(Queue::stream_mut);
        if let Some(stored) = progress.and_then(|it| it.read_up_to(self.cursor.offset())) {
            let record = Record::History(HistoryRecord::Offset(stored));
            store.write(None, &[record], false, turn);
        }
    }
}

impl Filter {
    fn takes_all(&self) -> bool {
        self.selector.is_none()
            && self.roles.is_none()
            && self.denied.first().is_none()
            && self.options.filter.is_empty()
    }

    fn takes(&self, message: &Message) -> bool {
        self.has_value(message)
            && !self.denied.hides(message)
            && self.selector.as_ref().is_none_or(|it| it.matches(message))
            && self.roles.as_ref().is_none_or(|it| it.permits(message))
    }

    fn has_value(&self, message: &Message) -> bool {
        let wanted = &self.options.filter;
        if wanted.is_empty() {
            return true;
        }
        let is_value =
            |name: &str| name.strip_prefix(properties::ANNOTATION).unwrap_or(name) == FILTER_VALUE;
        match message.all_properties().find(|(name, _)| is_value(name)) {
            Some((_, value)) => wanted.iter().any(|it| **it == *value.to_text()),
            None => self.options.match_unfiltered,
        }
    }
}

impl Streams {
    /// Whether there is any stream consumer.
    pub fn is_in_use(&self) -> bool {
        !self.readers.is_empty()
    }

    /// Whether [`Streams::run`] can go on at once.
    pub fn is_busy(&self, store: &Store) -> bool {
        !self.runnable.is_empty()
            || !self.vacated.is_empty()
            || !self.closed.is_empty()
            || !store.histories().grown.is_empty()
    }

    /// The number of page reads in progress.
    pub fn reads(&self) -> usize {
        self.reading.len()
    }

    /// The number of consumers of a history.
    pub fn count_of(&self, history: HistoryId) -> usize {
        self.counts.get(&history).copied().unwrap_or(0)
    }

    /// Whether a consumer uses this stored offset.
    pub fn uses(&self, store: &Store, offset: HistoryId) -> bool {
        reader_of(store, offset).is_some() || self.first_waiting(offset).is_some()
    }

    fn first_waiting(&self, offset: HistoryId) -> Option<QueueId> {
        self.waiting
            .range((offset, QueueId(0))..=(offset, QueueId(u64::MAX)))
            .next()
            .map(|it| it.1)
    }

    /// Whether the consumer of a stream's queue would be kept from more messages if it were opened now.
    pub fn is_too_open(&self, queue: QueueId, denied: &DeniedQueues) -> bool {
        self.readers
            .get(&queue)
            .is_some_and(|it| !it.filter.denied.includes(denied))
    }

    /// Reacts to a change of a queue: more credit, a settlement, or the end of its consumer.
    pub fn wake(&mut self, store: &mut Store, id: QueueId) {
        let share = self.share(store);
        let Some(reader) = self.readers.get_mut(&id) else {
            return;
        };
        match store.queue_mut(id) {
            None => self.forget(id),
            Some(queue) if queue.has_no_consumers() => drop(self.closed.insert(id)),
            Some(queue) if !reader.is_listed && share.has_room(queue) => {
                reader.is_listed = true;
                set_loading(queue, true);
                self.runnable.push_back(id);
            }
            Some(_) => {}
        }
    }

    /// Passes a page read to the reader of this queue.
    pub fn page_read(
        &mut self,
        id: QueueId,
        part: (PageId, u64),
        result: Result<(&Bytes, bool), &str>,
    ) {
        if (self.readers.get_mut(&id)).is_some_and(|it| it.cursor.page_read(part, result)) {
            self.reading.retain(|it| *it != id);
            // The stream goes first, so that its chunk leaves memory.
            self.runnable.push_front(id);
            self.release_held();
        }
    }

    /// The read for this queue waits for a retry, and must not keep the other readers from the disk.
    pub fn read_is_delayed(&mut self, id: QueueId) {
        self.reading.retain(|it| *it != id);
        self.release_held();
    }

    /// Fills the queues of the readers that can go on, as far as the work budget goes.
    pub fn run(&mut self, store: &mut Store, depager: &mut Depager, turn: &mut Turn<'_>) {
        while let Some(history) = store.next_grown_history() {
            let waiting = (history, QueueId(0))..=(history, QueueId(u64::MAX));
            while let Some(&(_, id)) = self.at_end.range(waiting.clone()).next() {
                self.at_end.remove(&(history, id));
                self.runnable.push_back(id);
                if let Some(queue) = store.queue_mut(id) {
                    set_loading(queue, true);
                }
            }
        }
        if !self.closed.is_empty() {
            self.end_closed(store, turn);
        }
        while !store.is_exhausted()
            && let Some(offset) = self.vacated.pop()
        {
            self.pass_on(store, offset);
        }
        while !store.is_exhausted()
            && let Some(id) = self.runnable.pop_front()
        {
            self.fill(store, depager, id, turn);
        }
        self.release_held();
    }

    /// Takes one step for a reader, and lists it for the next.
    fn fill(&mut self, store: &mut Store, depager: &mut Depager, id: QueueId, turn: &mut Turn<'_>) {
        let share = self.share(store);
        let (Some(reader), Some(queue)) = (self.readers.get_mut(&id), store.queue_mut(id)) else {
            return self.forget(id);
        };
        let Reader { cursor, filter, .. } = &mut **reader;
        if !cursor.has_chunk() && !share.has_room(queue) {
            reader.is_listed = false;
            return set_loading(queue, false);
        }
        if self.reading.len() >= READS_MAX && cursor.needs_read(store.state()) {
            return self.held.push_back(id);
        }
        let takes = |message: &Message| filter.takes(message);
        let wanted = Wanted {
            reader: paging::Reader::Stream(id),
            end: u64::MAX,
            bytes: share.read,
            filter: (!filter.takes_all()).then_some(&takes),
        };
        match cursor.advance(store, depager, &wanted, turn) {
            HistoryRead::Found(found) => {
                reader.enqueue(store, id, found, turn);
                self.runnable.push_back(id);
            }
            HistoryRead::Deleted(offsets) => {
                let consumer = filter.options.consumer.as_deref().map(Arc::from);
                reader.gap += offsets.end - offsets.start;
                self.report_missed(store, id, consumer, offsets, turn);
                self.runnable.push_back(id);
            }
            HistoryRead::Waiting => self.reading.push(id),
            HistoryRead::End => {
                self.at_end.insert((cursor.history(), id));
                let keeps_unread = store
                    .histories()
                    .get(cursor.history())
                    .is_some_and(|it| it.settings.keeps_unread);
                if let Some(progress) = store.queue_mut(id).and_then(Queue::stream_mut) {
                    progress.is_loading = false;
                    // Otherwise the messages that its filter has passed over could keep producers blocked.
                    let stored = keeps_unread.then(|| progress.advance(1)).flatten();
                    store.write(
                        None,
                        stored
                            .map(|it| Record::History(HistoryRecord::Offset(it)))
                            .as_slice(),
                        false,
                        turn,
                    );
                }
            }
        }
    }

    fn report_missed(
        &mut self,
        store: &Store,
        id: QueueId,
        consumer: Option<Arc<str>>,
        offsets: Range<u64>,
        turn: &mut Turn<'_>,
    ) {
        let pause = std::time::Duration::from_secs(1);
        let is_logged = self.missed.begins(turn.now.monotonic, pause);
        self.missed.ends();
        if let Some(queue) = store.queue(id).filter(|_| is_logged) {
            let event = HistoryEvent::Missed {
                address: Arc::clone(queue.address_name()),
                consumer,
                offsets,
            };
            turn.notices.push(Notice::History(event.into()));
        }
    }

    /// Removes the queues of closed consumers whose transactions have ended.
    fn end_closed(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        while !store.is_exhausted()
            && let Some(id) = self.closed.pop_first()
        {
            store.spend(1);
            let queue = store.queue(id);
            if queue.is_none_or(|it| it.has_ended_stream(0)) {
                store.commit_removal(None, Removal::Queue(id), false, turn);
                self.forget(id);
            }
        }
    }

    fn forget(&mut self, id: QueueId) {
        let Some(reader) = self.readers.remove(&id) else {
            return;
        };
        let history = reader.cursor.history();
        match self.count_of(history) {
            ..=1 => self.counts.remove(&history),
            count => self.counts.insert(history, count - 1),
        };
        self.at_end.remove(&(history, id));
        self.closed.remove(&id);
        self.reading.retain(|it| *it != id);
        if let Some(offset) = reader.offset {
            self.waiting.remove(&(offset.id, id));
            self.vacated
                .extend(self.first_waiting(offset.id).and(Some(offset.id)));
        }
        self.release_held();
    }

    fn release_held(&mut self) {
        let free = READS_MAX.saturating_sub(self.reading.len());
        self.runnable
            .extend(self.held.drain(..free.min(self.held.len())));
    }

    /// What each reader may take of the memory.
    fn share(&self, store: &Store) -> Share {
        let each = store.share_of_memory(4, UNSETTLED_MAX) / self.readers.len().max(1) as u64;
        Share {
            read: (each / 8).clamp(SHARE_MIN, CHUNK),
            unsettled: each.max(SHARE_MIN),
        }
    }
}

/// The memory of one reader, in bytes.
#[derive(Clone, Copy, Debug)]
struct Share {
    read: u64,
    unsettled: u64,
}

impl Share {
    /// Whether more is read for a queue. A large body that waits there outlasts retention, so there is at most one.
    fn has_room(self, queue: &Queue) -> bool {
        let (all, delivering) = (queue.held(), queue.delivering());
        queue.consumers().values().any(|it| it.can_receive())
            && queue.ready_bytes() < self.read
            && all.large_bytes == delivering.large_bytes
            && delivering.all.bytes < self.unsettled
    }
}

fn set_loading(queue: &mut Queue, is_loading: bool) {
    if let Some(progress) = queue.stream_mut() {
        progress.is_loading = is_loading;
    }
}

/// The copy of a message that a consumer gets. It neither expires nor has a priority, because queues and clients would
/// otherwise drop it or change the order.
fn delivered(mut message: Arc<Message>, id: MessageId, offset: u64, gap: u64) -> Arc<Message> {
    const USUAL: u8 = 4;
    let copy = Arc::make_mut(&mut message);
    const OWN: [&str; 3] = [stream::OFFSET, stream::PRIORITY, stream::GAP];
    let is_own = |name: &str| OWN.iter().any(|it| name.ends_with(it));
    if copy.carried().any(|(name, _)| is_own(name)) {
        // Its producer has read it from a stream.
        let annotation = |name| format!("{}{name}", properties::ANNOTATION);
        let [offset, priority, gap] = OWN.map(annotation);
        let names = [OWN[0], OWN[1], OWN[2], &offset, &priority, &gap];
        copy.set_broker_properties(&names.map(|name| (name, None)));
    }
    let mut own = PropertiesBuilder::with_capacity(copy.properties.encoded().len() + 32);
    own.extend(&copy.properties, |_| true);
    own.push(stream::OFFSET, Value::Long(offset.cast_signed()));
    if gap > 0 {
        own.push(stream::GAP, Value::Long(gap.cast_signed()));
    }
    if copy.priority != USUAL {
        own.push(stream::PRIORITY, Value::Int(copy.priority.into()));
    }
    (copy.id, copy.priority, copy.properties) = (id, USUAL, own.finish());
    copy.set_expiration(0);
    if let (address, Some(_)) = split_fqqn(&copy.address) {
        copy.address = address.into();
    }
    message
}
