// SPDX-License-Identifier: Apache-2.0
//! A link that sends messages and checks the outcome of each.

use super::{
    Destination, Error, Ids, OutgoingMessage, Session, capabilities, code, reason, refused,
};
use fe2o3_amqp::link::{SendError, SenderAttachError};
use fe2o3_amqp::transaction::{PostError, TransactionPosting};
use fe2o3_amqp::types::messaging::{Outcome, Target};
use std::collections::VecDeque;
use std::pin::Pin;

type PendingOutcome = Pin<Box<dyn Future<Output = Result<Outcome, String>>>>;

/// A producer with its session.
pub struct Sender {
    link: fe2o3_amqp::Sender,
    session: Session,
    unconfirmed: VecDeque<PendingOutcome>,
    /// The accepted messages of the transaction in progress.
    uncommitted: u64,
    confirmed: u64,
}

impl Sender {
    /// # Errors
    /// The destination does not exist, or the user may not send to it.
    pub fn open(mut session: Session, destination: &Destination) -> Result<Self, Error> {
        let target = Target::builder()
            .address(&destination.name)
            .capabilities(capabilities(destination));
        let link = fe2o3_amqp::Sender::builder()
            .name(format!("sender:{}", Ids::new().next()))
            .target(target.build())
            .verify_incoming_target(false);
        let attaching = async {
            link.attach(&mut session.handle)
                .await
                .map_err(|error| match error {
                    SenderAttachError::RemoteClosedWithError(why) => reason(&why),
                    other => other.to_string(),
                })
        };
        Ok(Self {
            link: session.caller.call(attaching)?,
            session,
            unconfirmed: VecDeque::new(),
            uncommitted: 0,
            confirmed: 0,
        })
    }

    /// Sends as soon as the broker gives credit, and waits until at most `unconfirmed_max` messages have no outcome.
    ///
    /// # Errors
    /// The broker has refused this or an earlier message, or the connection is lost.
    pub fn send(&mut self, message: OutgoingMessage, unconfirmed_max: usize) -> Result<(), Error> {
        let (caller, message) = (self.session.caller.clone(), message.encode());
        // Without a time limit, because a full address withholds credit.
        let outcome = match self.session.transaction()? {
            Some(transaction) => caller
                .within(None, transaction.post_batchable(&mut self.link, message))?
                .map(posted),
            None => caller
                .within(None, self.link.send_batchable(message))?
                .map(sent),
        };
        self.unconfirmed.extend(outcome);
        self.confirm(unconfirmed_max)
    }

    /// Waits until at most `unconfirmed_max` messages have no outcome.
    ///
    /// # Errors
    /// The broker has refused a message, or the connection is lost.
    pub fn confirm(&mut self, unconfirmed_max: usize) -> Result<(), Error> {
        while self.unconfirmed.len() > unconfirmed_max
            && let Some(outcome) = self.unconfirmed.pop_front()
        {
            let why = match self.session.caller.call(outcome)? {
                Outcome::Accepted(_) if self.session.is_transacted => {
                    self.uncommitted += 1;
                    continue;
                }
                Outcome::Accepted(_) => {
                    self.confirmed += 1;
                    continue;
                }
                Outcome::Rejected(rejected) => rejected.error.as_ref().map(reason),
                _ => None,
            };
            let why = why.unwrap_or_else(|| "the broker did not accept a message".to_owned());
            return Err(refused(code::GENERIC_EXCEPTION, why));
        }
        Ok(())
    }

    /// Waits for all outcomes, and commits the transaction if there is one.
    ///
    /// # Errors
    /// The broker has refused a message or the commit, or the connection is lost.
    pub fn commit(&mut self) -> Result<(), Error> {
        self.confirm(0)?;
        self.session.commit()?;
        self.confirmed += std::mem::take(&mut self.uncommitted);
        Ok(())
    }

    /// How many messages the broker has accepted for good.
    pub const fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// # Errors
    /// The connection is lost.
    pub fn close(self) -> Result<(), Error> {
        self.session.caller.call(self.link.close())?;
        self.session.end()
    }
}

fn sent(outcome: impl Future<Output = Result<Outcome, SendError>> + 'static) -> PendingOutcome {
    Box::pin(async { outcome.await.map_err(|error| error.to_string()) })
}

fn posted(outcome: impl Future<Output = Result<Outcome, PostError>> + 'static) -> PendingOutcome {
    let describe = |error| match error {
        // Hind and Artemis reject outside the transaction's state, and the library then drops the reason.
        PostError::IllegalDeliveryState => {
            "the broker refused a message of the transaction; check whether the address is full"
                .to_owned()
        }
        other => other.to_string(),
    };
    Box::pin(async move { outcome.await.map_err(describe) })
}
