// SPDX-License-Identifier: Apache-2.0
//! The source of a merge: lists what this broker has and the active broker lacks, in a deterministic order.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, PreparedId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use smallvec::SmallVec;

use super::history::history_address;
use super::{Item, branches, duplicates, moved, sessions};
use crate::journal::file::FIRST_HISTORY_PAGE;
use crate::journal::record::merged::Progress;
use crate::journal::record::{
    DuplicateIdRecord, EntryContent, HistoryEntry, HistoryPlace, HistoryRecord, MessageRecord,
    PagePlace, PagedRecord, Record, Route,
};
use crate::queue::Queue;
use crate::queue::cursor::{Cursor, Found, Next, PageRead};
use crate::state::State;

/// The maximum number of message ids in one [`Item::Left`].
const IDS_PER_ITEM: usize = 100_000;
/// Bytes of a page that are read at once, unless one message is larger.
const CHUNK: u32 = 1 << 20;

/// Produces the [`Item`]s of a merge from the state of the broker that gives way.
///
/// The state does not change meanwhile, because the broker is not active. A restarted merge skips what the target already has.
#[derive(Debug)]
pub struct MergeSource {
    /// The highest id in the common part of the two journals.
    highest_id: u64,
    known: Progress,
    ready: VecDeque<Item>,
    queues: VecDeque<QueueId>,
    /// [`Item::Branches`] has yet to be sent.
    branches: bool,
    /// The ids of the journal's messages and prepared branches that have yet to be sent.
    messages: VecDeque<MessageId>,
    /// Messages that are sent with the prepared branch that acknowledged them.
    acknowledged: OrderedSet<(QueueId, MessageId)>,
    /// The pages of addresses, and then those of histories.
    pages: VecDeque<PageId>,
    /// The paged messages that come with their queues, and so enter a history of the target.
    paged: OrderedSet<MessageId>,
    /// The position in the current page.
    cursor: Option<Cursor>,
    /// The page, offset and length of the next read.
    reading: Option<(PageId, u64, u32)>,
    rest: bool,
    /// Some messages may need an [`Item::Forwarded`].
    has_forwarded: bool,
    left_out: u64,
    /// For a salvaged state: the acknowledgements that have yet to be sent.
    salvaged: Option<VecDeque<Consumed>>,
}

/// An acknowledgement that was read from a damaged journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Consumed {
    queue: QueueId,
    message: MessageId,
    place: Option<PagePlace>,
}

impl Consumed {
    /// The acknowledgement that this record is, if it is one and names its message.
    pub fn of(record: &Record) -> Option<Self> {
        let (queue, message, place) = match record {
            Record::Acknowledge { queue, message } => (*queue, *message, None),
            Record::PacketAcknowledged { flight, .. } => (flight.queue, flight.message, None),
            Record::PageAcknowledge {
                queue,
                place,
                message,
            } => (*queue, *message, Some(*place)),
            _ => return None,
        };
        (message.0 > 0).then_some(Self {
            queue,
            message,
            place,
        })
    }

    fn record(self) -> Record {
        let Self {
            queue,
            message,
            place,
        } = self;
        match place {
            Some(place) => Record::PageAcknowledge {
                queue,
                place,
                message,
            },
            None => Record::Acknowledge { queue, message },
        }
    }
}

/// The next step of a [`MergeSource`].
#[derive(Debug)]
pub enum MergeAction {
    /// Send this item to the target.
    Give(Item),
    /// Read this part of a page and pass it to [`MergeSource::read`].
    Read {
        /// The page.
        page: PageId,
        /// In bytes from the start of its file.
        offset: u64,
        /// How many bytes.
        length: u32,
    },
    /// All items have been produced.
    End,
}

impl MergeSource {
    /// A merge to a target that has the ids up to `highest_id` and has already merged as far as `known`.
    pub fn new(state: &State, highest_id: u64, known: Progress) -> Self {
        let durable = state.queues().iter().filter(|queue| queue.is_stored());
        let logged = state.logged_ids().filter(|id| id.0 > highest_id);
        let branches = branches::diverged_ids(state, highest_id);
        let messages = logged.chain(branches).filter(|id| *id > known.message);
        let mut messages: Vec<MessageId> = messages.collect();
        messages.sort_unstable();
        let histories = diverged_history_pages(state, highest_id);
        let pages = state.pages().iter().map(|(id, _)| id);
        let pages = pages.chain(histories).collect();
        Self {
            highest_id,
            known,
            ready: moved::binding_items(state)
                .chain(moved::drained_items(state, highest_id))
                .collect(),
            queues: durable.map(Queue::id).collect(),
            branches: true,
            messages: messages.into(),
            acknowledged: branches::acknowledged(state, highest_id),
            pages,
            paged: OrderedSet::new(),
            cursor: None,
            reading: None,
            rest: true,
            has_forwarded: duplicates::has_forwarded(state, highest_id),
            left_out: 0,
            salvaged: None,
        }
    }

