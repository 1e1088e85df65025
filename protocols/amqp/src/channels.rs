// SPDX-License-Identifier: Apache-2.0
//! The sessions of an open connection, by local and remote channel number [AMQP 2.5.1].

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{Command, SessionCommand, TransactionCommand};
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::SessionId;
use hind_model::outgoing::OutgoingId;
use hind_model::protocol::Outbound;
use hind_model::security::rights::PeerRole;
use hind_model::security::user::Identity;
use hind_model::site::{BROKER_CONNECTION, SiteCommand, SiteTask};
use hind_model::time::{Instant, Now};

use crate::codec::{Begin, End, Performative, Transfer, write_frame};
use crate::context::{Context, Ending, IdGenerator};
use crate::fault::{Fault, Scope, condition};
use crate::open::RemoteOpen;
use crate::options::Options;
use crate::partial_budget::PartialBudget;
use crate::payload::Payload;
use crate::session::{self, Session};
use crate::site::describe;
use crate::ticket::Request;
use crate::transaction::{self, Ended, Transactions};

/// The most sessions that one connection may have.
const SESSIONS: usize = 10_000;

/// The sessions of an open connection and the state that they share. It routes frames and engine events to them.
#[derive(Debug)]
pub(crate) struct Channels {
    pub options: Arc<Options>,
    node_id: Arc<str>,
    pub identity: Identity,
    pub remote_open: RemoteOpen,
    /// Set if links may agree on Core tunnelling.
    pub tunnel: crate::tunnel::Tunnel,
    /// The highest channel number that the client accepts.
    channel_max: u16,
    transactions: Transactions,
    ids: IdGenerator,
    drain_deadline: Option<Instant>,
    partial_budget: PartialBudget,
    /// Indexed by the broker's channel number.
    all: Vec<Option<Channel>>,
    /// Maps the client's channel numbers to the broker's.
    remote: BTreeMap<u16, u16>,
    /// The client's channel and the frame of a transfer that waits for credit (see [`Session::is_early`]). No further
    /// frame is read meanwhile.
    early: Option<(u16, Bytes)>,
    /// The connection is to close.
    pub ending: Option<Box<Ending>>,
}

/// The state of the session on a channel [AMQP 2.5.5].
#[derive(Debug)]
enum Channel {
    Open(Box<Session>),
    /// The client has ended the session, and the engine has not closed it yet. `true`: the broker's end frame is still
    /// due.
    Ending(bool),
    /// The broker has ended the session and discards frames until the client's end [AMQP 2.5.4]. `true`: the engine has
    /// closed it.
    Discarding(bool),
}

impl Channels {
    /// A connection without sessions.
    pub fn new(
        options: Arc<Options>,
        node_id: Arc<str>,
        identity: Identity,
        remote_open: RemoteOpen,
        channel_max: Option<u16>,
        seed: u64,
    ) -> Self {
        Self {
            options,
            node_id,
            identity,
            remote_open,
            tunnel: None,
            channel_max: channel_max.unwrap_or(u16::MAX),
            transactions: Transactions::default(),
            ids: IdGenerator::new(seed),
            drain_deadline: None,
            partial_budget: PartialBudget::default(),
            all: Vec::new(),
            remote: BTreeMap::new(),
            early: None,
            ending: None,
        }
    }

    /// Opens the one session of a connection that this broker has made. `begin` is the other site's answer on its channel `remote`.
    pub fn dialled(
        &mut self,
        task: (OutgoingId, SiteTask),
        now: Now,
        remote: u16,
        begin: &Begin<'_>,
        out: &mut Outbound,
    ) {
        self.add(0, remote, begin, out);
        self.with_session(0, now, out, |session, cx| session.start_site(task, cx));
    }

