// SPDX-License-Identifier: Apache-2.0
//! The sessions of an open connection, by the channels that each end gives them [AMQP 2.5.1].

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{Command, SessionCommand, TransactionCommand};
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::SessionId;
use hind_model::protocol::Outbound;
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};

use crate::codec::{Begin, End, Performative, Transfer};
use crate::context::{Context, Names, say};
use crate::fault::{Fault, Scope, condition};
use crate::open::Terms;
use crate::options::Options;
use crate::partial_budget::PartialBudget;
use crate::payload::Payload;
use crate::session::Session;
use crate::ticket::Asked;
use crate::transactions::{self, Ended, Transactions};

/// So many sessions may a client have.
const SESSIONS: usize = 10_000;

/// Everything that belongs to a client that has opened its connection.
#[derive(Debug)]
pub(crate) struct Channels {
    options: Arc<Options>,
    identity: Identity,
    pub terms: Terms,
    /// The highest channel that the client takes.
    channel_max: u16,
    transactions: Transactions,
    names: Names,
    alarm: Option<Instant>,
    partial_budget: PartialBudget,
    /// By the broker's channels.
    all: Vec<Option<Channel>>,
    /// Those by the client's.
    remote: BTreeMap<u16, u16>,
    /// The client's channel and the frame of a transfer that waits for credit (see [`Session::is_early`]). No further
    /// frame is read meanwhile.
    early: Option<(u16, Bytes)>,
}

/// What is on a channel.
#[derive(Debug)]
enum Channel {
    Open(Box<Session>),
    /// The client has ended its session, and the engine is not done with it. `true`: then the client is to be answered.
    Ending(bool),
    /// The broker has, and the client has not answered: what comes is for nobody [AMQP 2.5.4]. `true`: the engine is done with
    /// it.
    Broken(bool),
}

impl Channels {
    /// None yet, of that user.
    pub fn new(
        options: Arc<Options>,
        identity: Identity,
        terms: Terms,
        channel_max: Option<u16>,
        seed: u64,
    ) -> Self {
        Self {
            options,
            identity,
            terms,
            channel_max: channel_max.unwrap_or(u16::MAX),
            transactions: Transactions::default(),
            names: Names::new(seed),
            alarm: None,
            partial_budget: PartialBudget::default(),
            all: Vec::new(),
            remote: BTreeMap::new(),
            early: None,
        }
    }

