// SPDX-License-Identifier: Apache-2.0
//! A client's acknowledgements: their transactions, and the copies of messages that a failover has left with the client.

use hind_model::protocol::Close;

use super::Client;
use crate::acknowledgement::{self, AckFailure, NOT_DISPATCHED};
use crate::codec::{MessageAck, TransactionId};
use crate::context::Context;

const STALE_COPY: &str = "a transaction has consumed a copy of a message that the client has kept through its last \
    failover. The transaction is rolled back, and the connection is closed so that the client reconnects and drops such copies";

impl Client {
    /// Handles a `MessageAck`. One that cannot be carried out fails its transaction. Returns why the connection must close, if
    /// it must.
    pub(super) fn acknowledge(&mut self, ack: &MessageAck, cx: &mut Context<'_>) -> Option<Close> {
        let settles = acknowledgement::outcome(ack.ack_type).is_some();
        let id = ack.transaction_id.as_ref().filter(|_| settles);
        let work = id.map(|id| self.transactions.work(id)).transpose();
        let result = work.map_err(AckFailure::Refused).and_then(|work| {
            let transaction = work.map(|work| {
                work.is_replayed = false;
                work.id
            });
            self.consumers.acknowledge(ack, transaction, cx)
        });
        if let Some(id) = id
            && (result.is_err() || self.may_cover_abandoned_branch(ack, id))
        {
            self.transactions.fail(id, self.sessions.root, cx);
        }
        let exception = match result.err()? {
            AckFailure::Refused(exception) => exception,
            AckFailure::StaleCopy if !self.transactions.replay.is_reconnect => {
                NOT_DISPATCHED.into()
            }
            // After a rollback the client would redeliver the copy by itself, for ever. Only a broken connection makes it forget.
            AckFailure::StaleCopy if id.is_some() => {
                return Some(Close::Refused(STALE_COPY.to_owned()));
            }
            // After an exception, a consumer with `AUTO_ACKNOWLEDGE` would never acknowledge again.
            AckFailure::StaleCopy => {
                cx.respond(ack.header);
                return None;
            }
        };
        // Not a ConnectionError: stale acknowledgements are normal after a failover.
        cx.send_exception_response(ack.header, exception);
        None
    }

    /// Whether an acknowledgement may also cover the messages of a branch that the client has given up in silence.
    ///
    /// If a failover has interrupted a branch, the client refuses its commit in one phase, but does not roll it back. The
    /// consumer's next acknowledgement then includes the branch's messages, whose work is undone. One rollback makes the
    /// client deliver them again.
    fn may_cover_abandoned_branch(&mut self, ack: &MessageAck, id: &TransactionId) -> bool {
        matches!(id, TransactionId::Xa(_))
            && self.transactions.branches.has_undecided_replay()
            && self.consumers.note_old_copy(ack)
    }
}