    fn add(&mut self, channel: u16, remote: u16, begin: &Begin<'_>, out: &mut Outbound) {
        let client_id = Arc::clone(&self.remote_open.container_id);
        let session = Session::begin(channel, begin, self.identity.clone(), client_id, out);
        if let Some(name) = &self.remote_open.broker_connection {
            session.mark(PeerRole::BrokerConnection, BROKER_CONNECTION, name, out);
        }
        if self.remote_open.names_transfers {
            let node = Arc::clone(&self.remote_open.container_id);
            out.commands
                .push(Command::Site(SiteCommand::NamesTransfers(node)));
        }
        if usize::from(channel) == self.all.len() {
            self.all.push(None);
        }
        self.all[usize::from(channel)] = Some(Channel::Open(Box::new(session)));
        self.remote.insert(remote, channel);
    }

    /// Makes the broker at the other end send a frame. Its only session is the first.
    pub fn ask_for_echo(&mut self, now: Now, out: &mut Outbound) {
        self.with_session(0, now, out, |session, cx| session.ask_for_echo(cx));
    }

    /// Whether this broker has made the connection.
    pub fn is_dialled(&self) -> bool {
        matches!(self.all.first(), Some(Some(Channel::Open(session))) if session.is_dialled())
    }

    /// Calls `act` with the session on `channel`, if it is open, and then completes the transactions that have ended.
    fn with_session<T>(
        &mut self,
        channel: u16,
        now: Now,
        out: &mut Outbound,
        act: impl FnOnce(&mut Session, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let Some(Some(Channel::Open(session))) = self.all.get_mut(usize::from(channel)) else {
            return None;
        };
        let mut cx = Context {
            now,
            options: &self.options,
            node_id: &self.node_id,
            remote_open: &self.remote_open,
            transactions: &mut self.transactions,
            ids: &mut self.ids,
            drain_deadline: &mut self.drain_deadline,
            partial_budget: &self.partial_budget,
            tunnel: self.tunnel,
            ending: &mut self.ending,
            out,
        };
        let done = act(session, &mut cx);
        if session.has_site() {
            session.proceed(&mut cx);
        }
        if self.transactions.have_ended() {
            self.complete_transactions(now, out);
        }
        Some(done)
    }

    /// Notifies the sessions that have deliveries in transactions that have ended.
    fn complete_transactions(&mut self, now: Now, out: &mut Outbound) {
        for Ended { id, end, channels } in self.transactions.take_ended() {
            for channel in channels {
                self.with_session(channel, now, out, |it, cx| {
                    it.transaction_ended(id, end, cx)
                });
            }
            if let transaction::End::RolledBack(ticket) = end {
                let undo = TransactionCommand::Rollback(Some(ticket));
                out.commands.push(Command::Transaction(id, undo));
            }
        }
    }

    /// Handles a frame on the client's channel `remote`.
    ///
    /// # Errors
    /// A fault that closes the connection.
    pub fn frame(
        &mut self,
        now: Now,
        remote: u16,
        performative: &Performative<'_>,
        frame: &[u8],
        payload: Payload<'_>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        if let Performative::Begin(begin) = performative {
            return self.begin(remote, begin, out);
        }
        let Some(channel) = self.remote.get(&remote).copied() else {
            let detail = format!("a frame arrived on channel {remote}, which has no session");
            return Err(Fault::violation(
                Scope::Connection,
                condition::ILLEGAL_STATE,
                "AMQP 2.5.5",
                detail,
            ));
        };
        if let Performative::End(end) = performative {
            if self.is_dialled() {
                let why = describe("the session", end.error.as_ref());
                return Err(Fault::refused(Scope::Connection, condition::FORCED, why));
            }
            // The client may reuse the channel without waiting for the reply [AMQP 2.5.5].
            self.remote.remove(&remote);
            self.end(now, channel, out);
            return Ok(());
        }
        if let Performative::Transfer(transfer) = performative
            && self.is_early(channel, transfer)
        {
            self.early = Some((remote, Bytes::copy_from_slice(frame)));
            return Ok(());
        }
        let end = self.with_session(channel, now, out, |session, cx| {
            session.frame(performative, frame, payload, cx)
        });
        match end {
            Some(Err(fault)) => self.fault(now, channel, fault, out),
            _ => Ok(()),
        }
    }

    fn is_early(&self, channel: u16, transfer: &Transfer<'_>) -> bool {
        let channel = self.all.get(usize::from(channel));
        matches!(channel, Some(Some(Channel::Open(session))) if session.is_early(transfer))
    }

