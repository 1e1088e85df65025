// SPDX-License-Identifier: Apache-2.0
//! Sending to an address.

use super::session::Session;
use super::{Error, OutgoingMessage};
use bytes::Bytes;
use hind_core::codec::packet::connection::code;
use hind_core::codec::packet::producer::{
    CreateProducer, ProducerCredits, RemoveProducer, Send, SendContinuation, SendLarge,
};
use hind_core::codec::{Head, Message, Packet, Since};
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
            return self.send_parts(session, &message.head, None, &mut body, confirmed);
        }
        let size = message.body.len() + message.head.encoded_len() + 4;
        while let Err(failure) = self.obtain_credit(session, size) {
            session.recover(failure)?;
        }
        let correlation = confirmed.map(|_| session.next_correlation());
        let packet = Packet::Send(Send {
            message: Message {
                body: message.body,
                head: message.head,
            },
            requires_response: confirmed.is_some(),
            correlation: Since(Some(correlation.unwrap_or(0))),
            sender: Since(Some(self.id)),
        });
        let sent = match correlation {
            Some(correlation) => session.send_confirmed(&packet, correlation),
            None => session.send(&packet),
        };
        if let Err(failure) = sent {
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

    /// Sends a message whose body is read as it goes. `size` is what it has when it is not compressed, in bytes, unless
    /// that is simply how long it is.
    ///
    /// # Errors
    /// As [`Producer::send`]; it is not sent again over another connection. The body cannot be read.
    pub fn send_parts(
        &mut self,
        session: &mut Session,
        head: &Head,
        size: Option<i64>,
        body: &mut dyn Read,
        confirmed: Option<usize>,
    ) -> Result<(), Error> {
        session.send(&Packet::SendLarge(SendLarge { head: head.clone() }))?;
        let mut total = 0;
        let mut part = read_part(body)?;
        loop {
            let next = read_part(body)?;
            total += part.len() as i64;
            let last = next.is_empty();
            self.obtain_credit(session, part.len())?;
            let correlation = session.next_correlation();
            let answered = last && confirmed.is_some();
            let packet = Packet::SendContinuation(SendContinuation {
                body: part,
                total: last.then_some(size.unwrap_or(total)),
                requires_response: answered,
                correlation: Since(Some(if answered { correlation } else { 0 })),
                sender: Since(Some(self.id)),
            });
            if !last {
                session.send(&packet)?;
                part = next;
            } else if answered {
                session.send_confirmed(&packet, correlation)?;
                return session.confirm(0);
            } else {
                return session.send(&packet);
            }
        }
    }

    /// Waits until the address takes so many bytes, and asks ahead.
    fn obtain_credit(&mut self, session: &mut Session, size: usize) -> Result<(), Error> {
        if self.generation != session.generation() {
            self.announce(session)?;
        }
        let window = i64::from(session.url().producer_window);
        if window < 0 {
            return Ok(());
        }
        let size = i64::try_from(size).unwrap_or(i64::MAX);
        let credit = session.credit(&self.address);
        if let Some(wanted) = credit.wanted(size, window) {
            session.send(&Packet::RequestProducerCredits(ProducerCredits {
                credits: wanted,
                address: self.address.as_str().into(),
            }))?;
        }
        let mut warned = false;
        while session.credit(&self.address).granted < size {
            if session.credit(&self.address).refused {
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
        session.credit(&self.address).granted -= size;
        Ok(())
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

/// As much as a part holds; empty: there is no more.
fn read_part(body: &mut dyn Read) -> Result<Bytes, Error> {
    let mut part = Vec::new();
    let read = body.take(PART as u64).read_to_end(&mut part);
    read.map_err(|error| Error::Lost(format!("The body cannot be read: {error}")))?;
    Ok(part.into())
}
