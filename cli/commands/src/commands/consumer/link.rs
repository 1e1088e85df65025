// SPDX-License-Identifier: Apache-2.0
//! How a thread of `consumer` receives over each protocol.

use super::Worker;
use crate::client::messages::SHOWN_MAX;
use crate::client::{Consumer, ConsumerOptions, Error, Session, Subscription, amqp, filter};
use crate::failure::Failure;
use std::sync::PoisonError;
use std::time::Duration;

/// A consumer with its session.
pub trait Link: Sized {
    type Session: Send + 'static;

    fn open(session: Self::Session, worker: &Worker) -> Result<Self, Error>;
    /// Receives a message, has the worker show it, and acknowledges it. False: none arrived in time.
    fn consume(&mut self, worker: &Worker, timeout: Option<Duration>) -> Result<bool, Failure>;
    /// Writes what is buffered.
    fn flush(&mut self) -> Result<(), Error> {
        Ok(())
    }
    fn commit(&mut self) -> Result<(), Error>;
    fn close(self) -> Result<(), Error>;
}

pub struct CoreLink {
    session: Session,
    consumer: Consumer,
}

impl Link for CoreLink {
    type Session = Session;

    fn open(mut session: Session, worker: &Worker) -> Result<Self, Error> {
        let destination = worker.arguments.source();
        let filter = worker.arguments.filter.as_deref().map(filter);
        let subscription = worker.subscription().map(str::to_owned);
        let subscription = subscription.map_or(Subscription::Plain, Subscription::Durable);
        let consumer = session.retry(|session| {
            let client_id = worker.client_id.as_deref();
            let options = ConsumerOptions {
                queue: match worker.arguments.is_stream() {
                    true => destination.name.clone(),
                    false => destination.subscribe(
                        session,
                        &subscription,
                        client_id,
                        filter.as_deref(),
                    )?,
                },
                filter: filter.clone(),
                browse: false,
            };
            Consumer::open(session, options)
        })?;
        session.start()?;
        Ok(Self { session, consumer })
    }

    fn consume(&mut self, worker: &Worker, timeout: Option<Duration>) -> Result<bool, Failure> {
        let Self { session, consumer } = self;
        let Some(mut delivery) = consumer.receive(session, timeout)? else {
            return Ok(false);
        };
        if worker.shows() {
            consumer.complete(session, &mut delivery, SHOWN_MAX)?;
            worker.show(&*delivery.inflated(SHOWN_MAX))?;
        } else {
            worker.show(&delivery)?;
        }
        if let Some(data) = &worker.data {
            let mut data = data.lock().unwrap_or_else(PoisonError::into_inner);
            data.write(session, consumer, &delivery)?;
        }
        consumer.acknowledge(session, &delivery);
        Ok(true)
    }

    fn flush(&mut self) -> Result<(), Error> {
        self.session.flush()
    }

    fn commit(&mut self) -> Result<(), Error> {
        self.session.commit()
    }

    fn close(mut self) -> Result<(), Error> {
        self.consumer.close(&mut self.session)?;
        self.session.close()
    }
}

pub struct AmqpLink(amqp::Receiver);

impl Link for AmqpLink {
    type Session = amqp::Session;

    fn open(session: amqp::Session, worker: &Worker) -> Result<Self, Error> {
        let (messages, selector) = (
            &worker.arguments.messages,
            worker.arguments.filter.as_deref(),
        );
        let (destination, wanted) = (worker.arguments.source(), messages.message_count);
        amqp::Receiver::open(
            session,
            &destination,
            worker.subscription(),
            selector,
            wanted,
        )
        .map(Self)
    }

    fn consume(&mut self, worker: &Worker, timeout: Option<Duration>) -> Result<bool, Failure> {
        let Some(message) = self.0.receive(timeout)? else {
            return Ok(false);
        };
        worker.show(&message)?;
        self.0.accept(&message)?;
        Ok(true)
    }

    fn commit(&mut self) -> Result<(), Error> {
        self.0.commit()
    }

    fn close(self) -> Result<(), Error> {
        self.0.close()
    }
}