    /// Handles the transfer that waited for credit, unless it still has to wait.
    fn retry_early(&mut self, now: Now, out: &mut Outbound) {
        let Some((remote, frame)) = self.early.take() else {
            return;
        };
        let Ok((performative, rest)) = Performative::read(&frame) else {
            unreachable!("the same bytes have been read as a transfer before");
        };
        if let (Performative::Transfer(transfer), Some(channel)) =
            (&performative, self.remote.get(&remote))
            && self.is_early(*channel, transfer)
        {
            self.early = Some((remote, frame.clone()));
            return;
        }
        let payload = Payload::from(&frame).part(rest);
        let end = self.frame(now, remote, &performative, &frame, payload, out);
        debug_assert!(end.is_ok(), "a message ends at most its link or session");
    }

    fn begin(&mut self, remote: u16, begin: &Begin<'_>, out: &mut Outbound) -> Result<(), Fault> {
        let refused = |condition, clause, detail| {
            Err(Fault::violation(
                Scope::Connection,
                condition,
                clause,
                detail,
            ))
        };
        if begin.remote_channel.is_some() {
            let detail = "a begin frame has a remote-channel, but the broker has begun no session";
            return refused(
                condition::INVALID_FIELD,
                "AMQP 2.7.2 remote-channel",
                detail,
            );
        }
        if self.is_dialled() {
            let detail =
                "the other broker began a session on a connection that this broker has made";
            return refused(condition::NOT_ALLOWED, "AMQP 2.7.1 channel-max", detail);
        }
        if self.remote.contains_key(&remote) {
            let detail = "a begin frame arrived on a channel that already has a session";
            return refused(condition::ILLEGAL_STATE, "AMQP 2.5.5", detail);
        }
        let free = self.all.iter().position(Option::is_none);
        let free = free.unwrap_or(self.all.len());
        let channel = u16::try_from(free).ok();
        let channel = channel.filter(|it| *it <= self.channel_max && free < SESSIONS);
        let Some(channel) = channel else {
            let detail = "no channel is free: the client's channel-max or the broker's limit of 10000 sessions is reached";
            return refused(condition::NOT_ALLOWED, "AMQP 2.7.1 channel-max", detail);
        };
        write_frame(
            channel,
            &session::begin_frame(Some(remote)),
            out.bytes.head(),
        );
        self.add(channel, remote, begin, out);
        Ok(())
    }

    /// Handles the client's end frame.
    fn end(&mut self, now: Now, channel: u16, out: &mut Outbound) {
        let request = Request::End(channel);
        self.with_session(channel, now, out, |session, cx| {
            session.end(Some(request), cx)
        });
        match self.all.get_mut(usize::from(channel)) {
            Some(slot @ Some(Channel::Open(_))) => *slot = Some(Channel::Ending(true)),
            Some(slot @ Some(Channel::Discarding(false))) => *slot = Some(Channel::Ending(false)),
            Some(Some(Channel::Discarding(true))) => self.free(channel),
            _ => {}
        }
    }

    fn free(&mut self, channel: u16) {
        if let Some(slot) = self.all.get_mut(usize::from(channel)) {
            *slot = None;
        }
        while let Some(None) = self.all.last() {
            self.all.pop();
        }
    }

    /// Detaches the link or ends the session that a fault concerns. A fault of the connection is returned.
    fn fault(
        &mut self,
        now: Now,
        channel: u16,
        fault: Fault,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        match fault.scope {
            Scope::Link(handle) => {
                self.with_session(channel, now, out, |session, cx| {
                    session.close_link(handle, &fault, cx);
                });
                Ok(())
            }
            Scope::Session if self.is_dialled() => Err(fault),
            Scope::Session => {
                let request = Some(Request::End(channel));
                self.with_session(channel, now, out, |session, cx| session.end(request, cx));
                let end = End {
                    error: Some(fault.error()),
                };
                write_frame(channel, &end, out.bytes.head());
                if let Some(slot) = self.all.get_mut(usize::from(channel)) {
                    *slot = Some(Channel::Discarding(false));
                }
                Ok(())
            }
            Scope::Connection => Err(fault),
        }
    }

