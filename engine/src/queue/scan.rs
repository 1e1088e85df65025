// SPDX-License-Identifier: Apache-2.0
//! Finds the next message of a [scanning consumer](super::scanners), which examines no message twice.

use hind_model::id::MessageId;
use hind_model::selector::Selector;

use super::consumer::Consumer;
use super::message_index::{INDEXED_AFTER, MessageIndex, ReadyMessages};
use super::scanners::Scan;
use super::{Entry, Place, Queue};
use crate::keys::ConsumerKey;

/// One call's progress of a [`Scan`].
struct ScanRun<'a> {
    queue: &'a Queue,
    key: ConsumerKey,
    /// `None` for the redistributor.
    consumer: Option<&'a Consumer>,
    scan: &'a mut Scan,
    index: &'a mut Option<Box<MessageIndex>>,
    budget: &'a mut usize,
    /// The messages that it has skipped because of their groups, with their owners.
    owned: Vec<(MessageId, ConsumerKey)>,
}

impl Queue {
    /// The next message of a scan that was taken from the scanners. `None` also if the budget runs out.
    pub(super) fn next_by_scan(
        &mut self,
        key: ConsumerKey,
        mut scan: Scan,
        budget: &mut usize,
    ) -> Option<MessageId> {
        let mut index = self.message_index.take();
        let mut run = ScanRun {
            queue: self,
            key,
            consumer: self.consumers.get(&key).map(|it| &**it),
            scan: &mut scan,
            index: &mut index,
            budget,
            owned: Vec::new(),
        };
        let (next, owned) = (run.first(), run.owned);
        self.message_index = index;
        self.scanners.as_mut()?.put_scan(key, scan);
        for (id, owner) in owned {
            self.set_aside(id, owner);
        }
        next
    }

    /// Tells the scanning consumers of a message that has become ready. With `is_new` false, those whose scans have passed it
    /// have received it before.
    pub(super) fn offer_to_scanners(&mut self, id: MessageId, is_new: bool) {
        let (Some(scanners), Some(entry)) = (&mut self.scanners, self.entries.get(id)) else {
            return;
        };
        // Such a message leaves memory only when every scan has passed it.
        match self.options.non_destructive && entry.paged.is_some() {
            true => scanners.wake_all(),
            false => scanners.wake_for(&entry.message),
        }
        if is_new {
            let past = scanners.past(&entry.message);
            past.into_iter().for_each(|key| self.offer(key, id));
        }
    }

    /// Gives a consumer a message that its scan will not reach, if it accepts the message.
    pub(super) fn offer(&mut self, key: ConsumerKey, id: MessageId) {
        let Some(entry) = self.entries.get(id) else {
            return;
        };
        if !self.is_taken_by(key, &entry.message, entry.origin) {
            return;
        }
        let Some(scanners) = &mut self.scanners else {
            return;
        };
        if let Some(Scan { returned, .. }) = scanners.scan_mut(key) {
            if returned.len() >= 64.max(2 * (self.ready.len() + self.cursor.ahead.len())) {
                returned.retain(|(_, id)| self.entries.get(*id).is_some_and(is_deliverable));
            }
            returned.insert(rank_of(entry));
        }
        scanners.wake(key);
    }

    /// Undoes [`Queue::offer`].
    pub(super) fn withdraw_offer(&mut self, key: ConsumerKey, id: MessageId) {
        let scan = self.scanners.as_mut().and_then(|it| it.scan_mut(key));
        if let Some((scan, entry)) = scan.zip(self.entries.get(id)) {
            scan.returned.remove(&rank_of(entry));
        }
    }
}

impl ScanRun<'_> {
    fn first(&mut self) -> Option<MessageId> {
        for level in (0..10u8).rev() {
            let returned = self.first_returned(9 - level);
            let level = usize::from(level);
            if returned.is_some_and(|id| id <= self.scan.scanned[level]) {
                return returned;
            }
            // Messages read ahead from pages come after those that have not been scanned.
            let before = returned.or(self.queue.cursor.read_before);
            let unseen = self.first_unseen(level, before.unwrap_or(MessageId(u64::MAX)));
            if unseen.is_some() || *self.budget == 0 {
                return unseen;
            }
            if returned.is_some() {
                return returned;
            }
        }
        None
    }

    /// The first available message of a rank that was offered to the consumer. Forgets the entries before it.
    fn first_returned(&mut self, rank: u8) -> Option<MessageId> {
        while !self.scan.returned.is_empty()
            && let Some(&(at, id)) = self.scan.returned.range((rank, MessageId(0))..).next()
            && at == rank
        {
            let entry = self.queue.entries.get(id).filter(|it| is_deliverable(it));
            if entry.is_some_and(|it| self.is_group_free(it)) {
                return Some(id);
            }
            self.scan.returned.remove(&(rank, id));
        }
        None
    }

    /// Advances the scan of a level to the first message that the consumer can have.
    fn first_unseen(&mut self, level: usize, before: MessageId) -> Option<MessageId> {
        let queue = self.queue;
        if !queue.ready.has_after(level, self.scan.scanned[level]) {
            return None;
        }
        // A lookup costs about as much for each key as the evaluation of one message.
        let keys: usize = self.scan.terms.iter().map(|it| it.keys.len()).sum();
        let is_shallow = queue.ready.len() <= INDEXED_AFTER;
        let mut portion = match self.index {
            _ if keys == 0 || is_shallow || queue.cursor.read_before.is_some() => usize::MAX,
            Some(index) if index.covers(&self.scan.terms) => keys - 1,
            _ => keys + INDEXED_AFTER,
        };
        loop {
            let unseen = queue.ready.after(level, self.scan.scanned[level]);
            for id in unseen.take_while(|id| *id < before).take(portion) {
                if *self.budget == 0 {
                    return None;
                }
                if self.accepts(&queue.entries[id]) {
                    return Some(id);
                }
                self.scan.scanned[level] = id;
                (*self.budget, portion) = (*self.budget - 1, portion - 1);
            }
            if portion > 0 {
                return None;
            }
            let (index, scan) = (self.index.get_or_insert_default(), &mut *self.scan);
            let ready = ReadyMessages {
                ids: &queue.ready,
                entries: &queue.entries,
            };
            let scanned = &mut scan.scanned[level];
            *scanned = index.skip(ready, &scan.terms, level, *scanned, self.budget);
            portion = keys;
        }
    }

    fn accepts(&mut self, entry: &Entry) -> bool {
        let Some(consumer) = self.consumer else {
            return self.queue.is_unwanted_here(&entry.message);
        };
        let takes = consumer.takes(&entry.message, entry.origin, self.key.0);
        charge_selector(consumer.selector.as_ref(), self.budget);
        takes && self.is_group_free(entry)
    }

    fn is_group_free(&mut self, entry: &Entry) -> bool {
        let owner = self.queue.other_owner(self.key, entry);
        self.owned.extend(owner.map(|it| (entry.message.id, it)));
        owner.is_none()
    }
}

/// A message's position in the order of delivery.
pub(super) fn rank_of(entry: &Entry) -> (u8, MessageId) {
    (9 - entry.message.priority.min(9), entry.message.id)
}

fn is_deliverable(entry: &Entry) -> bool {
    matches!(entry.place, Place::Ready | Place::Ahead)
}

/// Takes the work of a costly selector from a scan's budget, but for the unit of the message that it has just examined.
#[inline]
pub(super) fn charge_selector(selector: Option<&Selector>, budget: &mut usize) {
    let work = selector.map_or(0, Selector::take_work);
    *budget = budget.saturating_sub(work).max((*budget).min(1));
}
