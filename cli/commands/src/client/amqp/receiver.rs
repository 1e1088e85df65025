// SPDX-License-Identifier: Apache-2.0
//! A link that receives no more messages than its command wants.

use super::{Destination, Error, Ids, Received, Session, capabilities, reason};
use fe2o3_amqp::link::{CreditMode, ReceiverAttachError};
use fe2o3_amqp::transaction::TransactionRetirement;
use fe2o3_amqp::types::messaging::{
    DistributionMode, Outcome, Released, Source, TerminusDurability, TerminusExpiryPolicy,
};
use fe2o3_amqp::types::primitives::Value;
use serde_amqp::described::Described;
use serde_amqp::descriptor::Descriptor;
use std::time::Duration;

/// The most messages that are asked for at once.
const CREDIT_MAX: u32 = 200;
/// The descriptor of `apache.org:selector-filter:string`.
const SELECTOR: u64 = 0x0000_468c_0000_0004;

/// A consumer with its session.
#[derive(Debug)]
pub struct Receiver {
    link: fe2o3_amqp::Receiver,
    session: Session,
    is_durable: bool,
    /// The messages that the broker may still send.
    credit: u32,
    /// The messages for which it has no credit yet.
    wanted: u64,
}

impl Receiver {
    /// Subscribes for at most `wanted` messages. A topic's subscription is durable if it has a name.
    ///
    /// # Errors
    /// The destination does not exist, the selector is invalid, or the user may not consume.
    pub fn open(
        mut session: Session,
        destination: &Destination,
        subscription: Option<&str>,
        selector: Option<&str>,
        wanted: u64,
    ) -> Result<Self, Error> {
        let subscription = subscription.filter(|_| destination.topic);
        let mut source = Source::builder()
            .address(&destination.name)
            .capabilities(capabilities(destination))
            .default_outcome(Outcome::Released(Released {}));
        if subscription.is_some() {
            source = source
                .durable(TerminusDurability::UnsettledState)
                .expiry_policy(TerminusExpiryPolicy::Never)
                .distribution_mode(DistributionMode::Copy);
        }
        if let Some(selector) = selector {
            let filter = Described {
                descriptor: Descriptor::Code(SELECTOR),
                value: Value::String(selector.to_owned()),
            };
            source = source.add_to_filter("jms-selector", filter);
        }
        let name =
            subscription.map_or_else(|| format!("receiver:{}", Ids::new().next()), str::to_owned);
        let link = fe2o3_amqp::Receiver::builder()
            .name(name)
            .source(source.build())
            .verify_incoming_target(false)
            .credit_mode(CreditMode::Manual);
        let attaching = async {
            link.attach(&mut session.handle)
                .await
                .map_err(|error| match error {
                    ReceiverAttachError::RemoteClosedWithError(why) => reason(&why),
                    other => other.to_string(),
                })
        };
        Ok(Self {
            link: session.caller.call(attaching)?,
            session,
            is_durable: subscription.is_some(),
            credit: 0,
            wanted,
        })
    }

    /// The next message; `None` if none arrives in time.
    ///
    /// # Errors
    /// The message is malformed, or the connection is lost.
    pub fn receive(&mut self, timeout: Option<Duration>) -> Result<Option<Received>, Error> {
        if self.credit == 0 {
            self.credit = u32::try_from(self.wanted).map_or(CREDIT_MAX, |it| it.min(CREDIT_MAX));
            self.wanted -= u64::from(self.credit);
            self.session
                .caller
                .call(self.link.set_credit(self.credit))?;
        }
        let delivery = self.session.caller.within(timeout, self.link.recv())?;
        self.credit = self.credit.saturating_sub(delivery.is_some().into());
        Ok(delivery.map(Received))
    }

    /// # Errors
    /// The connection is lost.
    pub fn accept(&mut self, message: &Received) -> Result<(), Error> {
        let caller = self.session.caller.clone();
        match self.session.transaction()? {
            Some(transaction) => caller.call(transaction.accept(&mut self.link, &message.0)),
            None => caller.call(self.link.accept(&message.0)),
        }
    }

    /// Commits the transaction if there is one.
    ///
    /// # Errors
    /// The broker refuses, or the connection is lost.
    pub fn commit(&mut self) -> Result<(), Error> {
        self.session.commit()
    }

    /// # Errors
    /// The connection is lost.
    pub fn close(self) -> Result<(), Error> {
        let Self { link, session, .. } = self;
        match self.is_durable {
            // Closing the link would delete the subscription.
            true => drop(
                session
                    .caller
                    .call(async { link.detach().await.map_err(|it| it.1) })?,
            ),
            false => session.caller.call(link.close())?,
        }
        session.end()
    }
}
