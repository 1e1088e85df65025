// SPDX-License-Identifier: Apache-2.0
//! How a refused message or commit is reported to its sender: by an outcome, or by detaching the link [AMQP 3.4.3, 4.3].
//!
//! `ANONTERM` is the OASIS specification "Using the AMQP Anonymous Terminus for Message Routing Version 1.0".

use hind_model::command::{Command, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::TransactionId;

use super::{Link, Session};
use crate::codec::{DeliveryState, Modified, Outcome};
use crate::context::Context;
use crate::convert::InvalidMessage;
use crate::disposition::send_outcome;
use crate::fault::{Fault, Scope, condition};
use crate::refusal;
use crate::transaction;

impl Session {
    /// Refuses the link's latest message, which is malformed or has no address.
    pub(super) fn refuse_invalid(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        transaction: Option<TransactionId>,
        invalid: &InvalidMessage,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        fail(transaction, &Refusal::Incomplete, cx);
        let scope = Scope::Link(handle);
        let fault = match invalid {
            InvalidMessage::Malformed(malformed) => {
                let (condition, clause) = (malformed.condition, malformed.clause);
                Fault::violation(scope, condition, clause, malformed.detail)
            }
            InvalidMessage::MissingAddress => {
                let detail = "Missing 'to' field for message sent to an anonymous producer";
                Fault::refused(scope, condition::PRECONDITION_FAILED, detail)
            }
        };
        self.incoming.take_one(number);
        let relayed = match self.link(handle) {
            Some(Link::Receiver(receiver)) => receiver.relayed,
            _ => None,
        };
        let fault = fault.with_tag(relayed);
        if is_settled {
            return Err(fault);
        }
        self.reject(handle, number, relayed.and(transaction), &fault, cx);
        self.renew_credit(handle, cx)
    }

    /// Rejects an unsettled message, or detaches its link if the source does not support `rejected`. The outcome is
    /// wrapped in the state of `transaction`, if one is given.
    pub(super) fn reject(
        &mut self,
        handle: u32,
        number: u32,
        transaction: Option<TransactionId>,
        fault: &Fault,
        cx: &mut Context<'_>,
    ) {
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return;
        };
        receiver.answered();
        if !receiver.supports_rejected {
            return self.close_link(handle, fault, cx);
        }
        let rejected = Outcome::Rejected(Some(fault.error()));
        self.settle_incoming(number, transaction, rejected, cx);
    }

    fn settle_incoming(
        &self,
        number: u32,
        transaction: Option<TransactionId>,
        outcome: Outcome<'_>,
        cx: &mut Context<'_>,
    ) {
        let name = transaction.map(transaction::name);
        let state = match &name {
            Some(txn_id) => DeliveryState::Transactional {
                txn_id,
                outcome: Some(outcome),
            },
            None => DeliveryState::Outcome(outcome),
        };
        send_outcome(self.channel, number, true, &state, cx);
    }

    /// The engine has refused a message of the client.
    pub(super) fn message_refused(&mut self, number: u32, refusal: &Refusal, cx: &mut Context<'_>) {
        let Some(delivery) = self.incoming.take_one(number) else {
            return;
        };
        if *refusal == Refusal::LinkStolen {
            // It has no outcome: the client sends it again on the link that took over.
            return;
        }
        // A refused upload is not part of the transaction yet, so the engine has not failed it.
        fail(delivery.transaction, refusal, cx);
        let scope = delivery.handle.map_or(Scope::Session, Scope::Link);
        let (condition, description) = (
            refusal::condition(refusal),
            refusal::description(refusal, true),
        );
        let fault = Fault::refused(scope, condition, description).with_tag(delivery.relayed);
        // On a link with an address the outcome stays bare, as in Artemis: Proton reports only that as a rejection.
        let transaction = delivery.relayed.and(delivery.transaction);
        let Some(handle) = delivery.handle else {
            if !delivery.is_settled {
                // The link is gone, but the client may still wait for the outcome.
                let rejected = Outcome::Rejected(Some(fault.error()));
                self.settle_incoming(number, transaction, rejected, cx);
            }
            return;
        };
        if self.is_own(handle) {
            return self.site_message_refused(handle, number, delivery.is_settled, refusal, cx);
        }
        // Without credit, a transacted producer would wait for capacity before it reaches the commit that must fail.
        if !delivery.is_settled && delivery.transaction.is_none() {
            self.drain(handle, refusal, cx);
        }
        let (endpoint, is_transient) = (self.endpoint(handle), refusal::is_transient(refusal));
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return;
        };
        receiver.forget(number, endpoint, cx);
        if let Some(partial) = &mut receiver.partial
            && partial.number == number
            && !partial.has_ended()
        {
            partial.refuse();
        }
        if delivery.is_settled {
            // A full address is not a routing error: the message is dropped, as on a link with an address.
            if !is_transient && receiver.reports_presettled(delivery.transaction) {
                self.close_link(handle, &fault, cx);
            }
        } else if is_transient
            && cx.options.modified_for_transient_errors
            && receiver.supports_modified
        {
            receiver.answered();
            let modified = Modified {
                delivery_failed: true,
                undeliverable_here: false,
                message_annotations: None,
            };
            self.settle_incoming(number, transaction, Outcome::Modified(modified), cx);
        } else {
            self.reject(handle, number, transaction, &fault, cx);
        }
        // `renew_credit` never fails.
        let _ = self.renew_credit(handle, cx);
    }

    /// The message of a link from another site stays at its source, and this counts no delivery attempt there. A full address
    /// withholds credit; after any other refusal the link is attached again later.
    fn site_message_refused(
        &mut self,
        handle: u32,
        number: u32,
        is_settled: bool,
        refusal: &Refusal,
        cx: &mut Context<'_>,
    ) {
        let (channel, session) = (self.channel, self.id);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return;
        };
        if let Some(partial) = &mut receiver.partial
            && partial.number == number
            && !partial.has_ended()
        {
            partial.refuse();
        }
        if !is_settled {
            receiver.answered();
        }
        let Refusal::AddressFull(full) = refusal else {
            if !is_settled {
                self.settle_incoming(number, None, Outcome::Released, cx);
            }
            return self.fail_link(handle, refusal.to_string(), cx);
        };
        let is_new = receiver.drain(full, channel, handle, session, cx);
        receiver.renew_if_low(channel, handle, session, cx);
        if is_new {
            let state = receiver.state(handle);
            self.send_flow(&state, cx);
        }
        if !is_settled {
            self.settle_incoming(number, None, Outcome::Released, cx);
        }
    }

    /// Drains the producer's credit if the refusal is for a full address.
    fn drain(&mut self, handle: u32, refusal: &Refusal, cx: &mut Context<'_>) {
        let (channel, session) = (self.channel, self.id);
        let Refusal::AddressFull(full) = refusal else {
            return;
        };
        if cx.options.drain_when_full
            && let Some(Link::Receiver(receiver)) = self.link(handle)
            && receiver.drain(full, channel, handle, session, cx)
        {
            let state = receiver.state(handle);
            self.send_flow(&state, cx);
        }
    }

    /// The engine has ended a transaction, or refused its commit [AMQP 4.3].
    pub(super) fn discharged(
        &mut self,
        number: u32,
        refusal: Option<&Refusal>,
        cx: &mut Context<'_>,
    ) {
        let to_detach = (0..)
            .zip(&mut self.links)
            .find_map(|(handle, link)| match link {
                Some(Link::Coordinator(coordinator)) => {
                    coordinator.take_discharge(number).then_some(handle)
                }
                _ => None,
            });
        let Some(refusal) = refusal else {
            return self.settle_incoming(number, None, Outcome::Accepted, cx);
        };
        let condition = match to_detach.is_none() && cx.remote_open.is_qpid_jms {
            // Qpid JMS reports a commit rejected with `amqp:transaction:rollback` as in doubt, and one rejected with any
            // other condition as rolled back.
            true => condition::FAILED,
            false => condition::TRANSACTION_ROLLBACK,
        };
        let scope = to_detach.map_or(Scope::Session, Scope::Link);
        let fault = Fault::refused(scope, condition, refusal.to_string());
        match to_detach {
            Some(handle) => self.close_link(handle, &fault, cx),
            None => self.settle_incoming(number, None, Outcome::Rejected(Some(fault.error())), cx),
        }
    }
}

/// Marks the transaction of a refused message, so that it can no longer commit.
fn fail(transaction: Option<TransactionId>, why: &Refusal, cx: &mut Context<'_>) {
    if let Some(transaction) = transaction {
        let fail = TransactionCommand::Fail(why.clone());
        cx.submit(Command::Transaction(transaction, fail));
    }
}