    /// Adapts the merge to a state salvaged from a damaged journal. A message that such a state lacks may be lost rather than
    /// consumed, so only these acknowledgements are sent.
    #[must_use]
    pub fn salvaged(self, consumed: impl Iterator<Item = Consumed>) -> Self {
        let common = consumed.filter(|it| it.message.0 <= self.highest_id);
        Self {
            salvaged: Some(common.collect()),
            branches: false,
            ..self
        }
    }

    /// How many paged messages were skipped because they could not be read.
    pub fn left_out(&self) -> u64 {
        self.left_out
    }

    /// The next step.
    pub fn next(&mut self, state: &State) -> MergeAction {
        loop {
            if let Some(item) = self.ready.pop_front() {
                return MergeAction::Give(item);
            }
            if let Some((page, offset, length)) = self.reading {
                return MergeAction::Read {
                    page,
                    offset,
                    length,
                };
            }
            if let Some(queue) = self.queues.pop_front() {
                self.add_queue(queue, state);
            } else if let Some(consumed) = self.salvaged.as_mut().and_then(VecDeque::pop_front) {
                return MergeAction::Give(Item::Record(consumed.record()));
            } else if std::mem::take(&mut self.branches) {
                return MergeAction::Give(branches::still_in_doubt(state, self.highest_id));
            } else if let Some(id) = self.messages.pop_front() {
                self.add_logged(id, state);
            } else if let Some(cursor) = self.cursor.take() {
                self.continue_page(cursor, state);
            } else if let Some(page) = self.pages.pop_front() {
                self.cursor = Some(Cursor::page(page, None));
            } else if std::mem::take(&mut self.rest) {
                self.add_rest(state);
            } else {
                return MergeAction::End;
            }
        }
    }

    /// Queues the items for a queue: its records, and which of the common messages remain on it.
    fn add_queue(&mut self, id: QueueId, state: &State) {
        let Some(queue) = state.queues().get(id) else {
            return;
        };
        let address = state.addresses().get(queue.address_id());
        let address = address.map(|address| Record::Address(address.record.clone()));
        self.ready.extend(address.map(Item::Record));
        let record = Record::Queue(queue.record().clone());
        self.ready.push_back(Item::Record(record));
        if id.0 > self.highest_id || self.salvaged.is_some() {
            return;
        }
        let common = |id: &MessageId| id.0 <= self.highest_id;
        let of_log = queue
            .entries()
            .filter(|(_, entry)| entry.paged.is_none() && queue.logs(&entry.message));
        let mut left: Vec<MessageId> = of_log.map(|(id, _)| id).filter(common).collect();
        left.sort_unstable();
        let mut from = MessageId(0);
        loop {
            let rest = left.split_off(left.len().min(IDS_PER_ITEM));
            let to = match rest.first() {
                Some(next) => MessageId(next.0 - 1),
                None => MessageId(self.highest_id),
            };
            // The target removes every message of the range that the list lacks.
            assert!(
                left.first().is_none_or(|it| from <= *it) && left.last().is_none_or(|it| *it <= to),
                "the remaining messages lie in their range"
            );
            self.ready.push_back(Item::Left {
                queue: id,
                of: (from, to),
                messages: std::mem::replace(&mut left, rest),
            });
            if left.is_empty() {
                break;
            }
            from = MessageId(to.0 + 1);
        }
        let pages = state.pages().after(queue.address_id(), PageId(0));
        let pages = pages.take_while(|(page, _)| page.0 <= self.highest_id);
        let pages = pages.filter_map(|(page, it)| Some((page, it.share(id)?.pending.clone())));
        self.ready.push_back(Item::LeftInPages {
            queue: id,
            pages: pages.collect(),
        });
    }

    /// Queues the items for a prepared branch, or for a journal message with its remaining routes.
    fn add_logged(&mut self, id: MessageId, state: &State) {
        assert!(
            id.0 > self.highest_id && id > self.known.message,
            "the target gets no common message, and none that it has merged"
        );
        if let Some(branch) = branches::items_of(state, PreparedId(id.0)) {
            return self.ready.extend(branch);
        }
        let Some(mut record) = state.message_record(id) else {
            return;
        };
        let waits = |route: &mut Route| !self.acknowledged.contains(&(route.queue, id));
        record.routes.retain(waits);
        if !record.routes.is_empty() {
            self.name_if_forwarded(&record, state);
            self.ready.push_back(Item::Record(Record::Message(record)));
        }
    }

    fn name_if_forwarded(&mut self, record: &MessageRecord, state: &State) {
        if self.has_forwarded && duplicates::is_forwarded(state, record) {
            self.ready.push_back(Item::Forwarded(record.message.id));
        }
    }

    /// Examines the next message of a page, and keeps the cursor unless the page has ended.
    fn continue_page(&mut self, mut cursor: Cursor, state: &State) {
        match cursor.next(None, state.pages(), None) {
            Next::Message(Found {
                message,
                place: Some(place),
                ..
            }) => {
                let routes = SmallVec::new();
                self.add_paged(place, MessageRecord { message, routes }, state);
            }
            Next::Read(place, at_least) => {
                let length = u32::try_from(at_least).unwrap_or(u32::MAX).max(CHUNK);
                self.reading = Some((place.page, place.offset, length));
                cursor.begin_read();
            }
            Next::End => {
                self.left_out += cursor.unreadable();
                return;
            }
            Next::Message(_) | Next::Skipped | Next::Waiting => {}
        }
        self.cursor = Some(cursor);
    }

