// SPDX-License-Identifier: Apache-2.0
//! Sends with forwarding headers in a transaction. A node that scales down hands over its prepared branches in that way.

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, MessageId, QueueId, TransactionId, Xid};
use hind_model::message::properties::{ACKNOWLEDGE_ON, ROUTE_TO};
use hind_model::message::{Message, Value};

use super::{Operation, Transactions};
use crate::routing::sender::Sender;
use crate::routing::{Router, forwarded};
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::turn::Turn;

impl Transactions {
    /// Reads the [forwarding headers](forwarded::has_headers) of a message in a transaction. Returns whether it is still to be sent.
    ///
    /// If the other node's branch had acknowledged the message on a queue, the prepare stores it on that queue as
    /// acknowledged in this branch: a rollback then makes it deliverable, and a commit removes it. A branch that ends before
    /// its prepare leaves nothing, because the other node still has the message and sends it again.
    pub(super) fn take_acknowledged(
        &mut self,
        router: &mut Router<'_>,
        sender: &Sender<'_>,
        transaction: TransactionId,
        send: &mut Send,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let Sender { from, session, .. } = *sender;
        let (acknowledged, is_sent) =
            forwarded::prepare_for_transaction(router, from, session, send, turn);
        for queue in acknowledged {
            let open =
                self.reserve_operation(router.store, router.clients, from, transaction, 0)?;
            open.operations.push(pending_acknowledgement(send, queue));
            if let Some(large) = send.message.body.large() {
                router.store.bodies_mut().acquire(large.id);
            }
        }
        Ok(is_sent)
    }

    /// Before a member's prepare: stores the messages that the branch acknowledges, and adds their acknowledgements.
    pub(super) fn store_acknowledged(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        xid: &Xid,
        turn: &mut Turn<'_>,
    ) {
        let open = self.branches.transaction_mut(xid);
        let open = open.filter(|it| it.failed.is_none());
        for operation in open.into_iter().flat_map(|it| &mut it.operations) {
            if let Operation::Send(send) = operation
                && let Some(Value::Long(queue)) = send.message.properties.get(ACKNOWLEDGE_ON)
            {
                let queue = QueueId(queue.cast_unsigned());
                let message = store_reserved(store, from, &send.message, queue, turn);
                store.bodies_mut().release_of(&send.message);
                *operation = Operation::acknowledgement(queue, message);
            }
        }
    }
}

/// A send to no queue, which holds an acknowledged message and its queue until the prepare.
fn pending_acknowledgement(send: &Send, queue: QueueId) -> Operation {
    let mut properties = send.message.properties.without(&[ROUTE_TO]);
    properties.push(ROUTE_TO, Value::Bytes(&[]));
    properties.push(ACKNOWLEDGE_ON, Value::Long(queue.0.cast_signed()));
    let mut send = send.clone();
    Arc::make_mut(&mut send.message).properties = properties.finish();
    Operation::Send(send)
}

/// Stores a copy of a message on a queue, as if it had been delivered.
fn store_reserved(
    store: &mut Store,
    from: ConnectionId,
    message: &Message,
    queue: QueueId,
    turn: &mut Turn<'_>,
) -> MessageId {
    let copy = Message {
        properties: message.properties.without_forwarding_headers(),
        ..message.clone()
    };
    let copy = Placement::onto(store, copy, &[queue], turn).held();
    let (id, mut change) = (copy.message.id, Change::new(Some(from), true));
    change.place(copy);
    store.commit(&mut change, turn);
    if let Some(queue) = store.queue_mut(queue) {
        queue.reserve(id);
    }
    id
}
