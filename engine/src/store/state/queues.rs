// SPDX-License-Identifier: Apache-2.0
//! The broker's queues, indexed by id, name and user.

use std::ops::Bound::{self, Unbounded};
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::QueueId;
use hind_model::ordered::{OrderedMap, OrderedSet};

use crate::id_map::IndexedMap;
use crate::journal::record::QueueRecord;
use crate::queue::{Queue, scoped_name};

/// The queues, by id and by name.
///
/// *Invariant*: `by_user` counts the queues of `by_id`.
#[derive(Debug, Default)]
pub struct Queues {
    by_id: IndexedMap<QueueId, Box<Queue>>,
    by_name: OrderedMap<Arc<str>, QueueId>,
    /// The queues whose name `by_name` gives to another one. Only a replayed journal has any: activation renames them.
    hidden: OrderedSet<(Arc<str>, QueueId)>,
    by_user: OrderedMap<Arc<str>, usize>,
    /// The user and the name of each queue that may have a [scoped name](scoped_name).
    scoped: OrderedSet<(Arc<str>, Arc<str>)>,
    /// The highest id when a queue got its present record, if that is above the queue's own id.
    changed_after: OrderedMap<QueueId, u64>,
    /// Bytes of all names.
    names: u64,
    /// The number of queues of stream consumers. Only their ids find them.
    streams: usize,
}

impl Queues {
    /// The approximate memory of the queues in bytes, without their messages.
    pub fn weight(&self) -> u64 {
        const EACH: u64 = 1_024;
        self.names + EACH * self.by_id.len() as u64
    }

    /// The queue of that name.
    pub fn named(&self, name: &str) -> Option<&Queue> {
        self.get(*self.by_name.get(name)?)
    }

    /// The queue that an FQQN means: the one on the address with that name, or else with its scoped name.
    pub(crate) fn on_address(&self, address: &str, name: &str) -> Option<&Queue> {
        let find = |name: &str| {
            self.named(name)
                .filter(|it| **it.address_name() == *address)
        };
        find(name).or_else(|| {
            find(
                &self
                    .has_scoped()
                    .then(|| scoped_name::scoped(name, address))?,
            )
        })
    }

    /// The same, or else the queue of that name on any address; `None` if this is no FQQN.
    pub(crate) fn qualified(&self, fqqn: &str) -> Option<&Queue> {
        let (address, name) = split_fqqn(fqqn);
        self.on_address(address, name?)
            .or_else(|| self.named(name?))
    }

    /// False only if no queue has a scoped name.
    pub(crate) fn has_scoped(&self) -> bool {
        !self.scoped.is_empty()
    }

    /// A queue that this user has asked for by this name, and that has got a scoped one.
    pub(crate) fn scoped_of(&self, user: &Arc<str>, name: &str) -> Option<&Queue> {
        let first = (Arc::clone(user), Arc::from(scoped_name::scoped(name, "")));
        let (_, found) = self
            .scoped
            .range(first..)
            .next()
            .filter(|it| it.0 == *user)?;
        self.named(found)
            .filter(|it| scoped_name::plain(found, it.address_name()) == Some(name))
    }

    /// The queue with that id.
    #[inline]
    pub fn get(&self, id: QueueId) -> Option<&Queue> {
        Some(self.by_id.get(id)?)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: QueueId) -> Option<&mut Queue> {
        Some(self.by_id.get_mut(id)?)
    }

    /// All queues, sorted by name. Before activation, queues that repeat a name come last.
    pub fn iter(&self) -> impl Iterator<Item = &Queue> {
        let hidden = self.hidden.iter().filter_map(|(_, id)| self.get(*id));
        self.by_name_from(Unbounded).chain(hidden)
    }

    /// The queues that have the name of an older queue.
    pub(crate) fn duplicates(&self) -> Vec<QueueId> {
        let indexed = self
            .hidden
            .iter()
            .filter_map(|(name, _)| Some((name, *self.by_name.get(name)?)));
        let mut all = Vec::from_iter(
            self.hidden
                .iter()
                .map(|(name, id)| (name, *id))
                .chain(indexed),
        );
        all.sort_unstable();
        all.dedup();
        let repeated = all.windows(2).filter(|pair| pair[0].0 == pair[1].0);
        repeated.map(|pair| pair[1].1).collect()
    }

    /// The queues from this name on, sorted by name.
    pub(crate) fn by_name_from(&self, from: Bound<&str>) -> impl Iterator<Item = &Queue> {
        let ids = self.by_name.range::<str, _>((from, Unbounded));
        ids.filter_map(|(_, id)| self.get(*id))
    }

