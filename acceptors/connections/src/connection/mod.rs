// SPDX-License-Identifier: Apache-2.0
//! A client connection: one task that joins a socket, a protocol machine and the node.
//!
//! The task is one hand-written `poll`. It reads input, passes the node's events to the machine, submits the machine's
//! commands and writes its output, and repeats that while it makes progress. An idle connection holds no buffer: bytes are
//! read into one that its worker shares among all connections, and only an unfinished frame is kept.
//!
//! The socket, the timer and the acceptor's token are polled only after they have woken the task. In a fan-out, polling them
//! all would cost more than the encoding.

mod ack_batching;
mod admission;
mod alarm;
mod coalescing;
mod context;
mod dialled;
mod drain;
pub(crate) mod exchanges;
mod expiry;
mod intake;
mod observer;
mod pacer;
mod pacing;
pub mod permits;
mod protocols;
mod read_order;
pub mod reattach;
#[doc(hidden)]
pub mod routing;
mod senders;
mod throttled_login;
mod timer;
pub mod websocket;
pub mod wire;

use std::cell::Cell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_engine::management::facts::ConnectionFacts;
use hind_model::command::{Command, SessionCommand};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::protocol::{self, Close, Outbound, PeerViolation, Segments};
use hind_model::time::{Instant, Now};
use hind_tls::Certificate;

use crate::connection::reattach::Reattachable;
use crate::login::LoginChecker;
use crate::runtime::mailbox::Mailbox;
use crate::runtime::turn::TIME_SLICE;
use crate::socket::outbox::Outbox;
use ack_batching::{AckBatching, is_acknowledgement};
use admission::Admission;
use alarm::Alarm;
use coalescing::Coalescing;
pub use context::SharedContext;
use drain::Drain;
use expiry::Logins;
pub(crate) use intake::close_gracefully;
use observer::Observer;
use pacer::Pacer;
use permits::Permits;
pub use protocols::Protocol;
use read_order::ReadOrder;
pub(crate) use throttled_login::LoginSource;
use wire::Wire;

#[doc(hidden)]
pub use crate::compat::connection::*;

/// How long a connection that is being closed may take over its last bytes.
const LINGER: Duration = Duration::from_secs(3);

thread_local! {
    // What the connections of one worker share, because only one of them is polled at a time.
    static SHARED_OUT: Cell<Option<Box<Outbound>>> = const { Cell::new(None) };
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
    /// The socket was handed to the machine that its client reattached to.
    Moved,
}

/// A client's transport and protocol machine, registered with the node.
///
/// *Invariants*: the node is notified exactly once of the connection's beginning and once of its end; commands reach it in
/// the machine's order, except as `pacer.rs` allows; above the outbox's high-water mark neither events are taken nor bytes read; with [`Permits::MAX`]
/// replies outstanding, many commands deferred or held, or the node's backlog full, no bytes are read; after a socket error, unread input is processed only
/// within the bounds of `drain.rs`. `dialled.rs` has the exceptions for an outgoing connection.
#[derive(Debug)]
pub struct Connection {
    wire: Wire,
    machine: Box<dyn protocol::Connection>,
    registration: Registration,
    entrance: Entrance,
    /// `None` once the client has logged in.
    admission: Option<Box<Admission>>,
    logins: Logins,
    /// This broker has made the connection; see `dialled.rs`.
    is_dialled: bool,
    events: VecDeque<Event>,
    /// The beginning of a frame whose end has not come yet, and what the machine has left unread.
    input: BytesMut,
    outbox: Outbox,
    commands: Vec<Command>,
    permits: Permits,
    backlog_asked: u64,
    alarm: Alarm,
    /// See `timer.rs`.
    postponements: u8,
    read_order: ReadOrder,
    coalescing: Coalescing,
    ack_batching: AckBatching,
    /// The next check for a socket error while the connection is not being read.
    probe: Option<Instant>,
    /// When the machine was last told that the pacer keeps its socket from being read.
    kept_alive: Instant,
    drain: Drain,
    /// Set once the machine has a name under which clients can reattach.
    reattachable: Option<Box<Reattachable>>,
    /// The name of the machine that the client asks to reattach to.
    wanted: Option<Arc<str>>,
}

