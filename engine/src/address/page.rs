// SPDX-License-Identifier: Apache-2.0
//! A page of an address: some of its messages, in a file instead of in memory.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use hind_model::id::{AddressId, LargeId, MessageId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::history_part::HistoryPart;
use super::origins::Origins;
use crate::journal::index_set::IndexSet;
use crate::journal::record::{Mark, MessageRecord, PageRecord, Route, Share};

/// The life cycle of a page's file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Stage {
    /// Accepts messages. The journal has all of them, and the file may have some. Ends with [`Page::close`].
    Open,
    /// Accepts no more messages, and waits to be written completely.
    Closed,
    /// All writes and the sync are requested. Ends with a [`PageRecord`] in the journal.
    Sealing,
    /// The file is durable, and the journal has dropped the messages.
    Sealed,
}

/// A message of a page that is not in its file yet.
#[derive(Clone, Debug)]
pub struct Unwritten {
    /// The message's index in the page.
    pub index: u32,
    /// The message, with every queue of the address it is for.
    pub record: MessageRecord,
}

/// A page of an address: some of its messages, in a file instead of in memory.
///
/// *Invariants*: a queue's pending messages were added and not acknowledged on it; `shares` ascends by queue;
/// `unwritten` ascends, and everything before its first message is in the file.
#[derive(Debug)]
pub struct Page {
    /// The address.
    pub address: AddressId,
    /// The state of its file.
    pub stage: Stage,
    /// The number of indices assigned.
    pub messages: u32,
    /// The number of assigned indices whose message has not been added yet.
    pub reserved: u32,
    /// The id of the first message.
    pub first: MessageId,
    /// The earliest time at which a message expires, ms since 1970; 0 = none does.
    pub expires: u64,
    /// Bytes of the messages in it, for the page limits.
    pub bytes: u64,
    /// Messages before this one are in the file.
    pub in_file: u32,
    /// Bytes of its file, those of `unwritten` not counted.
    pub written: u64,
    /// The index and file offset at which each of this run's writes ended.
    pub pieces: Vec<(u32, u64)>,
    /// The size of `unwritten`, in bytes.
    pub unwritten_bytes: u64,
    /// The messages that are not in the file yet.
    pub unwritten: VecDeque<Unwritten>,
    /// Whether the file was set aside because part of it is unreadable.
    pub damaged: bool,
    pub(super) durable: IndexSet,
    pub(super) shares: SmallVec<[(QueueId, Share); 1]>,
    pub(super) large: BTreeMap<u32, LargeId>,
    /// Messages that wait at the gate. They and all later ones are invisible to queues.
    pub held: BTreeSet<u32>,
    /// The connections that sent the messages.
    pub(crate) origins: Origins,
    /// Set for a page of a history, which has no address and no shares.
    pub(crate) history: Option<Box<HistoryPart>>,
    /// Whether its history has assigned indices in this turn.
    pub(crate) has_new_entries: bool,
}

impl Page {
    pub(super) fn new(address: AddressId) -> Self {
        Self {
            address,
            stage: Stage::Open,
            messages: 0,
            reserved: 0,
            first: MessageId(u64::MAX),
            expires: 0,
            bytes: 0,
            in_file: 0,
            written: 0,
            pieces: Vec::new(),
            unwritten_bytes: 0,
            unwritten: VecDeque::new(),
            damaged: false,
            durable: IndexSet::default(),
            shares: SmallVec::new(),
            large: BTreeMap::new(),
            held: BTreeSet::new(),
            origins: Origins::default(),
            history: None,
            has_new_entries: false,
        }
    }

    /// The index of the first message that queues may not read yet.
    pub fn visible(&self) -> u32 {
        self.held.first().copied().unwrap_or(self.messages)
    }

    /// The file offset of a message, or of an earlier one.
    pub fn offset_of(&self, index: u32) -> u64 {
        let after = self.pieces.partition_point(|(first, _)| *first <= index);
        after.checked_sub(1).map_or(0, |at| self.pieces[at].1)
    }

    /// The pending messages of a queue.
    pub fn share(&self, queue: QueueId) -> Option<&Share> {
        let at = self.share_at(queue).ok()?;
        Some(&self.shares[at].1)
    }

    /// The index of a queue's share in `shares`, or where to insert it.
    pub(super) fn share_at(&self, queue: QueueId) -> Result<usize, usize> {
        self.shares.binary_search_by_key(&queue, |(id, _)| *id)
    }

    /// Whether the message with this index is still on a queue.
    pub(crate) fn is_pending(&self, queue: QueueId, index: u32) -> bool {
        self.share(queue)
            .is_some_and(|it| it.pending.contains(index))
    }

    /// How many messages are pending for a queue.
    pub fn left(&self, queue: QueueId) -> u32 {
        self.share(queue).map_or(0, |share| share.pending.len())
    }

    /// The pending messages, by queue.
    pub fn shares(&self) -> impl Iterator<Item = &(QueueId, Share)> {
        self.shares.iter()
    }