    /// Somebody has something to say on an open channel.
    fn on<T>(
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
            terms: &self.terms,
            transactions: &mut self.transactions,
            names: &mut self.names,
            alarm: &mut self.alarm,
            partial_budget: &self.partial_budget,
            out,
        };
        let done = act(session, &mut cx);
        if self.transactions.have_ended() {
            self.conclude(now, out);
        }
        Some(done)
    }

    /// Transactions have ended: the sessions hear of it that have worked in them.
    fn conclude(&mut self, now: Now, out: &mut Outbound) {
        for Ended { id, end, channels } in self.transactions.take_ended() {
            for channel in channels {
                self.on(channel, now, out, |it, cx| it.conclude(id, end, cx));
            }
            if let transactions::End::RolledBack(ticket) = end {
                let undo = TransactionCommand::Rollback(Some(ticket));
                out.commands.push(Command::Transaction(id, undo));
            }
        }
    }

    /// The client says something on one of its channels.
    ///
    /// # Errors
    /// The connection is to end.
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
            return self.begin(now, remote, begin, out);
        }
        let Some(channel) = self.remote.get(&remote).copied() else {
            let detail = format!("no session has begun on channel {remote}");
            return Err(Fault::violation(
                Scope::Connection,
                condition::ILLEGAL_STATE,
                "AMQP 2.5.5",
                detail,
            ));
        };
        if let Performative::End(_) = performative {
            // It may begin another one there without waiting for the answer [AMQP 2.5.5].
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
        let end = self.on(channel, now, out, |session, cx| {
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

    fn begin(
        &mut self,
        now: Now,
        remote: u16,
        begin: &Begin<'_>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        let refused = |condition, clause, detail| {
            Err(Fault::violation(
                Scope::Connection,
                condition,
                clause,
                detail,
            ))
        };
        if begin.remote_channel.is_some() {
            let detail = "a begin answers one that was never said";
            return refused(
                condition::INVALID_FIELD,
                "AMQP 2.7.2 remote-channel",
                detail,
            );
        }
        if self.remote.contains_key(&remote) {
            let detail = "a session begins on a channel that has one";
            return refused(condition::ILLEGAL_STATE, "AMQP 2.5.5", detail);
        }
        let free = self.all.iter().position(Option::is_none);
        let free = free.unwrap_or(self.all.len());
        let channel = u16::try_from(free).ok();
        let channel = channel.filter(|it| *it <= self.channel_max && free < SESSIONS);
        let Some(channel) = channel else {
            let detail = "the client takes no more sessions, or the broker does not";
            return refused(condition::NOT_ALLOWED, "AMQP 2.7.1 channel-max", detail);
        };
        let identity = self.identity.clone();
        let mut cx = Context {
            now,
            options: &self.options,
            terms: &self.terms,
            transactions: &mut self.transactions,
            names: &mut self.names,
            alarm: &mut self.alarm,
            partial_budget: &self.partial_budget,
            out,
        };
        let session = Session::begin(channel, remote, begin, identity, &mut cx);
        if free == self.all.len() {
            self.all.push(None);
        }
        self.all[free] = Some(Channel::Open(Box::new(session)));
        self.remote.insert(remote, channel);
        Ok(())
    }

    /// The client ends a session.
    fn end(&mut self, now: Now, channel: u16, out: &mut Outbound) {
        let asked = Asked::End(channel);
        self.on(channel, now, out, |session, cx| {
            session.end(Some(asked), cx)
        });
        match self.all.get_mut(usize::from(channel)) {
            Some(slot @ Some(Channel::Open(_))) => *slot = Some(Channel::Ending(true)),
            Some(slot @ Some(Channel::Broken(false))) => *slot = Some(Channel::Ending(false)),
            Some(Some(Channel::Broken(true))) => self.free(channel),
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

    /// Ends what a fault is about.
    fn fault(
        &mut self,
        now: Now,
        channel: u16,
        fault: Fault,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        match fault.scope {
            Scope::Link(handle) => {
                self.on(channel, now, out, |session, cx| {
                    session.break_link(handle, &fault, cx);
                });
                Ok(())
            }
            Scope::Session => {
                let asked = Some(Asked::End(channel));
                self.on(channel, now, out, |session, cx| session.end(asked, cx));
                let end = End {
                    error: Some(fault.error()),
                };
                say(channel, &end, out.bytes.head());
                if let Some(slot) = self.all.get_mut(usize::from(channel)) {
                    *slot = Some(Channel::Broken(false));
                }
                Ok(())
            }
            Scope::Connection => Err(fault),
        }
    }

    /// The engine has answered something that was asked on a channel.
    pub fn answered(
        &mut self,
        now: Now,
        asked: Asked,
        answer: Result<Option<Box<Answer>>, Refusal>,
        out: &mut Outbound,
    ) {
        let Some(channel) = asked.channel() else {
            return;
        };
        if let Asked::End(_) = asked {
            return self.ended(channel, out);
        }
        if let Asked::Discharge(..) = asked {
            self.transactions.answered(answer.is_ok());
            self.conclude(now, out);
        }
        self.on(channel, now, out, |session, cx| match answer {
            Ok(answer) => session.done(asked, answer, cx),
            Err(refusal) => session.refused(asked, &refusal, cx),
        });
        self.retry_early(now, out);
    }

    /// The engine is done with a session: nothing that it still had to say of it can be taken for a word on the next one.
    fn ended(&mut self, channel: u16, out: &mut Outbound) {
        match self.all.get_mut(usize::from(channel)) {
            Some(Some(Channel::Ending(is_awaited))) => {
                if *is_awaited {
                    say(channel, &End { error: None }, out.bytes.head());
                }
                self.free(channel);
            }
            Some(Some(Channel::Broken(is_done))) => *is_done = true,
            _ => {}
        }
    }

    /// The engine has something for one of the sessions. The upper half of every number that they give it is the channel.
    pub fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let of = |number: u64| (number >> 32) as u16;
        match event {
            Event::Deliver(delivery) => {
                let channel = of(delivery.consumer.0);
                self.on(channel, now, out, |it, cx| it.deliver(delivery, cx));
            }
            Event::Uploaded(id, bytes) => {
                self.on(of(id.0), now, out, |it, _| it.written(id, bytes));
            }
            Event::Window(id, window) => {
                self.on(of(id.0), now, out, |it, cx| it.window(id, window, cx));
            }
            Event::DownloadFailed(id) => {
                self.on(of(id.0), now, out, |it, cx| it.download_failed(id, cx));
            }
            Event::Detached(consumer, refusal) => {
                self.on(of(consumer.0), now, out, |it, cx| {
                    it.detached(consumer, &refusal, cx);
                });
                self.retry_early(now, out);
            }
            _ => {}
        }
    }

    /// When a client may have taken too long to give credit back.
    pub fn deadline(&self) -> Option<Instant> {
        self.alarm
    }

    /// Detaches the links whose clients have.
    pub fn expire(&mut self, now: Now, out: &mut Outbound) {
        if self.alarm.take_if(|at| *at <= now.monotonic).is_none() {
            return;
        }
        for channel in 0..self.all.len() {
            let channel = u16::try_from(channel).unwrap_or(u16::MAX);
            self.on(channel, now, out, Session::expire);
        }
        self.retry_early(now, out);
    }

    /// Nothing is to be read for now.
    pub fn must_wait(&self) -> bool {
        let must_wait = |channel: &Channel| match channel {
            Channel::Open(session) => session.must_wait(),
            Channel::Ending(_) | Channel::Broken(_) => false,
        };
        // Asked before and after every word: what is waited for holds a share of the hoard.
        self.early.is_some()
            || !self.partial_budget.is_empty() && self.all.iter().flatten().any(must_wait)
    }

    /// The client closes everything. Answered when all that it has said before is done.
    pub fn close(&mut self, now: Now, out: &mut Outbound) {
        for channel in 0..self.all.len() {
            let channel = u16::try_from(channel).unwrap_or(u16::MAX);
            self.on(channel, now, out, |session, cx| session.end(None, cx));
        }
        let close = SessionCommand::Close(Some(Asked::Close.ticket()));
        out.commands.push(Command::Session(SessionId(0), close));
    }
}
