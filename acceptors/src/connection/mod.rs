// SPDX-License-Identifier: Apache-2.0
//! One client: its socket, its protocol machine, and the node between them. One task each.
//!
//! The task is one hand-written `poll`: hear what the node said, read what the client sent, submit what the machine
//! asks, write what it says; again while anything happened. An idle connection holds no buffer: bytes are read into
//! one that its worker thread shares among all connections, and only an unfinished frame is kept.

mod admission;
mod alarm;
mod arrival;
mod context;
mod drain;
mod intake;
pub mod permits;
mod protocols;
pub mod reattach;
pub mod websocket;
pub mod wire;

use std::cell::Cell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_engine::management::facts::ConnectionFacts;
use hind_ha::input::Input;
use hind_model::command::{Command, SessionCommand};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::protocol::{self, Close, Outbound, PeerViolation, Segments};
use hind_model::time::{Instant, Now};
use hind_tls::Certificate;

use crate::auth::login::LoginChecker;
use crate::connection::reattach::Reattachable;
use crate::runtime::mailbox::Mailbox;
use crate::socket::outbox::Outbox;
use admission::Admission;
use alarm::Alarm;
use arrival::Arrival;
pub use context::SharedContext;
use drain::Drain;
pub(crate) use intake::farewell;
use permits::Permits;
pub use protocols::Protocol;
use wire::Wire;

#[doc(hidden)]
pub use crate::compat::connection::*;

/// How often a connection that is not read is looked at: whether the network has given it up.
const PROBE: Duration = Duration::from_secs(1);
/// How long a connection that is being closed may take over its last bytes.
const LINGER: Duration = Duration::from_secs(3);

thread_local! {
    // What the connections of one worker share, because only one of them is polled at a time.
    static SHARED_OUT: Cell<Outbound> = Cell::default();
}

/// Why a connection ends.
#[derive(Debug)]
pub enum End {
    /// The peer closed it, or the network did.
    Gone(Option<io::Error>),
    /// The peer asked for it in the protocol's way, or the broker stops.
    Orderly,
    /// The peer was refused or has fallen silent.
    Refused(String),
    /// The peer broke the protocol.
    Violation(PeerViolation),
    /// The peer has not logged in for so long.
    HandshakeTimeout(Duration),
    /// The machine panicked.
    Panicked,
    /// The socket has gone to the machine that its client had before.
    Moved,
}

/// A client with a protocol.
///
/// *Invariants*: the node is told of the connection once when it begins and once when it ends, whatever happens;
/// commands reach it in the machine's order; above the outbox's high-water mark neither events are heard nor bytes
/// read; with [`Permits::MAX`] answers outstanding, or the node's backlog full, no bytes are read; after a socket
/// error, unread input is carried out only within the bounds of `drain.rs`.
#[derive(Debug)]
pub struct Connection {
    wire: Wire,
    machine: Box<dyn protocol::Connection>,
    member: Member,
    entrance: Entrance,
    admission: Admission,
    /// The protocol sets no time limit for the first login.
    may_stay_anonymous: bool,
    heard: VecDeque<Event>,
    /// The beginning of a frame whose end has not come yet, and what the machine has left unread.
    input: BytesMut,
    outbox: Outbox,
    commands: Vec<Command>,
    permits: Permits,
    backlog_asked: u64,
    alarm: Alarm,
    arrival: Arrival,
    /// When it is looked at next while it is not read.
    probe: Option<Instant>,
    drain: Drain,
    /// There is one as soon as the machine has a name by which clients find it again.
    reattachable: Option<Box<Reattachable>>,
    /// The machine wants its client to be given another, of that name.
    wanted: Option<Arc<str>>,
}

/// How long the client may still take until it has a session.
#[derive(Clone, Copy, Debug)]
pub struct Handshake {
    /// The end of it.
    pub until: Instant,
    /// Its whole length.
    pub timeout: Duration,
}

/// What a client is asked at the door by which it has come.
#[derive(Clone, Debug)]
pub struct Entrance {
    /// Who checks its login.
    pub desk: Arc<LoginChecker>,
    /// The certificate that it has shown, if it has.
    pub certificate: Option<Arc<Certificate>>,
    /// How long it may take until it has a session; `None`: for ever.
    pub handshake: Option<Handshake>,
}

/// Being known to the node; ends when dropped.
#[derive(Debug)]
struct Member {
    id: ConnectionId,
    mailbox: Arc<Mailbox>,
    context: Arc<SharedContext>,
}

impl Drop for Member {
    fn drop(&mut self) {
        self.context.turn.leave(self.id);
    }
}