    /// Whether the message is durable.
    pub fn is_durable(&self, index: u32) -> bool {
        self.durable.contains(index)
    }

    /// The large bodies that the page references.
    pub fn large(&self) -> impl Iterator<Item = LargeId> + '_ {
        self.large.values().copied()
    }

    /// Closes the page to new messages.
    pub fn close(&mut self) {
        self.stage = self.stage.max(Stage::Closed);
    }

    pub(super) fn share_mut(&mut self, queue: QueueId) -> &mut Share {
        let at = self.share_at(queue).unwrap_or_else(|at| {
            self.shares.insert(at, (queue, Share::default()));
            at
        });
        &mut self.shares[at].1
    }

    pub(super) fn is_done(&self) -> bool {
        let left = self
            .shares
            .iter()
            .any(|(_, share)| !share.pending.is_empty());
        !left && self.reserved == 0 && self.history.is_none()
    }

    /// Adds a message, or more routes of a known one. Returns the queues for which it is newly pending.
    pub(super) fn put(
        &mut self,
        index: u32,
        message: &Arc<Message>,
        routes: &[Route],
        logged: bool,
    ) -> SmallVec<[QueueId; 1]> {
        let mut fresh = SmallVec::new();
        self.messages = self.messages.max(index + 1);
        self.first = self.first.min(message.id);
        if message.expiration != 0 && (self.expires == 0 || message.expiration < self.expires) {
            self.expires = message.expiration;
        }
        if logged {
            self.durable.insert(index);
        }
        if let Some(large) = message.body.large() {
            self.large.insert(index, large.id);
        }
        for route in routes {
            let share = self.share_mut(route.queue);
            if share.pending.insert(index) {
                fresh.push(route.queue);
            }
            if route.count != 0 || route.scheduled != 0 {
                let (count, scheduled) = (route.count, route.scheduled);
                share.marks.insert(index, Mark { count, scheduled });
            }
        }
        self.keep(index, message, routes);
        fresh
    }

    /// Keeps the message until it is in the file.
    fn keep(&mut self, index: u32, message: &Arc<Message>, routes: &[Route]) {
        if index < self.in_file {
            return;
        }
        // Within a unit, journalled messages are applied first, whatever their indices.
        let at = self.unwritten.partition_point(|kept| kept.index < index);
        match self.unwritten.get_mut(at) {
            Some(kept) if kept.index == index => {
                let known = &mut kept.record.routes;
                for route in routes {
                    if known.iter().all(|other| other.queue != route.queue) {
                        known.push(*route);
                    }
                }
            }
            _ => {
                self.bytes += message.size();
                self.unwritten_bytes += message.size();
                let record = MessageRecord {
                    message: message.clone(),
                    routes: routes.iter().copied().collect(),
                };
                self.unwritten.insert(at, Unwritten { index, record });
            }
        }
    }

    /// The number of pending messages of each queue that has any.
    pub(super) fn pending_counts(&self) -> Vec<(QueueId, u64)> {
        let left = |(queue, share): &(QueueId, Share)| (*queue, u64::from(share.pending.len()));
        let pending_counts = self.shares.iter().map(left);
        pending_counts.filter(|(_, left)| *left > 0).collect()
    }

    /// Marks the page as sealed. Returns the bytes of unwritten messages that this discards, which exist only after a
    /// restart.
    pub(super) fn mark_sealed(&mut self, record: &PageRecord) -> u64 {
        if self.stage == Stage::Sealed {
            return 0;
        }
        self.stage = Stage::Sealed;
        self.unwritten.clear();
        self.in_file = record.messages;
        self.written = record.size;
        self.messages = record.messages;
        std::mem::take(&mut self.unwritten_bytes)
    }

    /// Replaces the page's state with its record during replay. The page may be partly known, because the journal has
    /// dropped only some of its messages. Returns the bytes of unwritten messages that this discards.
    pub(super) fn restore(&mut self, record: &PageRecord) -> u64 {
        self.unwritten.clear();
        self.stage = Stage::Sealed;
        self.messages = record.messages;
        self.in_file = record.messages;
        self.first = record.first;
        self.expires = record.expires;
        self.bytes = record.size;
        self.written = record.size;
        self.durable = record.durable.clone();
        self.shares = record.shares.iter().cloned().collect();
        self.shares.sort_by_key(|(queue, _)| *queue);
        self.large = record.large.clone();
        let pending = |index| {
            self.shares
                .iter()
                .any(|(_, share)| share.pending.contains(index))
        };
        self.large.retain(|index, _| pending(*index));
        std::mem::take(&mut self.unwritten_bytes)
    }

    /// Removes and returns a message's large body, if the message is no longer pending for any queue.
    pub(super) fn take_unneeded_body(&mut self, index: u32) -> Option<LargeId> {
        let mut shares = self.shares.iter();
        match shares.any(|(_, share)| share.pending.contains(index)) {
            true => None,
            false => self.large.remove(&index),
        }
    }
}
