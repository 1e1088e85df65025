// SPDX-License-Identifier: Apache-2.0
//! A Core session: requests and responses, with a buffer for other packets that arrive meanwhile.

use super::connection::{Connection, Login};
use super::machine::NOW;
use super::{BrokerUrl, Error};
use crate::terminal;
use hind_core::client::{Client, Incoming, ProducerCredit, Sequence, SessionChannel};
use hind_core::codec::packet::connection::{Exception, code};
use hind_core::codec::packet::consumer::Acknowledge;
use hind_core::codec::packet::session::AddMetadataConfirmed;
use hind_core::codec::{Message, Packet};
use hind_model::protocol::Segments;
use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

/// Packets are sent when so much has come together, in bytes, or when an answer is waited for.
const WRITE_FROM: usize = 64 << 10;

/// When sends and acknowledgements take effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Immediately, without a transaction.
    AutoCommit,
    /// At [`Session::commit`].
    Transacted,
}

/// A message whose answer is still to come.
#[derive(Debug)]
struct Unconfirmed {
    sequence: Sequence,
    /// The message and its producer, to be sent again over another connection; `None` if that is not wanted or possible.
    again: Option<(Message, i32)>,
}

/// The outcome of one read.
enum Arrival {
    Answer(Result<Packet, Exception>),
    Buffered,
    /// Nothing came in time.
    None,
}

/// A session with a connection of its own.
///
/// *Invariant*: everything in `unconfirmed` was sent in this order.
#[derive(Debug)]
pub struct Session {
    connection: Connection,
    mode: Mode,
    client_id: Option<String>,
    /// Counts reconnects. Producers and consumers of an earlier generation must be created again.
    generation: u32,
    deliveries: VecDeque<(Packet, usize)>,
    unconfirmed: VecDeque<Unconfirmed>,
    /// The first message that was refused.
    refusal: Option<Error>,
    confirmed: u64,
    acknowledged: BTreeMap<i64, i64>,
    next_id: i32,
    out: Segments,
}

impl Session {
    /// Opens a connection and a session on it.
    ///
    /// # Errors
    /// No broker is reachable at the URL, or it refuses the session.
    pub fn open(url: &BrokerUrl, login: &Login, mode: Mode) -> Result<Self, Error> {
        Ok(Self {
            connection: Connection::open(url, login, mode)?,
            mode,
            client_id: None,
            generation: 0,
            deliveries: VecDeque::new(),
            unconfirmed: VecDeque::new(),
            refusal: None,
            confirmed: 0,
            acknowledged: BTreeMap::new(),
            next_id: 0,
            out: Segments::default(),
        })
    }

    /// Sets the client ID. Only a client's first session may be `unique`, which requires that no other connection has
    /// the ID.
    ///
    /// # Errors
    /// The ID is in use.
    pub fn identify(&mut self, client_id: &str, unique: bool) -> Result<(), Error> {
        let metadata = AddMetadataConfirmed {
            key: "jms-client-id".to_owned(),
            data: client_id.to_owned(),
            requires_confirmation: true,
        };
        self.ask(&if unique {
            Packet::AddUniqueMetadata(metadata)
        } else {
            Packet::AddMetadataConfirmed(metadata)
        })?;
        self.client_id = Some(client_id.to_owned());
        Ok(())
    }

    /// Starts delivery.
    pub fn start(&mut self) -> Result<(), Error> {
        self.send(&Packet::StartSession(()))
    }

    /// Commits the transaction.
    pub fn commit(&mut self) -> Result<(), Error> {
        self.write_acknowledgements();
        self.put(|client, channel, out| client.commit(channel, NOW, out))?;
        self.answer().map(drop)
    }

    /// Closes the session after the broker has processed everything.
    pub fn close(mut self) -> Result<(), Error> {
        self.write_acknowledgements();
        match self.ask(&Packet::CloseSession(())) {
            Err(failure) if self.survives(&failure) && self.unconfirmed.is_empty() => {
                terminal::warn(format_args!(
                    "The session was not closed in order: {failure}. The last acknowledgements and non-persistent messages may \
                     not have reached the broker."
                ));
                Ok(())
            }
            closed => closed.map(drop),
        }
    }

    /// Sends a request and waits for its answer.
    ///
    /// # Errors
    /// The broker refuses, is silent or gone.
    pub fn ask(&mut self, request: &Packet) -> Result<Packet, Error> {
        self.put(|client, channel, out| client.request(channel, request, NOW, out))?;
        self.answer()
    }

