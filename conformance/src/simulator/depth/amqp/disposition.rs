// SPDX-License-Identifier: Apache-2.0
//! The AMQP client's dispositions for the deliveries that it has received.

use hind_amqp::codec::{DeliveryState, Disposition, Modified, Outcome, Role};

use super::client::{Client, frame};
use super::link::LinkKind;
use super::session::{Awaited, Held};
use super::transaction::OpenTransaction;
use crate::simulator::depth::context::Context;

/// The outcome that the client gives to a delivery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Accepted,
    /// `released`: the message was not processed.
    Released,
    /// `modified` with `delivery-failed`; `true` also sets `undeliverable-here`.
    Failed(bool),
    /// `modified` with `undeliverable-here` only.
    Declined,
    /// `rejected`: the message can never be processed.
    Rejected,
    /// Settled without an outcome, which counts as a failure.
    NoOutcome,
}

impl Verdict {
    fn outcome(self) -> Option<Outcome<'static>> {
        let modified = |delivery_failed, undeliverable_here| {
            Outcome::Modified(Modified {
                delivery_failed,
                undeliverable_here,
                message_annotations: None,
            })
        };
        Some(match self {
            Self::Accepted => Outcome::Accepted,
            Self::Released => Outcome::Released,
            Self::Failed(not_here) => modified(true, not_here),
            Self::Declined => modified(false, true),
            Self::Rejected => Outcome::Rejected(None),
            Self::NoOutcome => return None,
        })
    }

    fn counter(self) -> &'static str {
        match self {
            Self::Accepted => "amqp_out.accepted",
            Self::Released => "amqp_out.released",
            Self::Failed(_) => "amqp_out.modified",
            Self::Declined => "amqp_out.declined",
            Self::Rejected => "amqp_out.rejected",
            Self::NoOutcome => "amqp_out.settled",
        }
    }
}

impl Client {
    /// Sends the outcome of the unsettled deliveries from `first` to `last`; in a transaction, if one is given.
    pub(super) fn answer(
        &mut self,
        at: usize,
        first: u32,
        last: u32,
        verdict: Verdict,
        transaction: Option<&OpenTransaction>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit(match transaction {
            Some(_) => "amqp_out.accepted_in_transaction",
            None => verdict.counter(),
        });
        let outcome = verdict.outcome();
        let awaited = transaction.is_none() && outcome.is_some() && cx.random.chance(50);
        let held = self.sessions[at].held.range(first..=last);
        let held: Vec<(u32, Held)> = held.map(|(number, held)| (*number, *held)).collect();
        for (number, held) in held {
            self.sessions[at].held.remove(&number);
            self.record_outcome(at, held, verdict, transaction, cx);
            if awaited {
                let awaited = match verdict {
                    Verdict::Accepted => Awaited::Accepted(held.id, held.uid),
                    Verdict::Rejected => Awaited::Rejected(held.id, held.uid),
                    _ => Awaited::GivenBack,
                };
                self.sessions[at].awaited.insert(number, awaited);
            }
        }
        let state = match (transaction, outcome) {
            (Some(begun), outcome) => Some(DeliveryState::Transactional {
                txn_id: &begun.name,
                outcome,
            }),
            (None, outcome) => outcome.map(DeliveryState::Outcome),
        };
        let disposition = Disposition {
            role: Role::Receiver,
            first,
            last: (last != first).then_some(last),
            settled: !awaited,
            state,
            batchable: false,
        };
        frame(Self::channel(at), &disposition, &[])
    }

    /// Records the outcome in the model.
    fn record_outcome(
        &mut self,
        at: usize,
        held: Held,
        verdict: Verdict,
        transaction: Option<&OpenTransaction>,
        cx: &mut Context<'_>,
    ) {
        let (id, uids) = (held.id, [held.uid]);
        let number = transaction.map(|begun| begun.number);
        match verdict {
            Verdict::Accepted => cx.model.acknowledging(id, &uids, number),
            Verdict::Released | Verdict::Declined => cx.model.given_back(id, &uids),
            Verdict::Failed(_) | Verdict::NoOutcome => cx.model.rejecting(id, &uids),
            Verdict::Rejected => cx.model.condemning(id, held.uid),
        }
        let not_here = matches!(verdict, Verdict::Failed(true) | Verdict::Declined);
        let link = self.sessions[at].links.get_mut(&held.handle);
        if let Some(LinkKind::Consumes(consumer)) = link.map(|link| &mut link.work)
            && not_here
        {
            consumer.declined.insert(held.uid);
        }
    }
}
