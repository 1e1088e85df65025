// SPDX-License-Identifier: Apache-2.0
//! Sends with forwarding headers in a transaction. A node that scales down hands over its prepared branches in that way.

use hind_model::command::{Outcome, Send};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::Message;

use super::{Operation, Transactions};
use crate::routing::{Routed, Router, forwarded};
use crate::turn::{Turn, Unit};

impl Transactions {
    /// Adds a message that [has forwarding headers](forwarded::has_headers) to its transaction.
    ///
    /// If the other node's branch had acknowledged the message on a queue, it is stored on that queue at once and
    /// acknowledged in this transaction: a rollback makes it deliverable, and a commit removes it.
    pub(crate) fn send_forwarded(
        &mut self,
        router: &mut Router,
        from: ConnectionId,
        session: SessionId,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let transaction = send.transaction.ok_or(Refusal::Unknown("transaction"))?;
        let (acknowledged, is_sent) =
            forwarded::prepare_for_transaction(router, from, session, &mut send, turn);
        for queue in acknowledged {
            self.reserve_operation(&mut router.cx, from, transaction, 0)?;
            let message = store_reserved(router, from, &send.message, queue, turn);
            let open = self.reserve_operation(&mut router.cx, from, transaction, 0)?;
            open.operations.push(Operation::Settle {
                queue,
                messages: vec![message],
                outcome: Outcome::Accepted,
            });
        }
        match is_sent {
            true => self.send_in_transaction(router, from, session, send, turn),
            false => Ok(()),
        }
    }
}

/// Stores a copy of a message on a queue, as if it had been delivered.
fn store_reserved(
    router: &mut Router,
    from: ConnectionId,
    message: &Message,
    queue: QueueId,
    turn: &mut Turn<'_>,
) -> MessageId {
    let cx = &mut router.cx;
    let copy = Message {
        id: MessageId(cx.new_id(turn)),
        properties: message.properties.without_forwarding_headers(),
        ..message.clone()
    };
    let logs = cx.state.queues.get(queue).is_some_and(|it| it.logs(&copy));
    let routed = Routed::in_memory(copy, queue, logs);
    let mut unit = Unit::new();
    routed.records(&mut unit);
    cx.commit(Some(from), &unit, true, turn);
    if !logs {
        cx.state.put_on(queue, &routed.message, 0, 0);
    }
    if let Some(queue) = cx.state.queues.get_mut(queue) {
        queue.reserve(routed.message.id);
    }
    routed.message.id
}
