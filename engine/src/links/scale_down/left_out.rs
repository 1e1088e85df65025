// SPDX-License-Identifier: Apache-2.0
//! The queues that the target does not take. A scale-down moves all others, and then names these.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;

use crate::notice::Notice;
use crate::notice::scale_down::ScaleDownEvent;
use crate::state::State;
use crate::turn::Turn;

/// A queue is left out after this many refusals without a message moving. Consumers at the target may free a full address.
const REFUSALS_MAX: u32 = 8;
/// The most queues that are logged.
const LOGGED_MAX: usize = 100;

/// The queues that are left out, each with the reason.
#[derive(Debug, Default)]
pub(super) struct LeftOut {
    queues: OrderedMap<Arc<str>, String>,
    /// The refusals since a message last moved, or a queue was left out.
    pub refusals: u32,
}

impl LeftOut {
    /// Notes a refusal, and leaves the queue out if it is final or one too many.
    pub fn refused(&mut self, queue: Arc<str>, reason: String, is_final: bool) {
        self.refusals += u32::from(!is_final);
        if is_final || self.refusals >= REFUSALS_MAX {
            self.refusals %= REFUSALS_MAX;
            self.queues.entry(queue).or_insert(reason);
        }
    }

    pub fn contains(&self, queue: &str) -> bool {
        self.queues.contains_key(queue)
    }

    pub fn len(&self) -> usize {
        self.queues.len()
    }

    /// Logs the queues that still exist, and returns their number.
    pub fn log(&self, state: &State, turn: &mut Turn<'_>) -> usize {
        let events = Vec::from_iter(self.queues.iter().filter_map(|(queue, reason)| {
            Some(ScaleDownEvent::LeftOut {
                messages: state.message_count(state.queues().named(queue)?.id()),
                queue: Arc::clone(queue),
                reason: reason.clone(),
            })
        }));
        let count = events.len();
        turn.notices
            .extend(events.into_iter().take(LOGGED_MAX).map(Notice::ScaleDown));
        count
    }
}