    /// The names that sort nearest to `name`: at most `count` on each side.
    pub(crate) fn names_around<'a>(
        &'a self,
        name: &str,
        count: usize,
    ) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        let before = self
            .by_name
            .range::<str, _>((Unbounded, Bound::Excluded(name)));
        let after = self
            .by_name
            .range::<str, _>((Bound::Included(name), Unbounded));
        let around = after.take(count).chain(before.rev().take(count));
        around.map(|(name, _)| name)
    }

    /// All queues, oldest first. Faster than [`Queues::iter`].
    pub(crate) fn by_id(&self) -> impl Iterator<Item = &Queue> {
        self.by_id
            .values()
            .map(|queue| &**queue)
            .filter(|queue| !queue.is_stream())
    }

    /// The queue with the next higher id.
    pub(crate) fn next_after(&self, id: QueueId) -> Option<&Queue> {
        Some(self.by_id.after(id).find(|(_, it)| !it.is_stream())?.1)
    }

    /// The queue with that id, if it is that of a stream consumer.
    #[inline]
    pub(crate) fn stream_mut(&mut self, id: QueueId) -> Option<&mut Queue> {
        match self.streams {
            0 => None,
            _ => self.get_mut(id).filter(|queue| queue.is_stream()),
        }
    }

    /// All queues, to be changed.
    pub(crate) fn by_id_mut(&mut self) -> impl Iterator<Item = &mut Queue> {
        self.by_id.values_mut().map(|queue| &mut **queue)
    }

    /// The ids of all queues, sorted by name.
    pub fn ids(&self) -> Vec<QueueId> {
        self.by_name.values().copied().collect()
    }

    /// The number of queues that have a name.
    pub(crate) fn count(&self) -> usize {
        self.by_name.len()
    }

    /// The number of queues that a user owns.
    pub(crate) fn count_of(&self, user: &str) -> usize {
        self.by_user.get(user).copied().unwrap_or(0)
    }

    /// Whether a queue had its present record when the message with this id was routed. After compaction and a restart, a queue
    /// can seem to have changed later than it did.
    pub(crate) fn is_unchanged_since(&self, id: QueueId, message: u64) -> bool {
        self.changed_after.get(&id).copied().unwrap_or(id.0) < message
    }

    /// Notes that a queue is about to get this record, while no id is above `last_id`.
    pub(super) fn note_change(&mut self, record: &QueueRecord, last_id: u64) {
        if last_id > record.id.0 && self.get(record.id).is_none_or(|it| it.record() != record) {
            self.changed_after.insert(record.id, last_id);
        }
    }

    /// Adds a queue. The queue is found by name only after [`Queues::index_name`].
    pub(super) fn insert(&mut self, mut queue: Queue) {
        if let Some(newest) = self.by_id.last() {
            queue.share_texts_with(newest);
        }
        *self.by_user.entry(queue.record().user.clone()).or_default() += 1;
        self.streams += usize::from(queue.is_stream());
        self.by_id.insert(queue.id(), Box::new(queue));
    }

    /// Replaces the record of an existing queue.
    pub(super) fn replace_record(&mut self, record: QueueRecord) {
        let (id, name) = (record.id, Arc::clone(&record.name));
        let is_renamed = self.get(id).is_some_and(|it| *it.name() != name) && self.unindex_name(id);
        let Some(queue) = self.by_id.get_mut(record.id) else {
            return;
        };
        *self.by_user.entry(record.user.clone()).or_default() += 1;
        let former = queue.record().user.clone();
        if self.scoped.remove(&(former.clone(), record.name.clone())) {
            self.scoped
                .insert((record.user.clone(), record.name.clone()));
        }
        queue.replace_record(record);
        self.uncount(&former);
        if is_renamed {
            self.index_name(name, id);
        }
    }

    pub(super) fn index_name(&mut self, name: Arc<str>, id: QueueId) {
        let length = name.len() as u64;
        if let Some(queue) = self
            .by_id
            .get(id)
            .filter(|_| name.contains(scoped_name::SEPARATOR))
        {
            self.scoped
                .insert((queue.record().user.clone(), name.clone()));
        }
        match self.by_name.insert(Arc::clone(&name), id) {
            None => self.names += length,
            Some(other) if other != id => _ = self.hidden.insert((name, other)),
            Some(_) => {}
        }
    }

    /// Takes a queue out of the index of names, which uncovers any other queue of that name. Returns whether the queue was indexed.
    fn unindex_name(&mut self, id: QueueId) -> bool {
        let Some(queue) = self.get(id) else {
            return false;
        };
        let (name, user) = (queue.name().clone(), queue.record().user.clone());
        if self.by_name.get(&name) != Some(&id) {
            return self.hidden.remove(&(name, id));
        }
        self.by_name.remove(&name);
        self.names -= name.len() as u64;
        self.scoped.remove(&(user, name.clone()));
        let first = self.hidden.range((name.clone(), QueueId(0))..).next();
        if let Some(other) = first.filter(|it| it.0 == name).cloned() {
            self.hidden.remove(&other);
            self.index_name(name, other.1);
        }
        true
    }

    pub(super) fn remove(&mut self, id: QueueId) -> Option<Box<Queue>> {
        self.unindex_name(id);
        self.changed_after.remove(&id);
        let queue = self.by_id.remove(id)?;
        self.uncount(&queue.record().user);
        self.streams -= usize::from(queue.is_stream());
        Some(queue)
    }

    fn uncount(&mut self, user: &str) {
        let count = self.by_user.get_mut(user).expect("every queue is counted");
        *count -= 1;
        if *count == 0 {
            self.by_user.remove(user);
        }
    }
}