/// The time limit for a client to log in or open a session.
#[derive(Clone, Copy, Debug)]
pub struct Handshake {
    /// When the limit expires.
    pub until: Instant,
    /// The configured limit, for the log.
    pub timeout: Duration,
}

/// The inputs to a client's login that come from its acceptor and its TLS handshake.
#[derive(Clone, Debug)]
pub struct Entrance {
    /// Checks the client's credentials.
    pub desk: Arc<LoginChecker>,
    /// The certificate that the client has presented, if any.
    pub certificate: Option<Arc<Certificate>>,
    /// The handshake's time limit; `None` for no limit.
    pub handshake: Option<Handshake>,
}

/// A connection's registration with the node. Dropping it submits the held commands, and reports the disconnect.
#[derive(Debug)]
struct Registration {
    id: ConnectionId,
    mailbox: Arc<Mailbox>,
    context: Arc<SharedContext>,
    pacer: Pacer,
    observer: Observer,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let held = self.pacer.flush();
        self.submit(held);
        self.context.turn.leave(self.id);
        self.observer.dropped(&self.context);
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
        let mailbox = Arc::new(Mailbox::with(wire.traffic(&read)));
        let protocol = Protocol::ALL
            .into_iter()
            .find(|it| it.word() == facts.protocol);
        let observer = Observer::new(id, &facts, &mailbox);
        let admission = Admission::new(protocol, context.clock.monotonic());
        context.turn.join(id, Arc::clone(&mailbox), facts);
        Box::new(Self {
            wire,
            machine,
            registration: Registration {
                id,
                mailbox,
                context,
                pacer: Pacer::default(),
                observer,
            },
            entrance,
            admission: Some(Box::new(admission)),
            logins: Logins::default(),
            is_dialled: false,
            events: VecDeque::new(),
            input: read,
            outbox: Outbox::default(),
            commands: Vec::new(),
            permits: Permits::default(),
            backlog_asked: 0,
            alarm: Alarm::default(),
            postponements: 0,
            read_order: ReadOrder::new(id),
            coalescing: Coalescing::default(),
            ack_batching: AckBatching::new(protocol),
            probe: None,
            kept_alive: Instant::default(),
            drain: Drain::default(),
            reattachable: None,
            wanted: None,
        })
    }

    /// Serves the client until the connection is over; its last bytes are given a bounded time to go out.
    ///
    /// This future holds only pointers, because its size counts towards the memory of every idle connection.
    pub async fn serve(mut self: Box<Self>) -> End {
        let mut is_first = true;
        let end = poll_fn(|cx| self.poll_to_end(cx, std::mem::take(&mut is_first))).await;
        let sent = match end {
            End::Gone(_) => self.machine.close_reason(),
            _ => None,
        };
        self.registration
            .observer
            .end(&end, sent, &self.registration.context);
        self.submit();
        if let Some(reattachable) = &mut self.reattachable {
            reattachable.end(&self.registration.context.names);
        }
        let is_there = !matches!(self.wire, Wire::Lost);
        let may_write = is_there && !matches!(end, End::Gone(Some(_)));
        if self.registration.pacer.is_holding() {
            return Box::pin(self.close_and_release(may_write, end)).await;
        }
        self.close(may_write, end).await
    }

    /// Polls until the connection is over. A broken socket does not end one whose client may reattach.
    fn poll_to_end(&mut self, cx: &mut Context<'_>, is_first: bool) -> Poll<End> {
        let failed = is_first.then(|| self.feed(self.now()).err()).flatten();
        let mut end = match failed {
            Some(end) => end,
            None => ready!(self.poll(cx)),
        };
        end = self.drain.reason(end);
        while matches!(end, End::Gone(_)) && self.awaits_reattach() {
            end = ready!(self.poll(cx));
        }
        Poll::Ready(end)
    }

    /// Unregisters from the node. The returned future gives the peer a bounded time to read the remaining output.
    fn close(self: Box<Self>, may_write: bool, end: End) -> Pin<Box<impl Future<Output = End>>> {
        let Self { wire, outbox, .. } = *self;
        Box::pin(async move {
            if may_write {
                // Whether the peer has taken its last bytes changes nothing any more.
                let _ = tokio::time::timeout(LINGER, close_gracefully(wire, outbox)).await;
            }
            end
        })
    }

    fn now(&self) -> Now {
        self.registration.context.clock.now()
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        /// Steps after which the worker's other connections have their turn.
        const STEPS: usize = 8;
        if self.read_order.jumps_queue() {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let now = self.now();
        for step in 0..STEPS {
            let has_more = match self.step(cx, now) {
                Ok(has_more) => has_more,
                Err(end) => return Poll::Ready(end),
            };
            // With a full outbox it is the socket that wakes.
            if !has_more
                && (self.outbox.is_full() || self.registration.mailbox.poll_any(cx).is_pending())
            {
                return Poll::Pending;
            }
            // Only a connection that stays busy can take long, so the first step needs no look at the clock.
            if step > 0 && self.now().monotonic.since(now.monotonic) > TIME_SLICE {
                break;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Reads, handles events and writes. On `false` another step would do nothing without a new event, and every waker except
    /// the mailbox's is registered.
    fn step(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        self.drain.check(now)?;
        let is_input_requested = self.registration.mailbox.is_input_requested();
        let arrived = self.poll_reattach(cx, now)?;
        // Read before events fill the outbox again, so that a client that consumes a long message slowly can still send.
        let read = self.read(cx, now)?;
        self.hand_over_socket(now)?;
        let mut handled = self.handle_events(now)?;
        if !self.commands.is_empty() {
            // If this worker runs the turn, the replies are there at once and leave with this step's write.
            handled |= self.submit_and_handle(read, now)?;
        }
        self.follow_login_stage(read, now);
        let expired = self.expire(cx, read, now)?;
        self.submit();
        if is_input_requested && !self.has_unread_input(cx) {
            self.registration.mailbox.end_input_request();
        }
        let was_full = self.outbox.is_full();
        if !self.outbox.is_empty() {
            self.wire
                .set_low_water(self.coalescing.wrote(now.monotonic));
        }
        let is_flushed = self.write(cx, now)?;
        self.account_for_step(read, is_flushed)?;
        // The machine may have resumed reading, or have asked for something about reattachment.
        let is_settled =
            self.read_order.is_armed() && self.reattachable.is_none() && self.wanted.is_none();
        let has_drained = was_full && !self.outbox.is_full();
        let needs_alarm = self.registration.pacer.needs_alarm;
        Ok(arrived || expired || needs_alarm || has_drained || (handled || read) && !is_settled)
    }

    /// Submits the commands, and handles the events that are there afterwards. Returns whether there were any.
    fn submit_and_handle(&mut self, has_read: bool, now: Now) -> Result<bool, End> {
        // Producers may wait for the acknowledgements of a link's target.
        let is_acknowledging = !self.is_dialled && self.commands.iter().all(is_acknowledgement);
        let count = self.commands.len();
        self.note_commands(now);
        self.submit();
        let handled = self.handle_events(now)?;
        if has_read {
            self.wire.set_low_water(match is_acknowledging && !handled {
                true => self.ack_batching.acknowledged(now.monotonic, count),
                false => self.ack_batching.requested(now.monotonic),
            });
        }
        Ok(handled)
    }

    /// Hands the node's events to the machine while the outbox has room.
    fn handle_events(&mut self, now: Now) -> Result<bool, End> {
        if self.outbox.is_full() {
            return Ok(false);
        }
        if self.events.is_empty() && !self.registration.mailbox.take(&mut self.events) {
            return Ok(false);
        }
        if self.machine.paused() {
            self.check_socket(now)?;
        }
        self.detect_login_result();
        if self.logins.is_pending() {
            self.conclude_login();
        }
        if self.registration.pacer.is_holding() {
            self.registration.pacer.notice(&self.events, now.monotonic);
        }
        let mut events = std::mem::take(&mut self.events);
        while !self.outbox.is_full() && !events.is_empty() {
            self.dispatch_events(now, &mut events)?;
        }
        /// A list that grew with a burst is given back.
        const KEPT: usize = 64;
        if !events.is_empty() || events.capacity() <= KEPT {
            self.events = events;
        }
        self.feed(now)?;
        Ok(true)
    }

    /// Passes events to the machine until it outputs more than bytes and commands, or the outbox is full. The output for
    /// many events shares one buffer.
    fn dispatch_events(&mut self, now: Now, events: &mut VecDeque<Event>) -> Result<(), End> {
        let room = self.outbox.room();
        let (mut answered, mut is_blocked) = (0, self.drain.is_blocked);
        let mut observed = None;
        let driven = self.drive(|machine, out| {
            out.bytes.reserve(events.iter().map(encoded_size), room);
            while let Some(event) = events.pop_front() {
                answered += usize::from(permits::answers(&event));
                is_blocked = drain::blocks(&event).unwrap_or(is_blocked);
                if Observer::wants(&event) {
                    observed = Some(event.clone());
                }
                machine.event(now, event, out);
                if observed.is_some() || !out.is_plain() || out.bytes.len() >= room {
                    break;
                }
            }
        });
        if let Some(event) = observed {
            let has_closed = matches!(driven, Err(End::Refused(_)));
            self.registration
                .observer
                .event(&event, has_closed, &self.registration.context);
        }
        driven?;
        self.permits.refund(answered);
        self.drain.is_blocked = is_blocked;
        Ok(())
    }

    /// Calls the machine and applies its output. A panic ends this connection only.
    fn drive<R>(
        &mut self,
        call: impl FnOnce(&mut dyn protocol::Connection, &mut Outbound) -> R,
    ) -> Result<R, End> {
        let mut out = SHARED_OUT.take().unwrap_or_default();
        let machine = &mut *self.machine;
        let called = panic::catch_unwind(AssertUnwindSafe(|| call(machine, &mut out)));
        let Ok(result) = called else {
            return Err(End::Panicked);
        };
        self.outbox.take(&mut out.bytes);
        self.queue_commands(&mut out.commands);
        if !out.succession.is_empty() {
            self.apply_reattachments(&mut out.succession);
        }
        if let Some(login) = out.login.take() {
            self.registration.pacer.expect_session();
            self.registration
                .observer
                .login(&login, self.machine.login_client_id());
            self.check_login(login);
        }
        let close = out.close.take();
        SHARED_OUT.set(Some(out));
        match close {
            None => Ok(result),
            Some(Close::Orderly) => Err(End::Orderly),
            Some(Close::Refused(why)) => Err(End::Refused(why)),
        }
    }

    fn queue_commands(&mut self, commands: &mut Vec<Command>) {
        if commands.is_empty() {
            return;
        }
        self.permits.spend(commands);
        self.registration.observer.commands(commands);
        if self.admission.is_some() {
            let opens =
                |it: &Command| matches!(it, Command::Session(_, SessionCommand::Open { .. }));
            if commands.iter().any(opens) {
                self.admit();
            }
        }
        // The worker's list keeps its memory; this one is as long as it has to be.
        self.commands.append(commands);
    }
}

/// Estimates the encoded size of an event in bytes, without a body that is not copied.
fn encoded_size(event: &Event) -> usize {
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
