// SPDX-License-Identifier: Apache-2.0
//! Sending to an address.

use super::session::Session;
use super::{Error, OutgoingMessage};
use bytes::Bytes;
use hind_core::codec::packet::connection::code;
use hind_core::codec::packet::producer::{CreateProducer, RemoveProducer};
use hind_core::codec::{Head, Message, Packet, Value};
use hind_model::message::content::{COMPRESSED, LARGE_SIZE};
use std::io::Read;
use std::time::{Duration, Instant};

/// How long the parts of a body are, in bytes.
const PART: usize = 100 << 10;
/// How long a producer waits for credit before it warns.
const BLOCKED: Duration = Duration::from_secs(10);

/// Sends to one address.
#[derive(Debug)]
pub struct Producer {
    id: i32,
    address: String,
    generation: u32,
}

impl Producer {
    /// Announces a producer to the broker.
    pub fn open(session: &mut Session, address: &str) -> Result<Self, Error> {
        let mut producer = Self {
            id: session.next_id(),
            address: address.to_owned(),
            generation: 0,
        };
        producer.announce(session)?;
        Ok(producer)
    }

    fn announce(&mut self, session: &mut Session) -> Result<(), Error> {
        self.generation = session.generation();
        session.send(&Packet::CreateProducer(CreateProducer {
            id: self.id,
            address: Some(self.address.as_str().into()),
        }))
    }

    /// Sends a message, a large one in chunks. With `confirmed` the broker confirms each message, and at most that many
    /// confirmations are outstanding on return; without it none is requested.
    ///
    /// # Errors
    /// This or an earlier message was refused, or reconnecting failed.
    pub fn send(
        &mut self,
        session: &mut Session,
        message: OutgoingMessage,
        confirmed: Option<usize>,
    ) -> Result<(), Error> {
        if message.body.len() >= session.url().large_from {
            let mut body = message.body.as_ref();
            return self.send_parts(session, &message.head, &mut body, confirmed);
        }
        let size = message.body.len() + message.head.encoded_len() + 4;
        while let Err(failure) = self.obtain_credit(session, size) {
            session.recover(failure)?;
        }
        let OutgoingMessage { head, body } = message;
        if let Err(failure) =
            session.send_message(Message { body, head }, self.id, confirmed.is_some())
        {
            session.recover(failure)?;
        }
        self.confirm(session, confirmed)
    }

    /// Waits until no more than so many answers are outstanding.
    ///
    /// # Errors
    /// As [`Producer::send`].
    pub fn confirm(&self, session: &mut Session, unconfirmed: Option<usize>) -> Result<(), Error> {
        let Some(unconfirmed) = unconfirmed else {
            return Ok(());
        };
        while let Err(failure) = session.confirm(unconfirmed) {
            session.recover(failure)?;
        }
        Ok(())
    }

    /// Sends a message whose body is read as it goes.
    ///
    /// # Errors
    /// As [`Producer::send`]; it is not sent again over another connection. The body cannot be read.
    pub fn send_parts(
        &mut self,
        session: &mut Session,
        head: &Head,
        body: &mut dyn Read,
        confirmed: Option<usize>,
    ) -> Result<(), Error> {
        session.put(|client, channel, out| client.send_head(channel, head.clone(), out))?;
        let (size, mut total) = (inflated_size(head), 0);
        let mut part = read_part(body)?;
        loop {
            let next = read_part(body)?;
            total += part.len() as i64;
            let last = next.is_empty();
            self.obtain_credit(session, part.len())?;
            let answered = last && confirmed.is_some();
            let sent = (part, last.then_some(size.unwrap_or(total)));
            session.send_tracked(None, |client, channel, out| {
                client.send_part(channel, sent, self.id, answered, out)
            })?;
            if last {
                return if answered { session.confirm(0) } else { Ok(()) };
            }
            part = next;
        }
    }

    /// Waits until the address takes so many bytes, and asks ahead.
    fn obtain_credit(&mut self, session: &mut Session, size: usize) -> Result<(), Error> {
        if self.generation != session.generation() {
            self.announce(session)?;
        }
        let Ok(window) = u64::try_from(session.url().producer_window) else {
            return Ok(());
        };
        let address = &self.address;
        session.put(|client, channel, out| {
            client.request_credit(channel, address, size, window, out)
        })?;
        let mut warned = false;
        while session.credit(address).balance < size as i64 {
            if session.credit(address).is_refused {
                return Err(self.full());
            }
            let until = (!warned).then(|| Instant::now() + BLOCKED);
            if !session.wait(until)? {
                warned = true;
                eprintln!(
                    "AMQ212054: Destination address={} is blocked. If the system is configured to block make sure you consume messages on this configuration.",
                    hind_acceptors::logging::escape::line(&self.address)
                );
            }
        }
        session.put(|client, channel, _| client.spend_credit(channel, address, size))
    }

    fn full(&self) -> Error {
        Error::Refused {
            code: code::ADDRESS_FULL,
            message: format!("The address {} is full", self.address),
        }
    }

    /// Takes the announcement back.
    pub fn close(self, session: &mut Session) -> Result<(), Error> {
        session.send(&Packet::RemoveProducer(RemoveProducer { id: self.id }))
    }
}

/// The length of a compressed body before its first sender compressed it, in bytes. The last part must state that length,
/// because JMS consumers read no more.
fn inflated_size(head: &Head) -> Option<i64> {
    let properties = head.properties();
    match (properties.get(COMPRESSED), properties.get(LARGE_SIZE)) {
        (Some(Value::Boolean(true)), Some(Value::Long(size))) => Some(size),
        _ => None,
    }
}

/// As much as a part holds; empty: there is no more.
fn read_part(body: &mut dyn Read) -> Result<Bytes, Error> {
    let mut part = Vec::new();
    let read = body.take(PART as u64).read_to_end(&mut part);
    read.map_err(|error| Error::Lost(format!("The body cannot be read: {error}")))?;
    Ok(part.into())
}
