// SPDX-License-Identifier: Apache-2.0
//! A Core session: requests and responses, with a buffer for other packets that arrive meanwhile.

use super::connection::{Connection, Login, SessionFlags};
use super::wire::VERSION;
use super::{BrokerUrl, Error};
use crate::terminal;
use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::connection::{Exception, NullResponse};
use hind_core::codec::packet::consumer::Acknowledge;
use hind_core::codec::packet::producer::ProducerCredits;
use hind_core::codec::packet::session::AddMetadataConfirmed;
use hind_core::codec::packet::transaction::Commit;
use hind_core::codec::{Packet, Since};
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

impl Mode {
    const fn flags(self) -> SessionFlags {
        let auto = matches!(self, Self::AutoCommit);
        SessionFlags {
            auto_commit_sends: auto,
            auto_commit_acks: auto,
        }
    }
}

/// The producer credit for one address.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Credit {
    /// In bytes.
    pub granted: i64,
    /// Asked for, and not answered yet.
    pub requested: i64,
    /// The address is full, and its policy is to say so.
    pub refused: bool,
}

impl Credit {
    /// How much to ask for before sending `size`, so that there is always half a window left; in bytes. What a broker gives
    /// beyond what it was asked for widens the window.
    pub fn wanted(&mut self, size: i64, window: i64) -> Option<i32> {
        if self.granted + self.requested >= size + window / 2 {
            return None;
        }
        let wanted = size.max(window / 2) - self.requested;
        let wanted = i32::try_from(wanted).unwrap_or(i32::MAX);
        self.requested += i64::from(wanted);
        Some(wanted)
    }

    /// An answer to a request for more.
    pub fn take(&mut self, credits: &ProducerCredits, refused: bool) {
        let credits = i64::from(credits.credits);
        self.requested -= credits;
        if refused {
            self.refused = true;
        } else {
            self.granted += credits;
        }
    }
}

/// A message whose answer is still to come.
#[derive(Debug)]
struct Unconfirmed {
    correlation: i64,
    /// To be sent again over another connection; empty if that is not wanted.
    frame: Bytes,
}

/// The outcome of one read.
enum Arrival {
    Answer(Packet),
    Buffered,
    /// Nothing came in time.
    None,
}

/// A session with a connection of its own.
///
/// *Invariant*: everything in `unconfirmed` was sent in this order and carries falling correlations.
#[derive(Debug)]
pub struct Session {
    connection: Connection,
    channel: i64,
    mode: Mode,
    client_id: Option<String>,
    /// Counts reconnects. Producers and consumers of an earlier generation must be created again.
    generation: u32,
    deliveries: VecDeque<(Packet, usize)>,
    credits: BTreeMap<String, Credit>,
    unconfirmed: VecDeque<Unconfirmed>,
    /// The first message that was refused.
    refusal: Option<Error>,
    confirmed: u64,
    acknowledged: BTreeMap<i64, i64>,
    correlation: i64,
    next_id: i32,
    out: BytesMut,
}

