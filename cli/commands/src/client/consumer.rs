// SPDX-License-Identifier: Apache-2.0
//! Receiving from a queue.

use super::Error;
use super::session::Session;
use bytes::{Bytes, BytesMut};
use flate2::read::ZlibDecoder;
use hind_core::client::ConsumerWindow;
use hind_core::codec::packet::consumer::{CloseConsumer, CreateConsumer, ForceDelivery};
use hind_core::codec::{Head, Packet, Since, Value};
use std::borrow::Cow;
use std::io::Read;
use std::time::{Duration, Instant};

/// What marks the end of what there is at the moment.
const MARK: &str = "_hornetq.forced.delivery.seq";

/// The queue, filter and mode of a consumer.
#[derive(Debug, Clone)]
pub struct ConsumerOptions {
    /// Its name, or `address::queue`.
    pub queue: String,
    pub filter: Option<String>,
    /// Messages are looked at and stay.
    pub browse: bool,
}

/// A received message.
#[derive(Debug, Clone)]
pub struct Delivery {
    /// The broker's number for it.
    pub id: i64,
    /// Everything but the body.
    pub head: Head,
    /// The body; empty for one that comes in parts: [`Consumer::next_part`].
    pub body: Bytes,
    /// How long a body in parts is, in bytes.
    pub large: Option<i64>,
}

impl Delivery {
    /// The message for display: a compressed body is inflated, unless it is damaged or exceeds `size_max` bytes.
    pub fn inflated(&self, size_max: i64) -> Cow<'_, Self> {
        if self.head.properties().get("_AMQ_LARGE_COMPRESSED") != Some(Value::Boolean(true)) {
            return Cow::Borrowed(self);
        }
        let size_max = size_max.cast_unsigned();
        let mut body = Vec::new();
        let mut decoder = ZlibDecoder::new(&self.body[..]).take(size_max + 1);
        match decoder.read_to_end(&mut body) {
            Ok(size) if size as u64 <= size_max => Cow::Owned(Self {
                body: body.into(),
                ..self.clone()
            }),
            _ => Cow::Borrowed(self),
        }
    }
}

/// Receives from one queue.
#[derive(Debug)]
pub struct Consumer {
    id: i64,
    options: ConsumerOptions,
    generation: u32,
    window: ConsumerWindow,
    /// Parts of the last message are still to come.
    parts: bool,
    marks: i64,
}

impl Consumer {
    /// Opens a consumer; messages arrive once the session is started.
    ///
    /// # Errors
    /// The queue does not exist, the filter is invalid, or the user lacks permission.
    pub fn open(session: &mut Session, options: ConsumerOptions) -> Result<Self, Error> {
        let mut consumer = Self {
            id: i64::from(session.next_id()),
            options,
            generation: 0,
            window: ConsumerWindow::new(session.url().consumer_window),
            parts: false,
            marks: 0,
        };
        consumer.create(session)?;
        Ok(consumer)
    }

    fn create(&mut self, session: &mut Session) -> Result<(), Error> {
        session.ask(&Packet::CreateConsumer(CreateConsumer {
            id: self.id,
            queue: self.options.queue.as_str().into(),
            filter: self.options.filter.as_deref().map(Into::into),
            browse_only: self.options.browse,
            requires_response: true,
            priority: Since(Some(0)),
        }))?;
        self.generation = session.generation();
        self.window = ConsumerWindow::new(session.url().consumer_window);
        self.parts = false;
        self.grant(session, self.window.initial())
    }

    fn grant(&self, session: &mut Session, credits: i32) -> Result<(), Error> {
        session.put(|client, channel, out| client.grant(channel, self.id, credits, out))
    }

    /// The next message; `None` if none arrived in time. Without a timeout it waits indefinitely.
    ///
    /// # Errors
    /// The connection is lost and reconnecting failed.
    pub fn receive(
        &mut self,
        session: &mut Session,
        timeout: Option<Duration>,
    ) -> Result<Option<Delivery>, Error> {
        let until = timeout.map(|timeout| Instant::now() + timeout);
        loop {
            match self.receive_until(session, until, false) {
                Err(failure) => self.recover(session, failure)?,
                received => return received,
            }
        }
    }

    /// The next message of those that are on the queue now; `None`: there are no more.
    ///
    /// # Errors
    /// As [`Consumer::receive`].
    pub fn receive_now(&mut self, session: &mut Session) -> Result<Option<Delivery>, Error> {
        // What is here already needs no question.
        if let Some(delivery) = self.receive_until(session, Some(Instant::now()), false)? {
            return Ok(Some(delivery));
        }
        self.marks += 1;
        session.send(&Packet::ForceDelivery(ForceDelivery {
            consumer_id: self.id,
            sequence: self.marks,
        }))?;
        let until = Instant::now() + session.url().call_timeout;
        self.receive_until(session, Some(until), true)
    }

