// SPDX-License-Identifier: Apache-2.0
//! The commit of a producer's message for one queue, in memory and without further records. It does what [`Store::commit`] would do
//! for that placement, without building a change.

use std::sync::Arc;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;

use super::placement::deliver_directly;
use crate::journal::record::{MessageRecord, Record, Route};
use crate::store::Store;
use crate::turn::Turn;

impl Store {
    /// Whether [`Store::commit_plainly`] may be used: no mirror, tracer or arriving MQTT session has to see a placement, and the gate has
    /// no reason to refuse one.
    pub(crate) fn commits_plainly(&self) -> bool {
        !self.mirrors.is_on()
            && self.mirrors_record().is_none()
            && self.tracer.is_none()
            && self.staging().is_empty()
            && !self.gate.is_stalled()
    }

    /// `is_logged`: the queue [logs](crate::queue::Queue::logs) the message.
    #[inline]
    pub(crate) fn commit_plainly(
        &mut self,
        from: ConnectionId,
        message: Arc<Message>,
        queue: QueueId,
        is_logged: bool,
        turn: &mut Turn<'_>,
    ) {
        debug_assert!(self.commits_plainly());
        debug_assert_eq!(
            self.queue(queue).map(|it| it.logs(&message)),
            Some(is_logged)
        );
        let id = message.id;
        let position = if is_logged {
            let (count, scheduled) = (0, 0);
            let routes = [Route {
                queue,
                count,
                scheduled,
            }]
            .into();
            let unit = [Record::Message(MessageRecord { message, routes })];
            self.append(
                &Some(from).into(),
                &unit,
                self.settings().sync_non_transactional,
                turn,
            );
            turn.storage.appended()
        } else {
            let position = self.known_position(from).unwrap_or(turn.storage.appended());
            if self.gate.is_open(position) && deliver_directly(self, queue, &message, turn) {
                return;
            }
            self.state.put_on(queue, &message, 0, 0);
            position
        };
        if let Some(queue) = self.queue_mut(queue) {
            queue.set_origin(id, from);
        }
        self.enqueue(Some(from), queue, id, position, turn.now);
    }
}