impl Session {
    /// Opens a connection and a session on it.
    ///
    /// # Errors
    /// No broker is reachable at the URL, or it refuses the session.
    pub fn open(url: &BrokerUrl, login: &Login, mode: Mode) -> Result<Self, Error> {
        let (connection, channel) = Connection::open(url, login, mode.flags())?;
        Ok(Self {
            connection,
            channel,
            mode,
            client_id: None,
            generation: 0,
            deliveries: VecDeque::new(),
            credits: BTreeMap::new(),
            unconfirmed: VecDeque::new(),
            refusal: None,
            confirmed: 0,
            acknowledged: BTreeMap::new(),
            correlation: -1,
            next_id: 0,
            out: BytesMut::new(),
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
        let correlation = Since(Some(self.next_correlation()));
        self.ask(&Packet::Commit(Commit { correlation })).map(drop)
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
        self.send(request)?;
        let timeout = self.url().call_timeout;
        let until = Instant::now() + timeout;
        loop {
            match self.step(Some(until))? {
                Arrival::Answer(Packet::Exception(no)) => return Err(Error::refused(no)),
                Arrival::Answer(answer) => return Ok(answer),
                Arrival::Buffered => {}
                Arrival::None => return Err(Error::TimedOut(timeout)),
            }
        }
    }

    /// Buffers a packet that has no response; it is written when the buffer fills or with the next request.
    pub fn send(&mut self, packet: &Packet) -> Result<(), Error> {
        packet.encode(self.channel, VERSION, &mut self.out);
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
            Arrival::Answer(Packet::Exception(no)) => Err(Error::refused(no)),
            Arrival::Answer(_) | Arrival::Buffered => Ok(true),
            Arrival::None => Ok(false),
        }
    }

    fn step(&mut self, until: Option<Instant>) -> Result<Arrival, Error> {
        if !self.connection.has_more() {
            self.flush()?;
        }
        let Some((channel, packet, size)) = self.connection.read(until)? else {
            return Ok(Arrival::None);
        };
        Ok(match packet {
            Packet::DisconnectV3(_) | Packet::DisconnectV2(_) | Packet::Disconnect(_) => {
                return Err(Error::Lost(
                    "The broker has closed the connection".to_owned(),
                ));
            }
            Packet::DisconnectConsumer(_) | Packet::DisconnectConsumerKill(_) => {
                return Err(Error::Lost("The broker has closed the consumer".to_owned()));
            }
            _ if channel != self.channel => Arrival::Buffered,
            Packet::Receive(_) | Packet::ReceiveLarge(_) | Packet::ReceiveContinuation(_) => {
                self.deliveries.push_back((packet, size));
                Arrival::Buffered
            }
            Packet::ProducerCredits(credits) => self.grant(&credits, false),
            Packet::ProducerFailCredits(credits) => self.grant(&credits, true),
            Packet::NullResponse(NullResponse { correlation }) if self.settle(correlation.0) => {
                self.confirmed += 1;
                Arrival::Buffered
            }
            Packet::Exception(no) if self.settle(no.correlation.0) => {
                self.refuse(no);
                Arrival::Buffered
            }
            answer => Arrival::Answer(answer),
        })
    }

    /// Whether the answer is to a message.
    fn settle(&mut self, correlation: Option<i64>) -> bool {
        let sent = |sent: &Unconfirmed| Some(sent.correlation) == correlation;
        match self.unconfirmed.iter().position(sent) {
            Some(at) => self.unconfirmed.remove(at).is_some(),
            None => false,
        }
    }

    fn refuse(&mut self, no: Exception) {
        self.refusal.get_or_insert_with(|| Error::refused(no));
    }

    fn grant(&mut self, credits: &ProducerCredits, refused: bool) -> Arrival {
        let credit = self.credits.entry(credits.address.0.clone());
        credit.or_default().take(credits, refused);
        Arrival::Buffered
    }

    pub(super) fn credit(&mut self, address: &str) -> &mut Credit {
        if !self.credits.contains_key(address) {
            self.credits.insert(address.to_owned(), Credit::default());
        }
        self.credits
            .get_mut(address)
            .expect("it was just put there")
    }

    /// A falling number that marks a request.
    pub(super) fn next_correlation(&mut self) -> i64 {
        self.correlation -= 1;
        self.correlation
    }

    /// Sends a packet whose answer carries that correlation, and goes on.
    pub(super) fn send_confirmed(
        &mut self,
        packet: &Packet,
        correlation: i64,
    ) -> Result<(), Error> {
        let frame = if self.is_resumable() {
            let mut frame = BytesMut::new();
            packet.encode(self.channel, VERSION, &mut frame);
            frame.freeze()
        } else {
            Bytes::new()
        };
        // Noted first: if it cannot be sent now, it is sent over the next connection.
        self.unconfirmed
            .push_back(Unconfirmed { correlation, frame });
        self.send(packet)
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
            done.encode(self.channel, VERSION, &mut self.out);
        }
    }

    fn write_out(&mut self) -> Result<(), Error> {
        if self.out.is_empty() {
            return Ok(());
        }
        let written = self.connection.outgoing().write(&self.out);
        self.out.clear();
        written
    }

    /// A number for a producer or a consumer.
    pub(super) fn next_id(&mut self) -> i32 {
        self.next_id += 1;
        self.next_id
    }

    /// Its connection, and its channel there.
    pub(super) fn into_connection(self) -> (Connection, i64) {
        (self.connection, self.channel)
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
        let (connection, channel) = self.connection.again(self.mode.flags())?;
        self.connection = connection;
        self.channel = channel;
        self.generation += 1;
        // What was delivered and not acknowledged comes again.
        self.deliveries.clear();
        self.acknowledged.clear();
        self.credits.clear();
        self.out.clear();
        if let Some(client_id) = self.client_id.clone() {
            self.identify(&client_id, true)?;
        }
        for sent in &self.unconfirmed {
            self.out.extend_from_slice(&sent.frame);
        }
        self.write_out()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_gives_more_than_it_is_asked_for_widens_the_window_once() {
        const GIVEN: i32 = 524_288;
        let mut credit = Credit::default();
        let mut asked = Vec::new();
        for _ in 0..10_000 {
            if let Some(wanted) = credit.wanted(1_000, 65_536) {
                asked.push(wanted);
                let credits = ProducerCredits {
                    credits: wanted.max(GIVEN),
                    address: "q".into(),
                };
                credit.take(&credits, false);
            }
            credit.granted -= 1_000;
            assert!((0..=2 * i64::from(GIVEN)).contains(&credit.granted));
        }
        assert_eq!(asked[0], 32_768);
        assert!(asked[1..].iter().all(|wanted| *wanted == GIVEN));
    }
}
