// SPDX-License-Identifier: Apache-2.0
//! Preparing a branch. From then on it holds its messages itself: they get their places when it commits. What it has
//! acknowledged stays on its queue and is given to nobody.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::command::{Outcome, Send};
use hind_model::event::Prepared;
use hind_model::id::{ConnectionId, MessageId, PreparedId, QueueId, SessionId, Xid};
use hind_model::xa::XaError;

use super::{Operation, Transaction};
use crate::engine::{Engine, Turn, Unit};
use crate::queue::Entry;
use crate::storage::record::{MessageRecord, PreparedRecord, PreparedSendRecord, Record, Route};

/// What preparing a branch collects.
#[derive(Debug, Default)]
struct Preparation {
    unit: Unit,
    /// What the log says that it acknowledges.
    acknowledged: Vec<(QueueId, MessageId)>,
    /// What it settles that is in no log, or otherwise than by an acknowledgement.
    volatile: Vec<Operation>,
    /// Messages that come from pages to the log, so that no page has to stay for them.
    unpaged: BTreeMap<MessageId, MessageRecord>,
    /// Their places, with whoever sent them.
    moved: Vec<(QueueId, MessageId, ConnectionId)>,
}

impl Engine {
    /// Makes a branch durable without carrying it out. Refused as rolled back, it has been, and is forgotten.
    pub(super) fn prepare_branch(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        turn: &mut Turn<'_>,
    ) -> Result<Prepared, XaError> {
        // Somebody else may have prepared or ended it, and that may not be durable.
        self.wait_for_everything(from, turn);
        self.check_idle(from, session, xid)?;
        let Some(transaction) = self.take_branch(xid, XaError::Protocol) else {
            return self.waiting(xid).map(|_| Prepared::Ready);
        };
        let memory = self.state.prepared.memory().bytes + transaction.bytes;
        if memory > self.settings.limits.prepared_bytes || !self.can_commit(&transaction, turn) {
            self.undo(Some(from), transaction.operations, turn);
            return Err(XaError::RolledBack);
        }
        if transaction.operations.is_empty() {
            return Ok(Prepared::ReadOnly);
        }
        self.prepare(from, xid, transaction.operations, turn);
        Ok(Prepared::Ready)
    }

    /// Whether everything of the branch can be done now.
    fn can_commit(&mut self, transaction: &Transaction, turn: &mut Turn<'_>) -> bool {
        // The prepare itself writes the messages once.
        let copies = 1 + super::COPIES_AT_COMMIT;
        self.refuses(transaction, copies, turn).is_none()
            && self
                .targets_of_branch(&transaction.operations, turn)
                .is_some()
    }

    fn prepare(
        &mut self,
        from: ConnectionId,
        xid: &Xid,
        operations: Vec<Operation>,
        turn: &mut Turn<'_>,
    ) {
        let id = PreparedId(self.new_id(turn));
        let mut preparation = Preparation::default();
        for operation in operations {
            match operation {
                Operation::Send(send) => {
                    let number = MessageId(self.new_id(turn));
                    preparation.send(id, number, send);
                }
                Operation::Settle {
                    queue,
                    messages,
                    outcome: Outcome::Accepted,
                } => {
                    for message in messages {
                        self.prepare_acknowledgement(queue, message, &mut preparation);
                    }
                }
                settle => preparation.volatile.push(settle),
            }
        }
        let Preparation {
            mut unit,
            acknowledged,
            volatile,
            unpaged,
            moved,
        } = preparation;
        unit.extend(unpaged.into_values().map(Record::Message));
        unit.push(Record::Prepared(PreparedRecord {
            id,
            xid: xid.clone(),
            at: turn.now.wall,
            heuristic: None,
            acknowledged,
        }));
        let sync = self.settings.sync_transactional;
        self.commit(Some(from), &unit, sync, turn);
        self.state.prepared.add_volatile(id, volatile);
        for (queue, message, origin) in moved {
            self.keep_from_all(queue, message, origin);
        }
    }

    /// An acknowledgement that stands in the log survives with the branch; any other lasts as long as the broker runs.
    fn prepare_acknowledgement(
        &self,
        queue_id: QueueId,
        message: MessageId,
        preparation: &mut Preparation,
    ) {
        let queue = self.state.queues.get(queue_id);
        let Some((queue, entry)) = queue.and_then(|queue| Some((queue, queue.entry(message)?)))
        else {
            return;
        };
        let place = entry.paged;
        let page = place.and_then(|place| self.state.pages.get(place.page));
        let logs = match place {
            None => queue.logs(&entry.message),
            Some(at) => {
                queue.logs_page(at.page) && page.is_some_and(|page| page.is_durable(at.index))
            }
        };
        if !logs {
            preparation.volatile.push(Operation::Settle {
                queue: queue_id,
                messages: vec![message],
                outcome: Outcome::Accepted,
            });
            return;
        }
        preparation.acknowledged.push((queue_id, message));
        if let Some(place) = place {
            preparation.unit.push(Record::PageAcknowledge {
                queue: queue_id,
                place,
                message,
            });
            let known = self.state.message_record(message);
            preparation.unpage(queue_id, entry, known);
        }
    }

    /// A message that has come from its page to the log is with the branch, as it was before.
    fn keep_from_all(&mut self, id: QueueId, message: MessageId, origin: ConnectionId) {
        self.page_work.wanting.insert(id);
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        queue.reserve(message);
        // It was counted when it came.
        queue.counters.added -= 1;
        if let Some(entry) = queue.entry_mut(message) {
            entry.origin = origin;
        }
    }
}

impl Preparation {
    fn send(&mut self, branch: PreparedId, number: MessageId, send: Send) {
        let mut message = send.message;
        Arc::make_mut(&mut message).id = number;
        self.unit.push(Record::PreparedSend(PreparedSendRecord {
            branch,
            routing: send.routing,
            message: MessageRecord {
                message,
                routes: Default::default(),
            },
        }));
    }

    /// A message that came from a page goes to the log, for one queue more than the log has it for already.
    fn unpage(&mut self, queue: QueueId, entry: &Entry, known: Option<MessageRecord>) {
        let id = entry.message.id;
        let record = self.unpaged.entry(id).or_insert_with(|| {
            known.unwrap_or_else(|| MessageRecord {
                message: entry.message.clone(),
                routes: Default::default(),
            })
        });
        record.routes.push(Route {
            queue,
            count: entry.attempts,
            scheduled: entry.scheduled,
        });
        self.moved.push((queue, id, entry.origin));
    }
}
