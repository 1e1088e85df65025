// SPDX-License-Identifier: Apache-2.0
//! A session split in two for measurements: one thread sends, another receives each response as soon as it arrives.

use super::connection::Connection;
use super::session::{Credit, Session};
use super::wire::{Outgoing, VERSION};
use super::{Error, OutgoingMessage};
use bytes::BytesMut;
use hind_core::codec::packet::connection::code;
use hind_core::codec::packet::producer::{ProducerCredits, Send};
use hind_core::codec::packet::transaction::Commit;
use hind_core::codec::{Message, Packet, Since};
use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

/// Frames are sent when so much has come together, in bytes, or when [`Sending::flush`] says so.
const WRITE_FROM: usize = 32 << 10;

/// The producer credit of each address, shared by both threads.
#[derive(Debug, Default)]
struct Credits {
    addresses: Mutex<BTreeMap<String, Credit>>,
    changed: Condvar,
}

impl Credits {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Credit>> {
        self.addresses
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// See [`Credit::wanted`].
    fn wanted(&self, address: &str, size: i64, window: i64) -> Option<i32> {
        let mut addresses = self.lock();
        if !addresses.contains_key(address) {
            addresses.insert(address.to_owned(), Credit::default());
        }
        addresses.get_mut(address)?.wanted(size, window)
    }

    /// Takes so much; if there is less it waits, or returns false.
    fn take(&self, address: &str, size: i64, wait: bool) -> Result<bool, Error> {
        let mut addresses = self.lock();
        loop {
            let credit = addresses.entry(address.to_owned()).or_default();
            if credit.refused {
                return Err(Error::Refused {
                    code: code::ADDRESS_FULL,
                    message: format!(
                        "The address {address} is full, or the connection to the broker is lost"
                    ),
                });
            }
            if credit.granted >= size {
                credit.granted -= size;
                return Ok(true);
            }
            if !wait {
                return Ok(false);
            }
            let waited = self.changed.wait(addresses);
            addresses = waited.unwrap_or_else(PoisonError::into_inner);
        }
    }
}

/// The sending side of a split session.
#[derive(Debug)]
pub struct Sending {
    outgoing: Outgoing,
    channel: i64,
    out: BytesMut,
    correlation: i64,
    credits: Arc<Credits>,
    window: i64,
}

/// The receiving side of a split session: one response for each [`Sending::send`], [`Sending::commit`] and
/// [`Sending::close`], in order.
#[derive(Debug)]
pub struct Responses {
    connection: Connection,
    credits: Arc<Credits>,
}

impl Session {
    /// Takes the session apart. Nothing may be outstanding.
    ///
    /// # Errors
    /// What was still to be sent cannot be.
    pub fn split(mut self) -> Result<(Sending, Responses), Error> {
        self.flush()?;
        let window = i64::from(self.url().producer_window);
        let (connection, channel) = self.into_connection();
        let credits = Arc::new(Credits::default());
        let sending = Sending {
            outgoing: connection.outgoing().clone(),
            channel,
            out: BytesMut::new(),
            // Far from those that the session has used.
            correlation: i64::MIN / 2,
            credits: Arc::clone(&credits),
            window,
        };
        Ok((
            sending,
            Responses {
                connection,
                credits,
            },
        ))
    }
}

impl Sending {
    /// Sends a message that is answered; waits if the address takes no more.
    ///
    /// # Errors
    /// The connection is gone, or the address is full and says so.
    pub fn send(&mut self, address: &str, message: OutgoingMessage) -> Result<(), Error> {
        let size = message.body.len() + message.head.encoded_len() + 4;
        self.obtain_credit(address, i64::try_from(size).unwrap_or(i64::MAX))?;
        let correlation = Since(Some(self.next_correlation()));
        let packet = Packet::Send(Send {
            message: Message {
                body: message.body,
                head: message.head,
            },
            requires_response: true,
            correlation,
            sender: Since(Some(0)),
        });
        self.put(&packet)
    }

    /// Everything since the last time happens.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn commit(&mut self) -> Result<(), Error> {
        let correlation = Since(Some(self.next_correlation()));
        self.put(&Packet::Commit(Commit { correlation }))
    }

    /// Closes the session.
    ///
    /// # Errors
    /// The connection is lost.
    pub fn close(&mut self) -> Result<(), Error> {
        self.put(&Packet::CloseSession(()))?;
        self.flush()
    }

    /// Sends what has come together: before a wait.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn flush(&mut self) -> Result<(), Error> {
        if self.out.is_empty() {
            return Ok(());
        }
        let written = self.outgoing.write(&self.out);
        self.out.clear();
        written
    }

    fn put(&mut self, packet: &Packet) -> Result<(), Error> {
        packet.encode(self.channel, VERSION, &mut self.out);
        if self.out.len() >= WRITE_FROM {
            return self.flush();
        }
        Ok(())
    }

    const fn next_correlation(&mut self) -> i64 {
        self.correlation -= 1;
        self.correlation
    }

    fn obtain_credit(&mut self, address: &str, size: i64) -> Result<(), Error> {
        if self.window < 0 {
            return Ok(());
        }
        if let Some(credits) = self.credits.wanted(address, size, self.window) {
            self.put(&Packet::RequestProducerCredits(ProducerCredits {
                credits,
                address: address.into(),
            }))?;
        }
        if self.credits.take(address, size, false)? {
            return Ok(());
        }
        self.flush()?;
        self.credits.take(address, size, true).map(drop)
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
            // Wake a sender that waits for credit.
            let mut addresses = self.credits.lock();
            addresses
                .values_mut()
                .for_each(|credit| credit.refused = true);
            self.credits.changed.notify_all();
        }
        answer
    }

    fn answer(&mut self) -> Result<(), Error> {
        loop {
            let Some((_, packet, _)) = self.connection.read(None)? else {
                continue;
            };
            match packet {
                Packet::NullResponse(_) => return Ok(()),
                Packet::Exception(no) => return Err(Error::refused(no)),
                Packet::DisconnectV3(_) => {
                    return Err(Error::Lost(
                        "The broker has closed the connection".to_owned(),
                    ));
                }
                Packet::ProducerCredits(credits) => self.grant(&credits, false),
                Packet::ProducerFailCredits(credits) => self.grant(&credits, true),
                _ => {}
            }
        }
    }

    fn grant(&self, credits: &ProducerCredits, refused: bool) {
        if let Some(credit) = self.credits.lock().get_mut(&credits.address.0) {
            credit.take(credits, refused);
        }
        self.credits.changed.notify_all();
    }
}