    /// Takes the result of a [`MergeAction::Read`]; `None` if the read failed.
    pub fn read(&mut self, bytes: Option<&Bytes>, state: &State) {
        let Some(((page, offset, length), cursor)) = self.reading.take().zip(self.cursor.as_mut())
        else {
            return;
        };
        let bytes = &bytes.cloned().unwrap_or_default();
        let written = state.pages().get(page).map_or(0, |it| it.written);
        let is_cut_short = (bytes.len() as u64) < written.saturating_sub(offset).min(length.into());
        cursor.end_read(PageRead {
            page,
            offset,
            bytes,
            is_cut_short,
        });
    }

    /// Whether a message that only this broker has enters the target's history with its queues.
    fn is_queued(&self, message: &Message, state: &State) -> bool {
        let (id, routes) = (
            message.id,
            state
                .message_record(message.id)
                .map(|it| it.routes)
                .unwrap_or_default(),
        );
        let queues = Vec::from_iter(
            routes
                .iter()
                .map(|it| it.queue)
                .filter(|it| !self.acknowledged.contains(&(*it, id))),
        );
        self.paged.contains(&id)
            || !queues.is_empty() && history_address(state, message, &queues, false).is_some()
    }

    /// Queues a paged message that the target lacks: if it is still on a queue, or only in a history.
    fn add_paged(&mut self, place: PagePlace, record: MessageRecord, state: &State) {
        let PagePlace { page: id, index } = place;
        let is_known = self.known.covers(record.message.id, place);
        let Some(page) = state.pages().get(id) else {
            return;
        };
        if record.message.id.0 <= self.highest_id {
            return;
        }
        if let Some((_, part)) = state.pages().of_history(id) {
            let at = HistoryPlace {
                history: part.history,
                place,
                offset: part.first + u64::from(index),
                time: part.last_time,
            };
            if !is_known && !self.is_queued(&record.message, state) {
                self.name_if_forwarded(&record, state);
                let content = EntryContent::Own(record);
                let entry = HistoryRecord::Entry(HistoryEntry { at, content });
                self.ready.push_back(Item::Record(Record::History(entry)));
            }
            return;
        }
        if !page.is_durable(index) {
            return;
        }
        let left = page
            .shares()
            .filter(|(queue, share)| {
                share.pending.contains(index) && state.queues().get(*queue).is_some()
            })
            .map(|(queue, share)| {
                let mark = share.marks.get(&index).copied().unwrap_or_default();
                Route {
                    queue: *queue,
                    count: mark.count,
                    scheduled: mark.scheduled,
                }
            });
        let routes: SmallVec<[Route; 1]> = left.collect();
        let queues = Vec::from_iter(routes.iter().map(|it| it.queue));
        self.paged.extend(
            history_address(state, &record.message, &queues, true).map(|_| record.message.id),
        );
        if !routes.is_empty() && !is_known {
            let message = MessageRecord { routes, ..record };
            self.name_if_forwarded(&message, state);
            self.ready
                .push_back(Item::Record(Record::Paged(PagedRecord {
                    place,
                    address: page.address,
                    message,
                })));
        }
    }

    /// Queues the MQTT sessions, retained messages and duplicate ids.
    fn add_rest(&mut self, state: &State) {
        self.ready
            .extend(sessions::diverged_items(state, self.highest_id));
        let retained = state.retained().iter();
        let retained = retained.filter(|message| message.id.0 > self.highest_id);
        let retained = retained.map(|message| {
            Record::Retained(MessageRecord {
                message: message.clone(),
                routes: SmallVec::new(),
            })
        });
        self.ready.extend(retained.map(Item::Record));
        let ids = state.duplicates().iter();
        let mut ids: Vec<_> = ids.filter(|(_, age, _)| *age > self.highest_id).collect();
        ids.sort_unstable_by_key(|(_, age, _)| *age);
        let ids = ids.into_iter().map(|(address, sequence, id)| {
            Record::DuplicateId(DuplicateIdRecord {
                address: address.clone(),
                id: id.clone(),
                sequence,
            })
        });
        self.ready.extend(ids.map(Item::Record));
    }
}

/// The pages of histories that may have messages beyond the common part, ascending: the last common one of each, and all later.
fn diverged_history_pages(state: &State, highest_id: u64) -> Vec<PageId> {
    let (mut last_common, mut pages) = (OrderedMap::new(), Vec::new());
    for (id, page) in state.pages().of_histories() {
        match page
            .history
            .as_ref()
            .filter(|_| id.0 - FIRST_HISTORY_PAGE.0 <= highest_id)
        {
            Some(part) => _ = last_common.insert(part.history, id),
            None => pages.push(id),
        }
    }
    pages.extend(last_common.into_values());
    pages.sort_unstable();
    pages
}