    /// The next message if it has come already.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn take(&mut self, session: &mut Session) -> Result<Option<Delivery>, Error> {
        if self.parts || session.has_delivery(self.id) {
            return self.receive_until(session, None, false);
        }
        Ok(None)
    }

    fn recover(&mut self, session: &mut Session, failure: Error) -> Result<(), Error> {
        session.recover(failure)?;
        session.retry(|session| {
            self.create(session)?;
            session.start()
        })
    }

    fn receive_until(
        &mut self,
        session: &mut Session,
        until: Option<Instant>,
        marked: bool,
    ) -> Result<Option<Delivery>, Error> {
        while self.parts {
            self.next_part(session)?;
        }
        loop {
            let Some((packet, size)) = session.take_delivery(self.id) else {
                if !session.wait(until)? {
                    return Ok(None);
                }
                continue;
            };
            self.spend(session, size)?;
            match packet {
                Packet::Receive(message) => {
                    let head = message.message.head;
                    match head.properties().get(MARK) {
                        Some(Value::Long(mark)) if marked && mark == self.marks => return Ok(None),
                        // An older one: the message it was to end has come since.
                        Some(_) => continue,
                        None => {}
                    }
                    return Ok(Some(Delivery {
                        id: head.id,
                        head,
                        body: message.message.body,
                        large: None,
                    }));
                }
                Packet::ReceiveLarge(message) => {
                    self.parts = true;
                    return Ok(Some(Delivery {
                        id: message.head.id,
                        head: message.head,
                        body: Bytes::new(),
                        large: Some(message.size),
                    }));
                }
                _ => {}
            }
        }
    }

    /// The next part of the last message's body; `None`: that was all. What is not asked for is left out.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn next_part(&mut self, session: &mut Session) -> Result<Option<Bytes>, Error> {
        if !self.parts {
            return Ok(None);
        }
        loop {
            if let Some((packet, size)) = session.take_delivery(self.id) {
                self.spend(session, size)?;
                if let Packet::ReceiveContinuation(part) = packet {
                    self.parts = part.continues;
                    return Ok(Some(part.body));
                }
            }
            let timeout = session.url().call_timeout;
            if !session.wait(Some(Instant::now() + timeout))? {
                return Err(Error::TimedOut(timeout));
            }
        }
    }

    /// Puts the parts of a body together if they are at most so long, in bytes.
    ///
    /// # Errors
    /// As [`Consumer::next_part`].
    pub fn complete(
        &mut self,
        session: &mut Session,
        delivery: &mut Delivery,
        size_max: i64,
    ) -> Result<(), Error> {
        if delivery.large.is_none_or(|size| size > size_max) {
            return Ok(());
        }
        let mut body = BytesMut::new();
        while let Some(part) = self.next_part(session)? {
            body.extend_from_slice(&part);
        }
        delivery.body = body.freeze();
        Ok(())
    }

    /// Acknowledges `delivery` and all earlier messages.
    pub fn acknowledge(&self, session: &mut Session, delivery: &Delivery) {
        session.acknowledge(self.id, delivery.id);
    }

    fn spend(&mut self, session: &mut Session, size: usize) -> Result<(), Error> {
        let credits = self.window.spend(size);
        credits.map_or(Ok(()), |credits| self.grant(session, credits))
    }

    /// Closes it; what was not acknowledged goes back to the queue.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn close(self, session: &mut Session) -> Result<(), Error> {
        let close = Packet::CloseConsumer(CloseConsumer {
            consumer_id: self.id,
        });
        match session.flush().and_then(|()| session.ask(&close)) {
            // The consumer has ended with its connection; closing the session reports that.
            Err(failure) if session.survives(&failure) => Ok(()),
            closed => closed.map(drop),
        }
    }
}

#[cfg(test)]
mod tests {
    use hind_core::codec::{HeadBuilder, text_body};

    use super::*;

    #[test]
    fn a_compressed_body_is_shown_inflated_up_to_the_limit() {
        let mut head = HeadBuilder::default();
        head.properties
            .push("_AMQ_LARGE_COMPRESSED", &Value::Boolean(true));
        let deflated = b"\x78\x9c\x63\x64\x60\x60\x60\xc9\x60\xc8\x64\0\0\x02\x98\0\xd7";
        let delivery = Delivery {
            id: 1,
            head: head.finish(),
            body: Bytes::from_static(deflated),
            large: None,
        };
        assert_eq!(delivery.inflated(9).body, text_body(Some("hi")));
        assert_eq!(delivery.inflated(8).body, delivery.body);
    }
}
