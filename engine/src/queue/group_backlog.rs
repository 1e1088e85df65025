// SPDX-License-Identifier: Apache-2.0
//! The messages that wait for the owners of their groups.
//!
//! A scan that meets a message of another consumer's group sets it aside for that consumer. The consumers without a filter
//! share one scan, so a message costs the same however many they are.

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::ready::Ready;
use super::roster::Roster;
use super::scan::rank_of;
use super::{Place, Queue};
use crate::keys::ConsumerKey;

/// The consumer for which a message is set aside, and whether the message was read ahead of the page cursor.
type Owner = (ConsumerKey, bool);

/// The messages of a queue that are set aside, and the shared scan of the others.
///
/// *Invariants*: `by_bucket` and `by_owner` have the same messages; a ready message up to `scanned` is in them or in `returned`.
#[derive(Debug, Default)]
pub(super) struct GroupBacklog {
    /// Per priority level.
    scanned: [MessageId; 10],
    /// By [`rank_of`].
    returned: OrderedSet<(u8, MessageId)>,
    by_bucket: OrderedMap<(u32, MessageId), Owner>,
    by_owner: OrderedMap<Owner, Ready>,
    /// Includes the consumers without a filter that can receive and have a message set aside.
    pub owners: Roster,
    /// The messages that are still to be offered to all consumers again.
    freed: Vec<Freed>,
}

/// Messages that have lost their owner.
#[derive(Clone, Copy, Debug)]
enum Freed {
    Bucket(u32),
    Owner(Owner),
}

impl GroupBacklog {
    /// Whether no message is set aside.
    pub fn is_empty(&self) -> bool {
        self.by_bucket.is_empty()
    }

    /// Whether messages have lost their owner and were not offered again yet.
    pub fn is_freeing(&self) -> bool {
        !self.freed.is_empty()
    }

    pub fn has_for(&self, key: ConsumerKey) -> bool {
        self.by_owner.contains_key(&(key, false))
    }

    /// Whether the shared scan has a message left.
    pub fn has_unscanned(&self, ready: &Ready) -> bool {
        self.first_unscanned(ready).is_some()
    }

    fn first_unscanned(&self, ready: &Ready) -> Option<(u8, MessageId)> {
        let unseen = ready.first_after(&self.scanned);
        let unseen = unseen.map(|(priority, id)| (9 - priority, id));
        unseen
            .into_iter()
            .chain(self.returned.first().copied())
            .min()
    }

    /// Notes that the groups of a bucket may have lost their owner.
    pub fn free_bucket(&mut self, bucket: u32) {
        self.free(Freed::Bucket(bucket));
    }

    /// Notes that a consumer has closed.
    pub fn free_owner(&mut self, key: ConsumerKey) {
        self.free(Freed::Owner((key, false)));
        self.free(Freed::Owner((key, true)));
    }

    fn free(&mut self, freed: Freed) {
        if self.first_of(freed).is_some() {
            self.freed.push(freed);
        }
    }

    fn first_of(&self, freed: Freed) -> Option<MessageId> {
        match freed {
            Freed::Bucket(bucket) => {
                let ((at, id), _) = self.by_bucket.range((bucket, MessageId(0))..).next()?;
                (*at == bucket).then_some(*id)
            }
            Freed::Owner(owner) => self.by_owner.get(&owner)?.first(),
        }
    }

    fn next_freed(&mut self) -> Option<MessageId> {
        loop {
            match self.first_of(*self.freed.last()?) {
                Some(id) => return Some(id),
                None => self.freed.pop(),
            };
        }
    }

    /// Notes that a message has become ready or free, or (without `is_ready`) that it is not ready. `bucket` is that of its group.
    pub fn set_ready(&mut self, message: &Message, bucket: Option<u32>, is_ready: bool) {
        let (priority, id) = (message.priority.min(9), message.id);
        if let Some(owner) = bucket.and_then(|it| self.by_bucket.remove(&(it, id)))
            && let Some(own) = self.by_owner.get_mut(&owner)
            && own.remove(priority, id)
            && own.is_empty()
        {
            self.by_owner.remove(&owner);
        }
        if id <= self.scanned[usize::from(priority)] {
            match is_ready {
                true => self.returned.insert((9 - priority, id)),
                false => self.returned.remove(&(9 - priority, id)),
            };
        }
    }
}

