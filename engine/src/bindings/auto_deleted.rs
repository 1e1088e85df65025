// SPDX-License-Identifier: Apache-2.0
//! Remembers the queues that [auto-deletion](crate::lifetime::auto_delete) has taken.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::time::Instant;

use crate::notice::Notice;
use crate::queue::Queue;
use crate::turn::Turn;

/// The most deletions of each kind that [`AutoDeleted`] remembers.
const REMEMBERED_MAX: usize = 1_000;

/// The latest queues that were deleted, the newest first, for `why`. The many empty ones must not displace the others.
#[derive(Debug, Default)]
pub(crate) struct AutoDeleted {
    pub with_messages: VecDeque<Deletion>,
    empty: VecDeque<Deletion>,
}

#[derive(Debug)]
pub(crate) struct Deletion {
    pub queue: Arc<str>,
    pub address: Arc<str>,
    pub messages: u64,
    pub at: Instant,
}

impl AutoDeleted {
    pub fn note(&mut self, queue: &Queue, messages: u64, turn: &mut Turn<'_>) {
        let (name, address) = (Arc::clone(queue.name()), Arc::clone(queue.address_name()));
        let list = match messages {
            0 => &mut self.empty,
            _ => &mut self.with_messages,
        };
        list.truncate(REMEMBERED_MAX - 1);
        list.push_front(Deletion {
            queue: Arc::clone(&name),
            address: Arc::clone(&address),
            messages,
            at: turn.now.monotonic,
        });
        turn.notices.push(Notice::QueueAutoDeleted {
            queue: name,
            id: queue.id().0,
            address,
            messages,
        });
    }

    /// The last deletion that took messages, and the last that took none, of a queue with this name or address.
    pub fn last(&self, name: &str) -> impl Iterator<Item = &Deletion> {
        [&self.with_messages, &self.empty]
            .into_iter()
            .filter_map(move |list| {
                list.iter()
                    .find(|it| *it.queue == *name || *it.address == *name)
            })
    }
}