    fn answer(&mut self) -> Result<Packet, Error> {
        let timeout = self.url().call_timeout;
        let until = Instant::now() + timeout;
        loop {
            match self.step(Some(until))? {
                Arrival::Answer(answer) => return answer.map_err(Error::refused),
                Arrival::Buffered => {}
                Arrival::None => return Err(Error::TimedOut(timeout)),
            }
        }
    }

    /// Buffers a packet that has no response; it is written when the buffer fills or with the next request.
    pub fn send(&mut self, packet: &Packet) -> Result<(), Error> {
        self.put(|client, channel, out| client.send_packet(channel, packet, out))
    }

    /// Lets the machine append frames to the buffer, and writes that if it is full.
    pub(super) fn put(
        &mut self,
        append: impl FnOnce(&mut Client, SessionChannel, &mut Segments),
    ) -> Result<(), Error> {
        self.encode(append);
        self.write_if_full()
    }

    fn encode<T>(
        &mut self,
        append: impl FnOnce(&mut Client, SessionChannel, &mut Segments) -> T,
    ) -> T {
        let client = &mut self.connection.machine().lock();
        append(client, self.connection.channel, &mut self.out)
    }

    fn write_if_full(&mut self) -> Result<(), Error> {
        if self.out.len() >= WRITE_FROM {
            self.write_out()?;
        }
        Ok(())
    }

    /// Sends what has come together, acknowledgements included: before a pause.
    pub fn flush(&mut self) -> Result<(), Error> {
        self.write_acknowledgements();
        self.write_out()
    }