impl Queue {
    /// The next message of a consumer without a filter on a queue with groups. `None` also if the budget runs out.
    pub(super) fn next_in_groups(
        &mut self,
        key: ConsumerKey,
        budget: &mut usize,
    ) -> Option<MessageId> {
        let own = self.group_backlog()?.first_of(Freed::Owner((key, false)));
        let own = own.map(|id| rank_of(&self.entries[id]));
        while let Some((rank, id)) = self.group_backlog()?.first_unscanned(&self.ready)
            && own.is_none_or(|own| (rank, id) < own)
        {
            let Some(owner) = self.other_owner(key, &self.entries[id]) else {
                return Some(id);
            };
            *budget = budget.checked_sub(1)?.saturating_sub(2);
            self.set_aside(id, owner);
            let backlog = &mut self.groups.as_mut()?.backlog;
            let scanned = &mut backlog.scanned[usize::from(9 - rank)];
            *scanned = id.max(*scanned);
        }
        own.map(|(_, id)| id)
    }

    pub(super) fn group_backlog(&self) -> Option<&GroupBacklog> {
        Some(&self.groups.as_ref()?.backlog)
    }

    /// Sets a message aside for the owner of its group, until the group loses that owner.
    pub(super) fn set_aside(&mut self, id: MessageId, owner: ConsumerKey) {
        let entry = &self.entries[id];
        let bucket = self.bucket_of(&entry.message);
        let Some((bucket, groups)) = bucket.zip(self.groups.as_mut()) else {
            return;
        };
        let (backlog, listed) = (&mut groups.backlog, (owner, entry.place == Place::Ahead));
        backlog.returned.remove(&rank_of(entry));
        if backlog.by_bucket.contains_key(&(bucket, id)) {
            return;
        }
        backlog.by_bucket.insert((bucket, id), listed);
        let own = backlog.by_owner.entry(listed).or_default();
        own.insert(entry.message.priority, id);
        if own.len() == 1 {
            self.consumer_changed(owner);
        }
    }

    /// Offers the messages that have lost their owner to all consumers. Returns false if the budget runs out first.
    pub(super) fn offer_freed(&mut self, budget: &mut usize) -> bool {
        while let Some(id) = self.groups.as_mut().and_then(|it| it.backlog.next_freed()) {
            if *budget == 0 {
                return false;
            }
            let entry = &self.entries[id];
            let (message, place) = (entry.message.clone(), entry.paged);
            let is_ready = entry.place == Place::Ready;
            self.update_groups(&message, is_ready);
            match place.filter(|_| !is_ready) {
                Some(place) => self.offer_ahead(id, place),
                None => self.offer_to_scanners(id, true),
            }
            *budget = budget.saturating_sub(3 + self.unkeyed_scanners());
        }
        true
    }

    /// See [`GroupBacklog::set_ready`].
    pub(super) fn update_groups(&mut self, message: &Message, is_ready: bool) {
        let may_be_aside = self.group_backlog().is_some_and(|it| !it.is_empty());
        let bucket = may_be_aside.then(|| self.bucket_of(message)).flatten();
        if let Some(groups) = &mut self.groups {
            groups.backlog.set_ready(message, bucket, is_ready);
        }
    }

    /// Forgets which messages are set aside, so that all scans begin again.
    pub(super) fn forget_group_backlog(&mut self) {
        let Some(groups) = self.groups.as_mut().filter(|it| !it.backlog.is_empty()) else {
            return;
        };
        groups.backlog = GroupBacklog::default();
        if let Some(scanners) = &mut self.scanners {
            scanners.restart();
        }
    }
}
