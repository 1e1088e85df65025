// SPDX-License-Identifier: Apache-2.0
//! How a thread of `producer` sends over each protocol.

use super::{Arguments, Worker};
use crate::client::{Destination, Error, Producer, Session, amqp};
use hind_core::codec::Uuid;

/// A producer with its session.
pub trait Link: Sized {
    type Session: Send + 'static;

    fn open(session: Self::Session, arguments: &Arguments) -> Result<Self, Error>;
    /// Sends the worker's message of that number, and waits until at most `unconfirmed_max` messages are unconfirmed.
    fn send(
        &mut self,
        worker: &Worker,
        id: Uuid,
        number: u64,
        unconfirmed_max: usize,
    ) -> Result<(), Error>;
    /// Writes what is buffered.
    fn flush(&mut self) -> Result<(), Error> {
        Ok(())
    }
    /// Waits for all outstanding confirmations.
    fn confirm(&mut self) -> Result<(), Error>;
    /// How many messages the broker has taken for good.
    fn confirmed(&self) -> u64;
    fn commit(&mut self) -> Result<(), Error>;
    fn close(self) -> Result<(), Error>;
}

pub struct CoreLink {
    session: Session,
    producer: Producer,
    to: Destination,
    /// Only messages that are to survive, and are not part of a transaction, are answered one by one.
    is_answered: bool,
}

impl Link for CoreLink {
    type Session = Session;

    fn open(mut session: Session, arguments: &Arguments) -> Result<Self, Error> {
        let destination = arguments.messages.destination();
        let name = session.retry(|session| destination.prepare(session))?;
        Ok(Self {
            producer: Producer::open(&mut session, &name)?,
            session,
            to: Destination {
                name,
                ..destination
            },
            is_answered: !arguments.non_persistent && arguments.messages.batch().is_none(),
        })
    }

    fn send(
        &mut self,
        worker: &Worker,
        id: Uuid,
        number: u64,
        unconfirmed_max: usize,
    ) -> Result<(), Error> {
        let (durable, once) = (
            !worker.arguments.non_persistent,
            self.session.is_resumable(),
        );
        let message = worker
            .content
            .message(&self.to, id, number, &worker.name, durable, once);
        self.producer.send(
            &mut self.session,
            message,
            self.is_answered.then_some(unconfirmed_max),
        )
    }

    fn flush(&mut self) -> Result<(), Error> {
        self.session.flush()
    }

    fn confirm(&mut self) -> Result<(), Error> {
        self.producer
            .confirm(&mut self.session, self.is_answered.then_some(0))
    }

    fn confirmed(&self) -> u64 {
        self.session.confirmed()
    }

    fn commit(&mut self) -> Result<(), Error> {
        self.session.commit()
    }

    fn close(mut self) -> Result<(), Error> {
        self.producer.close(&mut self.session)?;
        self.session.close()
    }
}

pub struct AmqpLink {
    sender: amqp::Sender,
    to: Destination,
}

impl Link for AmqpLink {
    type Session = amqp::Session;

    fn open(session: amqp::Session, arguments: &Arguments) -> Result<Self, Error> {
        let to = arguments.messages.destination();
        let sender = amqp::Sender::open(session, &to)?;
        Ok(Self { sender, to })
    }

    fn send(
        &mut self,
        worker: &Worker,
        id: Uuid,
        number: u64,
        unconfirmed_max: usize,
    ) -> Result<(), Error> {
        let durable = !worker.arguments.non_persistent;
        let message = worker
            .content
            .amqp_message(&self.to, id, number, &worker.name, durable);
        self.sender.send(message, unconfirmed_max)
    }

    fn confirm(&mut self) -> Result<(), Error> {
        self.sender.confirm(0)
    }

    fn confirmed(&self) -> u64 {
        self.sender.confirmed()
    }

    fn commit(&mut self) -> Result<(), Error> {
        self.sender.commit()
    }

    fn close(self) -> Result<(), Error> {
        self.sender.close()
    }
}