    /// Takes in something that arrives, if it does until then; whether it did.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn wait(&mut self, until: Option<Instant>) -> Result<bool, Error> {
        match self.step(until)? {
            Arrival::Answer(Err(no)) => Err(Error::refused(no)),
            Arrival::Answer(_) | Arrival::Buffered => Ok(true),
            Arrival::None => Ok(false),
        }
    }

    fn step(&mut self, until: Option<Instant>) -> Result<Arrival, Error> {
        let mut incoming = self.connection.read_buffered()?;
        if incoming.is_none() {
            self.flush()?;
            incoming = self.connection.read(until)?;
        }
        match incoming {
            None => return Ok(Arrival::None),
            Some(Incoming::Reply(_, answer)) => return Ok(Arrival::Answer(answer)),
            Some(Incoming::Disconnect(_)) => {
                return Err(Error::Lost(
                    "The broker has closed the connection".to_owned(),
                ));
            }
            Some(Incoming::ConsumerClosed) => {
                return Err(Error::Lost("The broker has closed the consumer".to_owned()));
            }
            Some(Incoming::Delivery(_, packet, size)) => self.deliveries.push_back((packet, size)),
            Some(Incoming::Outcome(_, sequence, outcome)) => self.settle(sequence, outcome),
            Some(_) => {}
        }
        Ok(Arrival::Buffered)
    }

    fn settle(&mut self, sequence: Sequence, outcome: Result<(), Exception>) {
        let Some(at) = self
            .unconfirmed
            .iter()
            .position(|it| it.sequence == sequence)
        else {
            return;
        };
        self.unconfirmed.remove(at);
        match outcome {
            Ok(()) => self.confirmed += 1,
            Err(no) => {
                self.refusal.get_or_insert_with(|| Error::refused(no));
            }
        }
    }

    /// The producer credit of an address.
    pub(super) fn credit(&self, address: &str) -> ProducerCredit {
        let client = self.connection.machine().lock();
        client.credit(self.connection.channel, address)
    }

    /// Sends a message for the producer `sender`. If it is to be `confirmed`, it is sent again after a reconnect.
    pub(super) fn send_message(
        &mut self,
        message: Message,
        sender: i32,
        confirmed: bool,
    ) -> Result<(), Error> {
        let again = (confirmed && self.is_resumable()).then(|| (message.clone(), sender));
        self.send_tracked(again, |client, channel, out| {
            client.send_message(channel, message, sender, confirmed, out)
        })
    }

    /// Like [`Session::put`], for a send that may ask for an outcome.
    pub(super) fn send_tracked(
        &mut self,
        again: Option<(Message, i32)>,
        send: impl FnOnce(&mut Client, SessionChannel, &mut Segments) -> Option<Sequence>,
    ) -> Result<(), Error> {
        // Noted before the write: if that fails, the message is sent over the next connection.
        if let Some(sequence) = self.encode(send) {
            self.unconfirmed.push_back(Unconfirmed { sequence, again });
        }
        self.write_if_full()
    }

    /// Waits until no more than so many messages are without an answer.
    ///
    /// # Errors
    /// One of them was refused; those behind it may have been taken.
    pub(super) fn confirm(&mut self, unconfirmed_max: usize) -> Result<(), Error> {
        while self.unconfirmed.len() > unconfirmed_max {
            let timeout = self.url().call_timeout;
            if !self.wait(Some(Instant::now() + timeout))? {
                return Err(Error::TimedOut(timeout));
            }
        }
        self.refusal.take().map_or(Ok(()), Err)
    }

    /// How many messages the broker has confirmed.
    pub const fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// Takes the next delivery for a consumer that is here already.
    pub(super) fn take_delivery(&mut self, consumer: i64) -> Option<(Packet, usize)> {
        let at = self.position(consumer)?;
        self.deliveries.remove(at)
    }

    /// Whether there is one.
    pub(super) fn has_delivery(&self, consumer: i64) -> bool {
        self.position(consumer).is_some()
    }

    fn position(&self, consumer: i64) -> Option<usize> {
        self.deliveries.iter().position(|(packet, _)| match packet {
            Packet::Receive(message) => message.consumer_id == consumer,
            Packet::ReceiveLarge(message) => message.consumer_id == consumer,
            Packet::ReceiveContinuation(part) => part.consumer_id == consumer,
            _ => false,
        })
    }

    /// Acknowledges `message` and all earlier ones with the next write.
    pub(super) fn acknowledge(&mut self, consumer: i64, message: i64) {
        self.acknowledged.insert(consumer, message);
    }

    fn write_acknowledgements(&mut self) {
        for (consumer_id, message_id) in std::mem::take(&mut self.acknowledged) {
            let done = Packet::Acknowledge(Acknowledge {
                consumer_id,
                message_id,
                requires_response: false,
            });
            self.encode(|client, channel, out| client.send_packet(channel, &done, out));
        }
    }

    fn write_out(&mut self) -> Result<(), Error> {
        self.connection.outgoing().write(&mut self.out)
    }

    /// A number for a producer or a consumer.
    pub(super) fn next_id(&mut self) -> i32 {
        self.next_id += 1;
        self.next_id
    }

    pub(super) fn into_connection(self) -> Connection {
        self.connection
    }

    /// The generation of the current connection.
    pub(super) const fn generation(&self) -> u32 {
        self.generation
    }

    /// Where it was asked to go, and how.
    pub fn url(&self) -> &BrokerUrl {
        self.connection.url()
    }

    /// The broker that it is connected to, after redirects.
    pub const fn endpoint(&self) -> &super::url::Endpoint {
        self.connection.endpoint()
    }

    /// Whether a lost connection is replaced. A transaction does not survive it.
    pub fn is_resumable(&self) -> bool {
        self.url().reconnect_attempts != 0 && self.mode == Mode::AutoCommit
    }

    /// Whether this failure is answered by reconnecting.
    pub(super) fn survives(&self, failure: &Error) -> bool {
        failure.is_about_connection() && self.is_resumable()
    }

    /// Runs `step`, and again on a new connection whenever the connection is lost and the URL allows reconnecting.
    ///
    /// # Errors
    /// Any other failure of `step`, or reconnecting has failed.
    pub fn retry<T>(
        &mut self,
        mut step: impl FnMut(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        loop {
            match step(self) {
                Err(failure) => self.recover(failure)?,
                done => return done,
            }
        }
    }

    /// Reconnects after a lost connection, if the URL allows it, and repeats the unconfirmed sends.
    ///
    /// # Errors
    /// The failure itself, if reconnecting cannot help, or the failure to reconnect.
    pub(super) fn recover(&mut self, mut failure: Error) -> Result<(), Error> {
        while self.survives(&failure) {
            match self.reconnect() {
                Ok(()) => return Ok(()),
                Err(next) => failure = next,
            }
        }
        Err(failure)
    }

    fn reconnect(&mut self) -> Result<(), Error> {
        self.connection = self.connection.again(self.mode)?;
        self.generation += 1;
        // What was delivered and not acknowledged comes again.
        self.deliveries.clear();
        self.acknowledged.clear();
        self.out = Segments::default();
        if let Some(client_id) = self.client_id.clone() {
            self.identify(&client_id, true)?;
        }
        for sent in std::mem::take(&mut self.unconfirmed) {
            let Some((message, sender)) = sent.again.clone() else {
                self.refusal.get_or_insert_with(|| Error::Refused {
                    code: code::LARGE_MESSAGE_INTERRUPTED,
                    message: "The connection was lost before the broker confirmed a large message"
                        .to_owned(),
                });
                continue;
            };
            let sequence = self.encode(|client, channel, out| {
                client.send_message(channel, message, sender, true, out)
            });
            self.unconfirmed
                .extend(sequence.map(|sequence| Unconfirmed { sequence, ..sent }));
        }
        self.write_out()
    }
}
