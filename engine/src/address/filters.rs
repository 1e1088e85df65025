// SPDX-License-Identifier: Apache-2.0
//! Finds the queues of an address whose filters may match a message, without evaluating the others.

use hind_model::id::QueueId;
use hind_model::ordered::OrderedMap;
use hind_model::selector::{Fields, Selector};
use hind_model::time::Instant;

use crate::incident::FilterCounts;
use crate::selector_index::{Key, SelectorIndex, Term};

/// All queues of an address, by their filters.
#[derive(Debug, Default)]
pub(crate) struct FilterIndex {
    index: SelectorIndex<QueueId>,
    lookups: u64,
    last_lookup: Option<Instant>,
    /// For the queues that lookups can rule out, or could.
    ruled_out: OrderedMap<QueueId, RuledOut>,
}

/// The messages for which the index has ruled out a queue. A lookup touches only its candidates, so this is brought up to date when
/// the queue is next among them.
#[derive(Clone, Copy, Debug, Default)]
struct RuledOut {
    count: u64,
    last: Option<Instant>,
    /// Every later lookup has ruled the queue out; `None` if none can.
    as_of: Option<u64>,
}

impl FilterIndex {
    /// Whether it rules out enough queues to be worth a lookup.
    pub fn is_selective(&self) -> bool {
        self.index.is_selective()
    }

    /// Adds a queue, or replaces its filter.
    pub fn insert(&mut self, queue: QueueId, filter: Option<&Selector>) {
        self.index.insert(queue, &Term::all_of(filter));
        let is_keyed = self.index.keys_of_item(&queue) != [Key::ANY];
        if is_keyed || self.ruled_out.contains_key(&queue) {
            let as_of = is_keyed.then_some(self.lookups);
            self.ruled_out.insert(
                queue,
                RuledOut {
                    as_of,
                    ..self.ruled_out(queue)
                },
            );
        }
    }

    pub fn remove(&mut self, queue: QueueId) {
        self.index.remove(&queue);
        self.ruled_out.remove(&queue);
    }

    /// The queues that may take a message, oldest first.
    pub fn candidates(&self, message: &dyn Fields) -> Vec<QueueId> {
        let mut queues = Vec::from_iter(self.index.candidates(message));
        queues.sort();
        queues.dedup();
        queues
    }

    /// Records a message that was routed among these [candidates](FilterIndex::candidates).
    pub fn count_lookup(&mut self, candidates: &[QueueId], now: Instant) {
        for queue in candidates {
            let known = self.ruled_out(*queue);
            if known.as_of.is_some() {
                let as_of = Some(self.lookups + 1);
                self.ruled_out.insert(*queue, RuledOut { as_of, ..known });
            }
        }
        (self.lookups, self.last_lookup) = (self.lookups + 1, Some(now));
    }

    /// Adds the messages that a queue's filter would have rejected to those that it has evaluated.
    pub fn complete(&self, queue: QueueId, evaluated: FilterCounts) -> FilterCounts {
        let RuledOut { count, last, .. } = self.ruled_out(queue);
        FilterCounts {
            rejected: evaluated.rejected + count,
            last_rejected: evaluated.last_rejected.max(last),
            ..evaluated
        }
    }

    fn ruled_out(&self, queue: QueueId) -> RuledOut {
        let mut known = self.ruled_out.get(&queue).copied().unwrap_or_default();
        if let Some(as_of) = known.as_of.filter(|it| *it < self.lookups) {
            known.count += self.lookups - as_of;
            (known.last, known.as_of) = (self.last_lookup, Some(self.lookups));
        }
        known
    }
}

#[cfg(test)]
mod tests {
    use hind_model::message::{Kind, Message};

    use super::*;

    #[test]
    fn a_queue_counts_the_messages_for_which_it_was_ruled_out_while_it_had_its_filter() {
        let mut index = FilterIndex::default();
        let route = |index: &mut FilterIndex, priority: u8, now: u64| {
            let message = Message::new("a".into(), Kind::Default, bytes::Bytes::new());
            let candidates = index.candidates(&Message {
                priority,
                ..message
            });
            index.count_lookup(&candidates, Instant::from_nanos(now));
            Vec::from_iter(candidates.iter().map(|it| it.0))
        };
        let filter = |text| Selector::parse(text).expect("valid");
        index.insert(QueueId(1), filter("JMSPriority = 1").as_ref());
        index.insert(QueueId(2), filter("JMSPriority > 1").as_ref());
        assert_eq!(route(&mut index, 3, 10), [2]);
        index.insert(QueueId(3), filter("JMSPriority = 3").as_ref());
        assert_eq!(route(&mut index, 3, 20), [2, 3]);
        assert_eq!(route(&mut index, 1, 30), [1, 2]);
        index.insert(QueueId(1), None);
        assert_eq!(route(&mut index, 5, 40), [1, 2]);
        let counts = [1, 2, 3].map(|it| index.complete(QueueId(it), FilterCounts::default()));
        assert_eq!(
            counts.map(|it| (it.rejected, it.last_rejected.map_or(0, Instant::as_nanos))),
            [(2, 20), (0, 0), (2, 40)]
        );
    }
}
