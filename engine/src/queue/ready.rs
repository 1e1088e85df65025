// SPDX-License-Identifier: Apache-2.0
//! The messages that are ready for delivery: ten priority levels, each ordered oldest first.

use hind_model::id::MessageId;

use crate::id_map::IdMap;

/// The ids of the messages ready for delivery.
///
/// *Invariants*: `levels` descend by priority; `len` counts the ids of all of them.
#[derive(Debug, Default)]
pub struct Ready {
    /// Only the priorities that the queue has seen, which is usually one.
    levels: Vec<Level>,
    len: usize,
}

#[derive(Debug)]
struct Level {
    priority: u8,
    ids: IdMap<MessageId, ()>,
}

impl Ready {
    /// How many messages are ready.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether no message is ready.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Inserts a message in id order, which is almost always at the end of its level.
    ///
    /// # Panics
    /// If the message is ready already.
    pub fn insert(&mut self, priority: u8, id: MessageId) {
        let priority = priority.min(9);
        let at = self.levels.partition_point(|it| it.priority > priority);
        if self.levels.get(at).is_none_or(|it| it.priority != priority) {
            let ids = IdMap::default();
            self.levels.reserve_exact(1);
            self.levels.insert(at, Level { priority, ids });
        }
        let is_new = self.levels[at].ids.insert(id, ()).is_none();
        assert!(is_new, "message {id} is ready twice");
        self.len += 1;
    }

    /// Removes a message, and returns whether it was present.
    pub fn remove(&mut self, priority: u8, id: MessageId) -> bool {
        let mut levels = self.levels.iter_mut();
        let level = levels.find(|level| level.priority == priority.min(9));
        let found = level.is_some_and(|level| level.ids.remove(id).is_some());
        self.len -= usize::from(found);
        found
    }

    /// The next message: the oldest of the highest level.
    pub fn first(&self) -> Option<MessageId> {
        self.levels.iter().find_map(|it| Some(it.ids.first()?.0))
    }

    /// The oldest message of any level.
    pub(super) fn oldest(&self) -> Option<MessageId> {
        let firsts = self.levels.iter().filter_map(|it| it.ids.first());
        firsts.map(|(id, ())| id).min()
    }

    /// Ids of one level above `after`, ascending.
    pub fn after(&self, priority: usize, after: MessageId) -> impl Iterator<Item = MessageId> + '_ {
        let mut levels = self.levels.iter();
        let level = levels.find(|level| usize::from(level.priority) == priority);
        let ids = level.into_iter().flat_map(move |it| it.ids.after(after));
        ids.map(|(id, ())| id)
    }

    /// Whether a level has an id above `after`.
    pub(super) fn has_after(&self, priority: usize, after: MessageId) -> bool {
        let level = self
            .levels
            .iter()
            .find(|it| usize::from(it.priority) == priority);
        level.is_some_and(|it| it.ids.after(after).next().is_some())
    }

    /// The priority and id of the next message among those above the given id of their level.
    pub(super) fn first_after(&self, after: &[MessageId; 10]) -> Option<(u8, MessageId)> {
        self.levels.iter().find_map(|level| {
            let (id, ()) = level.ids.after(after[usize::from(level.priority)]).next()?;
            Some((level.priority, id))
        })
    }

    /// Every id, highest level first.
    pub fn iter(&self) -> impl Iterator<Item = MessageId> + '_ {
        self.levels.iter().flat_map(|level| level.ids.keys())
    }
}

#[cfg(test)]
mod tests {

    use hind_model::ordered::OrderedSet;

    use super::*;

    #[test]
    fn highest_priority_first_then_oldest_and_given_back_at_its_place() {
        let mut ready = Ready::default();
        for (priority, id) in [(4, 1), (9, 2), (4, 3), (4, 5)] {
            ready.insert(priority, MessageId(id));
        }
        assert!(ready.remove(4, MessageId(3)));
        assert!(!ready.remove(4, MessageId(3)));
        ready.insert(4, MessageId(3));
        let order: Vec<u64> = ready.iter().map(|id| id.0).collect();
        assert_eq!(order, [2, 1, 3, 5]);
        assert_eq!(
            ready
                .after(4, MessageId(1))
                .map(|id| id.0)
                .collect::<Vec<_>>(),
            [3, 5]
        );
        assert_eq!((ready.len(), ready.first()), (4, Some(MessageId(2))));
    }

    #[test]
    fn what_is_taken_from_the_middle_and_given_back_in_any_order_is_found_in_order() {
        let mut ready = Ready::default();
        let mut expected = OrderedSet::new();
        for id in 1..=1_000 {
            ready.insert(4, MessageId(id));
            expected.insert(MessageId(id));
        }
        let mut random = hind_model::random::Random::new(3);
        for step in 0..20_000 {
            let id = MessageId(random.number() % 1_000 + 1);
            if expected.remove(&id) {
                assert!(ready.remove(4, id));
            } else {
                assert!(!ready.remove(4, id));
                ready.insert(4, id);
                expected.insert(id);
            }
            assert_eq!(ready.first(), expected.first().copied(), "step {step}");
            assert_eq!(ready.len(), expected.len());
            let after = ready.after(4, id).next();
            assert_eq!(after, expected.range(MessageId(id.0 + 1)..).next().copied());
        }
        assert!(ready.iter().eq(expected.iter().copied()));
    }
}
