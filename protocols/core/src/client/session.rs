// SPDX-License-Identifier: Apache-2.0
//! The sessions of a [`Client`]: creation, requests and replies, sends and their outcomes, and credit.

use std::collections::BTreeMap;

use bytes::Bytes;
use hind_model::protocol::Segments;
use hind_model::security::user::Credentials;
use hind_model::time::Instant;

use super::{CLIENT_ID_VERSION, Client, Incoming, ProducerCredit};
use crate::codec::packet::connection::Exception;
use crate::codec::packet::consumer::ConsumerCredits;
use crate::codec::packet::producer::{ProducerCredits, Send, SendContinuation, SendLarge};
use crate::codec::packet::session::CreateSession;
use crate::codec::packet::transaction::Commit;
use crate::codec::{Form, Frame, Head, Message, Packet, Since, channel};

/// The correlation id of a commit. Those of sends are positive, and −1 is that of other requests.
const COMMIT: i64 = -2;
/// From this number of addresses, a session forgets the credit of those without an open request.
const CREDITS_KEPT: usize = 16_384;

/// Identifies a session of a [`Client`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionChannel(usize);

impl SessionChannel {
    /// The id of its channel.
    pub const fn id(self) -> i64 {
        channel::FIRST_OF_SESSIONS + self.0 as i64
    }
}

/// Numbers the sends of a session that ask for an [outcome](Incoming::Outcome), from 1 and without gaps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Sequence(pub i64);

/// What a session is created with.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SessionOptions {
    /// Unique among all sessions of the broker.
    pub name: String,
    /// The user and password.
    pub credentials: Credentials,
    /// The client id that the broker shows.
    pub client_id: Option<String>,
    /// Sends and acknowledgements take effect at [`Client::commit`].
    pub is_transacted: bool,
    /// Messages are acknowledged when the broker delivers them.
    pub pre_acknowledge: bool,
    /// The broker delivers messages from this size in parts, in bytes.
    pub large_message_size_min: u64,
}

#[derive(Debug, Default)]
pub(super) struct Session {
    /// The broker has answered the request for the session.
    is_answered: bool,
    /// That answer was no refusal.
    is_created: bool,
    /// The number of requests that wait for a reply.
    requests: usize,
    last_sequence: i64,
    credits: BTreeMap<String, ProducerCredit>,
    /// The number of entries that `credits` had after it was last pruned.
    credits_pruned: usize,
}

impl Session {
    /// The correlation id of a send, and its sequence if it asks for an outcome.
    fn correlate(&mut self, confirmed: bool) -> (Since<130, i64>, Option<Sequence>) {
        self.last_sequence += i64::from(confirmed);
        let sequence = confirmed.then_some(Sequence(self.last_sequence));
        (Since(Some(sequence.map_or(0, |it| it.0))), sequence)
    }

    fn sequence(&self, correlation: Option<i64>) -> Option<Sequence> {
        correlation
            .filter(|it| (1..=self.last_sequence).contains(it))
            .map(Sequence)
    }

    /// Applies `change` to the credit of an address. It allocates only for a new one.
    fn with_credit<T>(
        &mut self,
        address: &str,
        change: impl FnOnce(&mut ProducerCredit) -> T,
    ) -> T {
        if let Some(credit) = self.credits.get_mut(address) {
            return change(credit);
        }
        if self.credits.len() >= self.credits_pruned + CREDITS_KEPT {
            self.credits.retain(|_, credit| credit.requested > 0);
            self.credits_pruned = self.credits.len();
        }
        change(self.credits.entry(address.to_owned()).or_default())
    }
}

/// Sessions and requests.
impl Client {
    /// Requests a session, which may be used once [`Incoming::Session`] has reported its creation.
    pub fn create_session(
        &mut self,
        options: SessionOptions,
        now: Instant,
        out: &mut Segments,
    ) -> SessionChannel {
        self.create_session_of_kind(options, false, now, out)
    }