impl Connection {
    /// Joins the node. `read` holds the bytes that have been read to recognise the protocol.
    pub fn begin(
        context: Arc<SharedContext>,
        id: ConnectionId,
        wire: Wire,
        machine: Box<dyn protocol::Connection>,
        read: BytesMut,
        facts: ConnectionFacts,
        entrance: Entrance,
    ) -> Box<Self> {
        let mailbox = Arc::new(Mailbox::default());
        let protocol = Protocol::ALL
            .into_iter()
            .find(|it| it.word() == facts.protocol);
        context.turn.join(id, Arc::clone(&mailbox), facts);
        Box::new(Self {
            wire,
            machine,
            member: Member {
                id,
                mailbox,
                context,
            },
            entrance,
            admission: Admission::AwaitingCredentials,
            may_stay_anonymous: protocol.is_some_and(Protocol::opens_sessions_later),
            heard: VecDeque::new(),
            input: read,
            outbox: Outbox::default(),
            commands: Vec::new(),
            permits: Permits::default(),
            backlog_asked: 0,
            alarm: Alarm::default(),
            arrival: Arrival::new(id),
            probe: None,
            drain: Drain::default(),
            reattachable: None,
            wanted: None,
        })
    }

    /// Serves the client until the connection is over; its last bytes are given a bounded time to go out.
    ///
    /// What is awaited here is as large as what one connection has to be remembered for while it is idle: it holds nothing
    /// but pointers.
    pub async fn serve(mut self: Box<Self>) -> End {
        let first = self.feed(self.now());
        let mut end = match first {
            Ok(()) => poll_fn(|cx| self.poll(cx)).await,
            Err(end) => end,
        };
        end = self.drain.reason(end);
        while matches!(end, End::Gone(_)) && self.survives() {
            end = poll_fn(|cx| self.poll(cx)).await;
        }
        self.submit();
        if let Some(reattachable) = &mut self.reattachable {
            reattachable.end(&self.member.context.names);
        }
        let is_there = !matches!(self.wire, Wire::Lost);
        let is_heard = is_there && !matches!(end, End::Gone(Some(_)));
        let farewell = self.part();
        if is_heard {
            farewell.await;
        }
        end
    }

    /// Leaves the node. What comes back gives the peer a bounded time to take its last bytes.
    fn part(self: Box<Self>) -> Pin<Box<impl Future<Output = ()>>> {
        let Self { wire, outbox, .. } = *self;
        Box::pin(async {
            // Whether the peer has taken its last bytes changes nothing any more.
            let _ = tokio::time::timeout(LINGER, farewell(wire, outbox)).await;
        })
    }

