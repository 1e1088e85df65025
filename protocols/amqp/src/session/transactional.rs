// SPDX-License-Identifier: Apache-2.0
//! Outgoing deliveries that are acquired or retired in a transaction, and how its end settles them
//! [AMQP 4.4.2 to 4.4.4].

use hind_model::command::{Command, Outcome as EngineOutcome, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::TransactionId;

use super::Session;
use crate::context::Context;
use crate::disposition::{decide, send_settled};
use crate::endpoint::Endpoint;
use crate::ticket::OutcomeKind;
use crate::transaction::End;

/// The part that a transaction has in an outgoing delivery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TransactionState {
    None,
    /// The client acquires the message only if this transaction commits.
    Acquired(TransactionId),
    /// The client's outcome applies if the transaction commits.
    Retired {
        transaction: TransactionId,
        kind: OutcomeKind,
        is_acquired: bool,
    },
    /// Its outcome was rolled back, and the client may give it another.
    RolledBack,
}

impl TransactionState {
    /// The transaction in which an outcome applies, when the client's disposition names `named`. A delivery belongs to
    /// at most one transaction; a second one that claims it can no longer commit [AMQP 4.4.2].
    pub fn transaction(
        self,
        named: Option<TransactionId>,
        cx: &mut Context<'_>,
    ) -> Option<TransactionId> {
        let own = match self {
            Self::Acquired(own) if cx.transactions.is_open(own) => own,
            Self::Retired { transaction, .. } => transaction,
            _ => return named,
        };
        if let Some(other) = named.filter(|named| *named != own) {
            let fail = TransactionCommand::Fail(Refusal::Unknown(
                "delivery: it is in another transaction",
            ));
            cx.submit(Command::Transaction(other, fail));
        }
        Some(own)
    }

    /// The outcome for the engine. A rollback counts as a delivery attempt; otherwise a message that fails every
    /// transaction would be redelivered for ever.
    pub fn engine_outcome(self, named: EngineOutcome) -> EngineOutcome {
        match (self, named) {
            (Self::RolledBack, EngineOutcome::Released) => EngineOutcome::Failed,
            _ => named,
        }
    }
}

impl Session {
    /// Settles or resets the deliveries that were acquired or retired in a transaction that has ended.
    pub fn transaction_ended(&mut self, id: TransactionId, end: End, cx: &mut Context<'_>) {
        let aborted = match end {
            End::Committed => None,
            End::RolledBack(_) | End::Aborted => self.outbox.abort(id, cx),
        };
        let (endpoint, mut withdrawn) = (self.endpoint(0), Vec::new());
        self.outgoing.forget(|number, outgoing| {
            let handle = outgoing.handle;
            let consumer = Endpoint { handle, ..endpoint }.consumer();
            let kind = match (outgoing.txn_state, end) {
                (TransactionState::None | TransactionState::RolledBack, _) => return false,
                (
                    TransactionState::Acquired(transaction)
                    | TransactionState::Retired { transaction, .. },
                    _,
                ) if transaction != id => {
                    return false;
                }
                (TransactionState::Acquired(_), End::Committed) => {
                    outgoing.txn_state = TransactionState::None;
                    return false;
                }
                (TransactionState::Acquired(_), _) => {
                    cx.submit_consumer(
                        consumer,
                        decide(outgoing.delivery, EngineOutcome::Failed, None),
                    );
                    OutcomeKind::Modified
                }
                (TransactionState::Retired { kind, .. }, End::Committed) => kind,
                (TransactionState::Retired { is_acquired, .. }, End::RolledBack(_))
                    if !is_acquired =>
                {
                    withdrawn.push((consumer, outgoing.delivery, outgoing.message));
                    outgoing.txn_state = TransactionState::RolledBack;
                    return false;
                }
                (TransactionState::Retired { .. }, _) => OutcomeKind::Modified,
            };
            // Aborting a delivery also settles it.
            if aborted != Some(number) {
                send_settled(endpoint.channel, number, kind, cx);
            }
            true
        });
        if !withdrawn.is_empty() {
            cx.submit(Command::Transaction(
                id,
                TransactionCommand::Withdraw(withdrawn),
            ));
        }
        self.pump(cx);
    }
}