    /// Handles the engine's reply to a request of a session.
    pub fn answered(
        &mut self,
        now: Now,
        request: Request,
        answer: Result<Option<Box<Answer>>, Refusal>,
        out: &mut Outbound,
    ) {
        let Some(channel) = request.channel() else {
            return;
        };
        if let Request::End(_) = request {
            return self.ended(channel, out);
        }
        if let Request::Discharge(..) = request {
            self.transactions.answered(answer.is_ok());
            self.complete_transactions(now, out);
        }
        self.with_session(channel, now, out, |session, cx| match answer {
            Ok(answer) => session.done(request, answer, cx),
            Err(refusal) => session.refused(request, &refusal, cx),
        });
        self.retry_early(now, out);
    }

    /// The engine has closed a session and sends no more events for it, so its channel can be reused.
    fn ended(&mut self, channel: u16, out: &mut Outbound) {
        match self.all.get_mut(usize::from(channel)) {
            Some(Some(Channel::Ending(is_awaited))) => {
                if *is_awaited {
                    write_frame(channel, &End { error: None }, out.bytes.head());
                }
                self.free(channel);
            }
            Some(Some(Channel::Discarding(is_done))) => *is_done = true,
            _ => {}
        }
    }

    /// Routes an engine event to its session. The upper half of each consumer, upload and download id is the channel.
    pub fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let of = |number: u64| (number >> 32) as u16;
        match event {
            Event::Deliver(delivery) => {
                let channel = of(delivery.consumer.0);
                self.with_session(channel, now, out, |it, cx| it.deliver(delivery, cx));
            }
            Event::Uploaded(id, bytes) => {
                self.with_session(of(id.0), now, out, |it, _| it.written(id, bytes));
            }
            Event::Window(id, window) => {
                self.with_session(of(id.0), now, out, |it, cx| it.window(id, window, cx));
            }
            Event::DownloadFailed(id) => {
                self.with_session(of(id.0), now, out, |it, cx| it.download_failed(id, cx));
            }
            Event::Detached(consumer, refusal) => {
                self.with_session(of(consumer.0), now, out, |it, cx| {
                    it.detached(consumer, &refusal, cx);
                });
                self.retry_early(now, out);
            }
            Event::Outgoing(order) => {
                let takes = |it: &Option<Channel>| matches!(it, Some(Channel::Open(it)) if it.takes(&order));
                if let Some(channel) = self.all.iter().position(takes) {
                    self.with_session(channel as u16, now, out, |it, cx| it.order(*order, cx));
                }
            }
            _ => {}
        }
    }

    /// The earliest time at which a timer of a link may run out.
    pub fn deadline(&self) -> Option<Instant> {
        self.drain_deadline
    }

    /// Runs the timers of the links.
    pub fn expire(&mut self, now: Now, out: &mut Outbound) {
        if self
            .drain_deadline
            .take_if(|at| *at <= now.monotonic)
            .is_none()
        {
            return;
        }
        for channel in 0..self.all.len() {
            let channel = u16::try_from(channel).unwrap_or(u16::MAX);
            self.with_session(channel, now, out, Session::expire);
        }
        self.retry_early(now, out);
    }

    /// Whether reading from the client must pause.
    pub fn must_wait(&self) -> bool {
        let must_wait = |channel: &Channel| match channel {
            Channel::Open(session) => session.must_wait(),
            Channel::Ending(_) | Channel::Discarding(_) => false,
        };
        // Called around every frame and event, so it must be cheap: only a partial message can make a session wait.
        self.early.is_some()
            || !self.partial_budget.is_empty() && self.all.iter().flatten().any(must_wait)
    }

    /// Handles the client's close frame. The engine replies when all earlier commands are complete.
    pub fn close(&mut self, now: Now, out: &mut Outbound) {
        for channel in 0..self.all.len() {
            let channel = u16::try_from(channel).unwrap_or(u16::MAX);
            self.with_session(channel, now, out, |session, cx| session.end(None, cx));
        }
        let close = SessionCommand::Close(Some(Request::Close.ticket()));
        out.commands.push(Command::Session(SessionId(0), close));
    }
}