    fn now(&self) -> Now {
        self.member.context.clock.now()
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        /// Steps after which the worker's other connections have their turn.
        const STEPS: usize = 8;
        if self.arrival.jumps_queue() {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let now = self.now();
        for _ in 0..STEPS {
            match self.step(cx, now) {
                Ok(true) => {}
                Ok(false) => {
                    // With a full outbox it is the socket that wakes.
                    if self.outbox.is_full() || self.member.mailbox.poll_any(cx).is_pending() {
                        return Poll::Pending;
                    }
                }
                Err(end) => return Poll::Ready(end),
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Does whatever can be done; `false` when nothing could, and every reason to wake but the mailbox is registered.
    fn step(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        self.drain.check(now)?;
        let arrived = self.arrive(cx, now)?;
        // Read before events fill the outbox again: a client that takes a long message slowly is still to be heard.
        let read = self.read(cx, now)?;
        self.pass_on(now)?;
        let heard = self.hear(now)?;
        let expired = self.expire(cx, now)?;
        self.submit();
        let was_full = self.outbox.is_full();
        let is_flushed = self.write(cx, now)?;
        self.account_for_step(read, is_flushed)?;
        Ok(arrived || heard || read || expired || (was_full && !self.outbox.is_full()))
    }

    /// Hands the node's events to the machine while the outbox has room.
    fn hear(&mut self, now: Now) -> Result<bool, End> {
        if self.outbox.is_full() {
            return Ok(false);
        }
        if self.heard.is_empty() && !self.member.mailbox.take(&mut self.heard) {
            return Ok(false);
        }
        if self.machine.paused() {
            self.look_for_an_end(now)?;
        }
        self.notice_verdict();
        let mut heard = std::mem::take(&mut self.heard);
        while !self.outbox.is_full() && !heard.is_empty() {
            self.tell(now, &mut heard)?;
        }
        /// A list that grew with a burst is given back.
        const KEPT: usize = 64;
        if !heard.is_empty() || heard.capacity() <= KEPT {
            self.heard = heard;
        }
        self.feed(now)?;
        Ok(true)
    }

    /// Tells the machine of events until it says more than bytes and commands, or the outbox is full: what it says to many
    /// goes into one buffer.
    fn tell(&mut self, now: Now, heard: &mut VecDeque<Event>) -> Result<(), End> {
        let room = self.outbox.room();
        let (mut answered, mut is_blocked) = (0, self.drain.is_blocked);
        self.drive(|machine, out| {
            out.bytes.reserve(heard.iter().map(on_the_wire), room);
            while let Some(event) = heard.pop_front() {
                answered += usize::from(permits::answers(&event));
                is_blocked = drain::blocks(&event).unwrap_or(is_blocked);
                machine.event(now, event, out);
                if !out.is_plain() || out.bytes.len() >= room {
                    break;
                }
            }
        })?;
        self.permits.refund(answered);
        self.drain.is_blocked = is_blocked;
        Ok(())
    }

    fn expire(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        let handshake = self.entrance.handshake.map(|handshake| handshake.until);
        let next = || now.monotonic.after(PROBE);
        self.probe = (self.machine.paused()).then(|| self.probe.unwrap_or_else(next));
        let others = handshake.into_iter().chain(self.probe);
        let others = others.chain(self.drain.deadline());
        let deadline = self.machine.deadline().into_iter().chain(others).min();
        if self
            .alarm
            .poll(cx, self.member.context.clock, deadline)
            .is_pending()
        {
            return Ok(false);
        }
        let now = Now {
            monotonic: self.member.context.clock.monotonic(),
            ..now
        };
        self.drain.check(now)?;
        if let Some(handshake) = self.entrance.handshake
            && handshake.until <= now.monotonic
        {
            return Err(End::HandshakeTimeout(handshake.timeout));
        }
        if self.probe.is_some_and(|probe| probe <= now.monotonic) {
            self.probe = None;
            self.look_for_an_end(now)?;
        }
        let due = |deadline: Instant| deadline <= now.monotonic;
        if self.machine.deadline().is_some_and(due) {
            self.drive(|machine, out| machine.expire(now, out))?;
        }
        Ok(true)
    }

    /// Calls the machine and takes over what it wants done. A panic costs this connection only.
    fn drive<R>(
        &mut self,
        call: impl FnOnce(&mut dyn protocol::Connection, &mut Outbound) -> R,
    ) -> Result<R, End> {
        let mut out = SHARED_OUT.take();
        let machine = &mut *self.machine;
        let called = panic::catch_unwind(AssertUnwindSafe(|| call(machine, &mut out)));
        let Ok(result) = called else {
            return Err(End::Panicked);
        };
        self.outbox.take(&mut out.bytes);
        self.ask(&mut out.commands);
        if !out.succession.is_empty() {
            self.succeed(&mut out.succession);
        }
        if let Some(login) = out.login.take() {
            self.check_login(login);
        }
        let close = out.close.take();
        SHARED_OUT.set(out);
        match close {
            None => Ok(result),
            Some(Close::Orderly) => Err(End::Orderly),
            Some(Close::Refused(why)) => Err(End::Refused(why)),
        }
    }

    fn ask(&mut self, commands: &mut Vec<Command>) {
        if commands.is_empty() {
            return;
        }
        self.permits.spend(commands);
        if self.entrance.handshake.is_some() {
            let opens =
                |it: &Command| matches!(it, Command::Session(_, SessionCommand::Open { .. }));
            if commands.iter().any(opens) {
                self.entrance.handshake = None;
            }
        }
        // The worker's list keeps its memory; this one is as long as it has to be.
        self.commands.append(commands);
    }

    fn submit(&mut self) {
        if !self.commands.is_empty() {
            let commands = std::mem::take(&mut self.commands);
            let input = Input::Client(self.member.id, commands);
            self.member.context.turn.submit(input);
        }
    }
}

/// About how long what is said to a client of an event is, in bytes, but for a body that is not copied.
fn on_the_wire(event: &Event) -> usize {
    const AROUND: usize = 256;
    let Event::Deliver(delivery) = event else {
        return AROUND;
    };
    let message = &delivery.message;
    let body = message.body.inline().map_or(0, Bytes::len);
    let copied = if body < Segments::SHARED { body } else { 0 };
    // Core writes two bytes for a letter.
    AROUND + 2 * message.carried_size() + copied
}

fn gone(error: io::Error) -> End {
    End::Gone(Some(error))
}
