// SPDX-License-Identifier: Apache-2.0
//! A session split in two for measurements: one thread sends, another receives each response as soon as it arrives.

use super::connection::Connection;
use super::machine::{Machine, NOW};
use super::session::Session;
use super::wire::Outgoing;
use super::{Error, OutgoingMessage};
use hind_core::client::{Incoming, SessionChannel};
use hind_core::codec::packet::connection::code;
use hind_core::codec::{Message, Packet};
use hind_model::protocol::Segments;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, PoisonError};

/// Frames are sent when so much has come together, in bytes, or when [`Sending::flush`] says so.
const WRITE_FROM: usize = 32 << 10;

/// Wakes a sender that waits for credit. It is used with the machine's lock.
#[derive(Debug, Default)]
struct CreditSignal {
    changed: Condvar,
    /// The receiving side has failed, so no more credit arrives.
    has_failed: AtomicBool,
}

/// The sending side of a split session.
#[derive(Debug)]
pub struct Sending {
    outgoing: Outgoing,
    machine: Machine,
    channel: SessionChannel,
    out: Segments,
    signal: Arc<CreditSignal>,
    /// The producer window; `None`: no flow control.
    window: Option<u64>,
}

/// The receiving side of a split session: one response for each [`Sending::send`], [`Sending::commit`] and
/// [`Sending::close`], in order.
#[derive(Debug)]
pub struct Responses {
    connection: Connection,
    signal: Arc<CreditSignal>,
}

impl Session {
    /// Takes the session apart. Nothing may be outstanding.
    ///
    /// # Errors
    /// What was still to be sent cannot be.
    pub fn split(mut self) -> Result<(Sending, Responses), Error> {
        self.flush()?;
        let window = u64::try_from(self.url().producer_window).ok();
        let connection = self.into_connection();
        let signal = Arc::new(CreditSignal::default());
        let sending = Sending {
            outgoing: connection.outgoing().clone(),
            machine: connection.machine().clone(),
            channel: connection.channel,
            out: Segments::default(),
            signal: Arc::clone(&signal),
            window,
        };
        Ok((sending, Responses { connection, signal }))
    }
}

impl Sending {
    /// Sends a message that is answered; waits if the address takes no more.
    ///
    /// # Errors
    /// The connection is gone, or the address is full and says so.
    pub fn send(&mut self, address: &str, message: OutgoingMessage) -> Result<(), Error> {
        let size = message.body.len() + message.head.encoded_len() + 4;
        self.obtain_credit(address, size)?;
        let OutgoingMessage { head, body } = message;
        let message = Message { body, head };
        self.machine
            .lock()
            .send_message(self.channel, message, 0, true, &mut self.out);
        self.flush_if_full()
    }

    /// Everything since the last time happens.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn commit(&mut self) -> Result<(), Error> {
        self.machine.lock().commit(self.channel, NOW, &mut self.out);
        self.flush_if_full()
    }

    /// Closes the session.
    ///
    /// # Errors
    /// The connection is lost.
    pub fn close(&mut self) -> Result<(), Error> {
        let close = Packet::CloseSession(());
        self.machine
            .lock()
            .request(self.channel, &close, NOW, &mut self.out);
        self.flush()
    }

    /// Sends what has come together: before a wait.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn flush(&mut self) -> Result<(), Error> {
        self.outgoing.write(&mut self.out)
    }

    fn flush_if_full(&mut self) -> Result<(), Error> {
        if self.out.len() >= WRITE_FROM {
            return self.flush();
        }
        Ok(())
    }

    fn obtain_credit(&mut self, address: &str, size: usize) -> Result<(), Error> {
        let Some(window) = self.window else {
            return Ok(());
        };
        let mut client = self.machine.lock();
        client.request_credit(self.channel, address, size, window, &mut self.out);
        loop {
            let credit = client.credit(self.channel, address);
            if credit.is_refused || self.signal.has_failed.load(Ordering::Relaxed) {
                return Err(Error::Refused {
                    code: code::ADDRESS_FULL,
                    message: format!(
                        "The address {address} is full, or the connection to the broker is lost"
                    ),
                });
            }
            if credit.balance >= size as i64 {
                client.spend_credit(self.channel, address, size);
                return Ok(());
            }
            if self.out.is_empty() {
                let woken = self.signal.changed.wait(client);
                client = woken.unwrap_or_else(PoisonError::into_inner);
            } else {
                drop(client);
                self.outgoing.write(&mut self.out)?;
                client = self.machine.lock();
            }
        }
    }
}

impl Responses {
    /// Waits for the next answer.
    ///
    /// # Errors
    /// It is a refusal, or the connection is gone.
    pub fn next(&mut self) -> Result<(), Error> {
        let answer = self.answer();
        if answer.is_err() {
            // With the lock, so that a sender cannot miss it between its check and its wait.
            let _client = self.connection.machine().lock();
            self.signal.has_failed.store(true, Ordering::Relaxed);
            self.signal.changed.notify_all();
        }
        answer
    }

    fn answer(&mut self) -> Result<(), Error> {
        loop {
            match self.connection.read(None)? {
                Some(Incoming::Outcome(.., outcome)) => return outcome.map_err(Error::refused),
                Some(Incoming::Reply(_, reply)) => return reply.map(drop).map_err(Error::refused),
                Some(Incoming::Disconnect(_)) => {
                    return Err(Error::Lost(
                        "The broker has closed the connection".to_owned(),
                    ));
                }
                Some(Incoming::Credit(_)) => self.signal.changed.notify_all(),
                _ => {}
            }
        }
    }
}
