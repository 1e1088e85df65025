// SPDX-License-Identifier: Apache-2.0
//! The check that no message leaves a queue uncounted.

use super::State;

impl State {
    /// Checks that each queue's added messages equal those present plus their fates. That holds until a counter is reset.
    ///
    /// # Panics
    /// If they do not.
    #[doc(hidden)]
    pub fn check_fates(&self) {
        // A purge counts paged messages before it has removed their entries in memory.
        for queue in self.queues.by_id().filter(|it| !it.is_purging()) {
            let (of, present) = (queue.counters(), self.message_count(queue.id()));
            let left = of.acknowledged + of.expired + of.killed + of.replaced;
            let name = queue.name();
            assert!(
                of.added == present + left,
                "the queue {name} has {present} messages, and counts {of:?}"
            );
        }
    }
}
