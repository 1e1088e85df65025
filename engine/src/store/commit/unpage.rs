// SPDX-License-Identifier: Apache-2.0
//! Moves reserved messages from their pages to the journal, so that a prepared branch keeps no page alive.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;
use smallvec::SmallVec;

use super::Change;
use super::removal::Remover;
use crate::journal::record::{MessageRecord, Record, Route};
use crate::keys::QueuedMessage;
use crate::store::Store;
use crate::turn::Turn;

impl Store {
    /// Commits a change together with the move of these durable messages, which are depaged. They stay reserved on their queues.
    pub(crate) fn commit_unpaging(
        &mut self,
        mut change: Change<'_>,
        messages: &[QueuedMessage],
        turn: &mut Turn<'_>,
    ) {
        let (mut records, mut origins) = (OrderedMap::new(), Vec::new());
        for &queued in messages {
            let entry = self
                .queue(queued.queue)
                .and_then(|it| it.entry(queued.message));
            let Some((entry, place)) = entry.and_then(|it| Some((it, it.paged?))) else {
                continue;
            };
            // The message may have a record for other queues already.
            let record = records.entry(queued.message).or_insert_with(|| {
                self.state
                    .message_record(queued.message)
                    .unwrap_or_else(|| MessageRecord {
                        message: Arc::clone(&entry.message),
                        routes: SmallVec::new(),
                    })
            });
            record.routes.push(Route {
                queue: queued.queue,
                count: entry.attempts,
                scheduled: entry.scheduled,
            });
            origins.push((queued, entry.origin));
            let mut remover = Remover {
                overtaken: Vec::new(),
                store: self,
                cause: &change.cause,
                awaited_move: None,
                unit: &mut change.unit,
            };
            remover.erase_paged(queued, place, turn);
        }
        change
            .unit
            .extend(records.into_values().map(Record::Message));
        self.commit(&mut change, turn);
        for (queued, origin) in origins {
            if let Some(queue) = self.queue_mut(queued.queue) {
                queue.reserve(queued.message);
                queue.uncount_added();
                queue.set_origin(queued.message, origin);
            }
        }
    }
}