    /// The same; with `is_xa`, for the branches of XA transactions.
    pub(crate) fn create_session_of_kind(
        &mut self,
        options: SessionOptions,
        is_xa: bool,
        now: Instant,
        out: &mut Segments,
    ) -> SessionChannel {
        let session = SessionChannel(self.sessions.len());
        let takes_client_id = self.version >= CLIENT_ID_VERSION;
        let create = CreateSession {
            name: options.name,
            channel: session.id(),
            version: self.version.number(),
            username: options.credentials.user,
            password: options.credentials.password,
            large_message_size_min: i32::try_from(options.large_message_size_min)
                .unwrap_or(i32::MAX),
            xa: is_xa,
            auto_commit_sends: !options.is_transacted && !is_xa,
            auto_commit_acks: !options.is_transacted && !is_xa,
            confirmation_window: -1,
            pre_acknowledge: options.pre_acknowledge,
            default_address: None,
            client_id: Form(options.client_id.filter(|_| takes_client_id).map(Some)),
        };
        let create = Packet::CreateSession(Box::new(create));
        self.write(&create, channel::SESSION, out);
        self.sessions.push(Session::default());
        self.liveness.call(now);
        session
    }

    /// Sends a packet that the broker answers with an [`Incoming::Reply`] within the call timeout.
    pub fn request(
        &mut self,
        session: SessionChannel,
        packet: &Packet,
        now: Instant,
        out: &mut Segments,
    ) {
        self.send_packet(session, packet, out);
        self.sessions[session.0].requests += 1;
        self.liveness.call(now);
    }

    /// Commits the transaction. Answered by [`Incoming::Reply`].
    pub fn commit(&mut self, session: SessionChannel, now: Instant, out: &mut Segments) {
        let correlation = Since(Some(COMMIT));
        self.request(session, &Packet::Commit(Commit { correlation }), now, out);
    }

    /// Sends a packet that has no reply.
    pub fn send_packet(&self, session: SessionChannel, packet: &Packet, out: &mut Segments) {
        self.write(packet, session.id(), out);
    }

    /// Grants a consumer credit, in bytes; see [`ConsumerWindow`](super::ConsumerWindow).
    pub fn grant(
        &self,
        session: SessionChannel,
        consumer_id: i64,
        credits: i32,
        out: &mut Segments,
    ) {
        let credits = ConsumerCredits {
            consumer_id,
            credits,
        };
        self.send_packet(session, &Packet::ConsumerCredits(credits), out);
    }

    /// Closes all sessions without waiting for the replies, just before the connection is closed.
    pub fn close_sessions(&self, out: &mut Segments) {
        for index in (0..self.sessions.len()).filter(|it| self.sessions[*it].is_created) {
            self.send_packet(SessionChannel(index), &Packet::CloseSession(()), out);
        }
    }

    /// Handles a packet on channel 1, where sessions are answered in the order of their requests.
    pub(super) fn handle_creation(&mut self, packet: Packet, now: Instant) -> Option<Incoming> {
        let result = match packet {
            Packet::CreateSessionResponse(_) => Ok(()),
            Packet::Exception(exception) => Err(exception),
            _ => return None,
        };
        let index = self.sessions.iter().position(|it| !it.is_answered)?;
        self.sessions[index].is_answered = true;
        self.sessions[index].is_created = result.is_ok();
        self.liveness.answered(now);
        Some(Incoming::Session(SessionChannel(index), result))
    }

    pub(super) fn handle_session_channel(
        &mut self,
        packet: Packet,
        frame: &Frame,
        now: Instant,
    ) -> Option<Incoming> {
        let index = frame.channel.checked_sub(channel::FIRST_OF_SESSIONS)?;
        let id = SessionChannel(usize::try_from(index).ok()?);
        let session = self.sessions.get_mut(id.0).filter(|it| it.is_created)?;
        let is_refused = matches!(packet, Packet::ProducerFailCredits(_));
        match packet {
            Packet::NullResponse(response) => match session.sequence(response.correlation.0) {
                Some(sequence) => Some(Incoming::Outcome(id, sequence, Ok(()))),
                None => self.reply(id, Ok(Packet::NullResponse(response)), now),
            },
            Packet::Exception(exception) => match session.sequence(exception.correlation.0) {
                Some(sequence) => Some(Incoming::Outcome(id, sequence, Err(exception))),
                None => self.reply(id, Err(exception), now),
            },
            Packet::ProducerCredits(grant) | Packet::ProducerFailCredits(grant) => {
                let credit = session.credits.get_mut(&grant.address.0)?;
                credit.answered(grant.credits, is_refused);
                Some(Incoming::Credit(id))
            }
            Packet::Receive(_) | Packet::ReceiveLarge(_) | Packet::ReceiveContinuation(_) => {
                Some(Incoming::Delivery(id, packet, frame.size()))
            }
            Packet::DisconnectConsumer(closed) => {
                self.closed_consumer = Some(closed.consumer_id);
                Some(Incoming::ConsumerClosed)
            }
            Packet::DisconnectConsumerKill(_) => Some(Incoming::ConsumerClosed),
            Packet::PacketsConfirmed(_) => None,
            reply => self.reply(id, Ok(reply), now),
        }
    }

