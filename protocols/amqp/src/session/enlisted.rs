// SPDX-License-Identifier: Apache-2.0
//! Deliveries that are unsettled while a transaction has a part in them, and what its end makes of them [AMQP 4.4.2 to 4.4.4].

use hind_model::command::{Command, Outcome as Fate, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::TransactionId;

use super::Session;
use crate::attach::Place;
use crate::context::Context;
use crate::settle::{decide, say_settled};
use crate::ticket::Verdict;
use crate::transactions::End;

/// What a transaction has to do with a message for the client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Part {
    None,
    /// It is the client's only if this commits.
    Acquired(TransactionId),
    /// It has this outcome if that commits.
    Retired {
        transaction: TransactionId,
        verdict: Verdict,
        is_acquired: bool,
    },
    /// Its outcome was rolled back, and the client may give it another.
    Undone,
}

impl Part {
    /// The transaction that an outcome counts in, for which the client has named `said`. A delivery is in one at most: another
    /// one that claims it cannot be committed [AMQP 4.4.2].
    pub fn transaction(
        self,
        said: Option<TransactionId>,
        cx: &mut Context<'_>,
    ) -> Option<TransactionId> {
        let own = match self {
            Self::Acquired(own) if cx.transactions.is_open(own) => own,
            Self::Retired { transaction, .. } => transaction,
            _ => return said,
        };
        if let Some(other) = said.filter(|said| *said != own) {
            let fail = TransactionCommand::Fail(Refusal::Unknown(
                "delivery: it is in another transaction",
            ));
            cx.ask(Command::Transaction(other, fail));
        }
        Some(own)
    }

    /// What an outcome comes to. A rollback was an attempt: else a message that fails every transaction would come for ever.
    pub fn fate(self, said: Fate) -> Fate {
        match (self, said) {
            (Self::Undone, Fate::Released) => Fate::Failed,
            _ => said,
        }
    }
}

impl Session {
    /// A transaction has ended in which deliveries of this session were acquired or retired.
    pub fn conclude(&mut self, id: TransactionId, end: End, cx: &mut Context<'_>) {
        let aborted = match end {
            End::Committed => None,
            End::RolledBack(_) | End::Lost => self.outbox.abort(id, cx),
        };
        let (place, mut withdrawn) = (self.place(0), Vec::new());
        self.unsettled.forget(|number, departure| {
            let handle = departure.handle;
            let consumer = Place { handle, ..place }.consumer();
            let verdict = match (departure.part, end) {
                (Part::None | Part::Undone, _) => return false,
                (Part::Acquired(transaction) | Part::Retired { transaction, .. }, _)
                    if transaction != id =>
                {
                    return false;
                }
                (Part::Acquired(_), End::Committed) => {
                    departure.part = Part::None;
                    return false;
                }
                (Part::Acquired(_), _) => {
                    cx.ask_of(consumer, decide(departure.delivery, Fate::Failed, None));
                    Verdict::Modified
                }
                (Part::Retired { verdict, .. }, End::Committed) => verdict,
                (Part::Retired { is_acquired, .. }, End::RolledBack(_)) if !is_acquired => {
                    withdrawn.push((consumer, departure.delivery, departure.message));
                    departure.part = Part::Undone;
                    return false;
                }
                (Part::Retired { .. }, _) => Verdict::Modified,
            };
            // What is aborted is settled by that.
            if aborted != Some(number) {
                say_settled(place.channel, number, verdict, cx);
            }
            true
        });
        if !withdrawn.is_empty() {
            cx.ask(Command::Transaction(
                id,
                TransactionCommand::Withdraw(withdrawn),
            ));
        }
        self.go_on(cx);
    }
}