    /// An exception is reported even without a request: the session has failed.
    fn reply(
        &mut self,
        id: SessionChannel,
        reply: Result<Packet, Exception>,
        now: Instant,
    ) -> Option<Incoming> {
        let requests = &mut self.sessions[id.0].requests;
        if *requests == 0 {
            return reply.is_err().then_some(Incoming::Reply(id, reply));
        }
        *requests -= 1;
        self.liveness.answered(now);
        Some(Incoming::Reply(id, reply))
    }
}

/// Producing. A send has no time limit, and the owner decides whether its credit suffices.
impl Client {
    /// Sends a message for the producer with the id `sender`, or 0. With `confirmed` an [`Incoming::Outcome`] with the
    /// returned sequence follows; without it, a refusal goes unnoticed.
    pub fn send_message(
        &mut self,
        session: SessionChannel,
        message: Message,
        sender: i32,
        confirmed: bool,
        out: &mut Segments,
    ) -> Option<Sequence> {
        let (correlation, sequence) = self.sessions[session.0].correlate(confirmed);
        let send = Packet::Send(Send {
            message,
            requires_response: confirmed,
            correlation,
            sender: Since(Some(sender)),
        });
        self.send_packet(session, &send, out);
        sequence
    }

    /// Begins a large message. Only its parts may be sent in the session until the last of them.
    pub fn send_head(&self, session: SessionChannel, head: Head, out: &mut Segments) {
        self.send_packet(session, &Packet::SendLarge(SendLarge { head }), out);
    }

    /// Sends a part of a large message, like [`Client::send_message`]. `total` marks the last part (see
    /// [`SendContinuation::total`]), whose outcome is that of the message.
    pub fn send_part(
        &mut self,
        session: SessionChannel,
        (body, total): (Bytes, Option<i64>),
        sender: i32,
        confirmed: bool,
        out: &mut Segments,
    ) -> Option<Sequence> {
        let (correlation, sequence) = self.sessions[session.0].correlate(confirmed);
        let part = Packet::SendContinuation(SendContinuation {
            body,
            total,
            requires_response: confirmed,
            correlation,
            sender: Since(Some(sender)),
        });
        self.send_packet(session, &part, out);
        sequence
    }

    /// The producer credit of an address.
    pub fn credit(&self, session: SessionChannel, address: &str) -> ProducerCredit {
        let credit = self.sessions[session.0].credits.get(address);
        credit.copied().unwrap_or_default()
    }

    /// Requests credit unless the address has enough, granted or requested, for `size` bytes and half of `window`.
    /// Answered by [`Incoming::Credit`] when the address has capacity, which may be much later.
    pub fn request_credit(
        &mut self,
        session: SessionChannel,
        address: &str,
        size: usize,
        window: u64,
        out: &mut Segments,
    ) {
        let bounded = |bytes: u64| i64::from(i32::try_from(bytes).unwrap_or(i32::MAX));
        let wanted = self.sessions[session.0].with_credit(address, |credit| {
            credit.wanted(bounded(size as u64), bounded(window))
        });
        if let Some(credits) = wanted {
            let address = address.into();
            let request = Packet::RequestProducerCredits(ProducerCredits { credits, address });
            self.send_packet(session, &request, out);
        }
    }

    /// Takes `size` bytes from the credit of an address.
    pub fn spend_credit(&mut self, session: SessionChannel, address: &str, size: usize) {
        self.sessions[session.0].with_credit(address, |credit| credit.balance -= size as i64);
    }
}
