// SPDX-License-Identifier: Apache-2.0
//! The interface between a host and a protocol: the [`Connection`] trait and its output buffers.

mod conversion;
mod download;
mod embedding;
mod encodings;
mod holdback;
pub mod options;
#[doc(hidden)]
mod repeats;
pub mod routing;
mod text;
mod tunnelling;
mod upload;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::command::Command;
use crate::event::Event;
use crate::id::Ticket;
use crate::security::exchange::End;
use crate::security::login::{LoginExpiry, LoginStage, Proof};
use crate::security::rates::PasswordGuard;
use crate::security::user::Credentials;
use crate::time::{Instant, Now};

pub use conversion::{INFLATED_MAX, InflationFailure, Measured, Transcoder, ZlibError};
pub use download::Download;
pub use embedding::{Changes, EmbeddedReader, Embedding};
#[doc(hidden)]
pub use encodings::Encodings;
#[doc(hidden)]
pub use holdback::{Holdback, HoldsBack};
#[doc(hidden)]
pub use repeats::Repeats;
pub use text::{CoreText, Utf8Validator, Utf16Decoder};
#[doc(hidden)]
pub use tunnelling::{TunnelReader, TunnelWriter, Tunnelled, Tunnelling, Untunnelled};
pub use upload::UploadWindow;

#[doc(hidden)]
pub use crate::compat::protocol::*;

/// The protocol state machine of one connection. It has no socket, clock or thread.
///
/// The host passes in bytes, events and the time, and carries out what the machine appends to [`Outbound`]. It calls
/// [`receive`] again after every [`event`] while input is left, because a machine that waits for the engine leaves its input
/// unread.
///
/// [`receive`]: Connection::receive
/// [`event`]: Connection::event
pub trait Connection: Send + fmt::Debug {
    /// Handles bytes from the peer. Consumes complete frames from `input`, and appends bytes and commands to `out`.
    ///
    /// # Errors
    /// The peer broke the protocol; the machine has already appended the protocol's error frame. The host sends it
    /// and closes.
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation>;

    /// Handles a reply, delivery or notification from the broker.
    fn event(&mut self, now: Now, event: Event, out: &mut Outbound);

    /// When [`expire`](Connection::expire) must be called at the latest.
    fn deadline(&self) -> Option<Instant>;

    /// Handles the passing of the [`deadline`](Connection::deadline).
    fn expire(&mut self, now: Now, out: &mut Outbound);

    /// Whether the host must stop reading the socket for now, for example while producers are blocked or a login is checked.
    fn paused(&self) -> bool;

    /// Handles the loss of the socket. Returns whether the machine waits for its client to reattach ([`Reattachment`]).
    /// Meanwhile it still gets events and deadlines, and its bytes are discarded. It closes itself if the client does not
    /// return in time.
    fn disconnected(&mut self, now: Now, out: &mut Outbound) -> bool {
        let _ = (now, out);
        false
    }

    /// Handles a new socket, whether or not the old one was reported lost. The next input is what the machine that asked for
    /// the reattachment left unread.
    fn reconnected(&mut self, now: Now, out: &mut Outbound) {
        let _ = (now, out);
    }

    /// Handles a [`Reattachment::Wanted`] for a name that no machine has. This machine keeps the socket.
    fn unknown(&mut self, now: Now, out: &mut Outbound) {
        let _ = (now, out);
    }

    /// Limits the credit of producers to about this many messages, because their user has a rate limit; `None` ends that.
    #[doc(hidden)]
    fn limit_credit(&mut self, messages: Option<u32>) {
        let _ = messages;
    }

    /// Handles the passing of time in which the host does not read the socket, although the machine is not
    /// [`paused`](Connection::paused). That time does not count against the client's heartbeats.
    #[doc(hidden)]
    fn keep_alive(&mut self, now: Now, out: &mut Outbound) {
        let _ = (now, out);
    }

    /// Takes the guard for passwords that the machine compares without a [`Login`].
    #[doc(hidden)]
    fn guard_passwords(&mut self, guard: Box<dyn PasswordGuard>) {
        let _ = guard;
    }

    /// The peer has proved the cluster password. It sends [`PROVED_PASSWORD`](crate::security::login::PROVED_PASSWORD) in
    /// its place.
    #[doc(hidden)]
    fn admit_member(&mut self) {}

    /// How far the connection has come before its first login.
    #[doc(hidden)]
    fn login_stage(&self) -> LoginStage {
        LoginStage::Handshake
    }

    /// The kind of the [`Login`] that the machine has just requested.
    #[doc(hidden)]
    fn login_proof(&self) -> Proof {
        Proof::Ordinary
    }

    /// The client id that came with the [`Login`] that the machine has just requested, unless that is in `takes_over`.
    #[doc(hidden)]
    fn login_client_id(&self) -> Option<&str> {
        None
    }

    /// The error that the machine has sent, if it now waits for the peer to close.
    #[doc(hidden)]
    fn close_reason(&self) -> Option<&str> {
        None
    }

    /// Handles the end of the login whose [`Event::LoggedIn`] comes next; `None`: it has none.
    #[doc(hidden)]
    fn limit_login(&mut self, expiry: Option<Box<LoginExpiry>>) {
        let _ = expiry;
    }

    /// The machine's interface for a connection router; `None` if the protocol is not routed.
    #[doc(hidden)]
    fn routable(&mut self) -> Option<&mut dyn routing::Routable> {
        None
    }
}

/// A request to the host about session reattach, in which a reconnecting client finds its state machine by a name that only
/// the two know.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reattachment {
    /// Registers this machine under the name.
    Known(Arc<str>),
    /// Unregisters the name.
    Forgotten(Arc<str>),
    /// Hands the socket and its unread input to the machine with this name, and ends this machine. If there is none, the host
    /// calls [`Connection::unknown`] instead. It is always the last output of a call.
    Wanted(Arc<str>),
}

/// The output of a [`Connection`]: the machine appends to it, and the host drains it.
#[derive(Debug, Default)]
pub struct Outbound {
    /// Bytes for the peer, in order.
    pub bytes: Segments,
    /// Commands for the engine, in order.
    pub commands: Vec<Command>,
    /// Requests about session reattach, in order.
    pub succession: Vec<Reattachment>,
    /// Credentials to check; answered by `Event::LoggedIn` or `Event::Refused` with the ticket.
    pub login: Option<Login>,
    /// Close the connection after everything above has gone out.
    pub close: Option<Close>,
    /// Temporary buffers for encoding. Their content has no meaning to the host.
    pub scratch: Scratch,
}

/// Reusable buffers, which save an allocation for data that is assembled and then copied.
#[derive(Debug, Default)]
pub struct Scratch {
    bytes: BytesMut,
    text: String,
    /// The encodings that consumers share.
    #[doc(hidden)]
    pub encodings: Encodings,
    /// The engine's form of the properties that Core producers repeat.
    #[doc(hidden)]
    pub received: Repeats<crate::message::Properties>,
    /// Core's form of the properties that delivered messages repeat.
    #[doc(hidden)]
    pub delivered: Repeats<Vec<u8>>,
}

impl Scratch {
    /// A buffer that has grown beyond this capacity is freed.
    const KEPT: usize = 64 * 1024;

    /// An empty buffer. Its memory is reused once all parts that were split off it are dropped.
    #[inline]
    pub fn bytes(&mut self) -> &mut BytesMut {
        if self.bytes.capacity() > Self::KEPT {
            self.bytes = BytesMut::new();
        }
        self.bytes.clear();
        &mut self.bytes
    }

    /// An empty string.
    #[inline]
    pub fn text(&mut self) -> &mut String {
        if self.text.capacity() > Self::KEPT {
            self.text = String::new();
        }
        self.text.clear();
        &mut self.text
    }
}

impl Outbound {
    /// Whether it holds only bytes and commands, so that more output may be appended before the host drains it.
    pub fn is_plain(&self) -> bool {
        self.succession.is_empty() && self.login.is_none() && self.close.is_none()
    }
}

/// A login for the host to check.
#[derive(Debug)]
pub struct Login {
    /// The user name and password that the client sent.
    pub credentials: Credentials,
    /// The result of a challenge-response authentication that replaces the password, if there was one.
    pub exchanged: Option<End>,
    /// The client id, if a successful login disconnects another connection with that id.
    pub takes_over: Option<Arc<str>>,
    /// Returned with the answer.
    pub ticket: Ticket,
}

/// Why a machine closes its connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Close {
    /// The peer disconnected as its protocol prescribes.
    Orderly,
    /// The peer was refused, violated the protocol or timed out. Holds the reason for the log.
    Refused(String),
}

impl LoginExpiry {
    /// The reason for the host's log.
    #[doc(hidden)]
    pub fn close(&self) -> Close {
        Close::Refused(format!(
            "the token of user {} has expired, so the connection is closed; the client must connect with a new token",
            self.user
        ))
    }
}

/// A protocol violation by the peer, which closes its connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerViolation {
    /// The clause that was violated, for example `STOMP 1.2 §Frame`.
    pub clause: &'static str,
    /// What was wrong, for the log and the error frame.
    pub detail: String,
}

impl fmt::Display for PeerViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} [{}]", self.detail, self.clause)
    }
}

impl std::error::Error for PeerViolation {}

/// Bytes for a peer as a list of segments, so that a payload is never copied behind its header.
///
/// Small pieces are collected in one growing buffer; a payload of at least [`Segments::SHARED`] bytes becomes a segment
/// of its own.
#[derive(Debug, Default)]
pub struct Segments {
    ready: VecDeque<Bytes>,
    tail: BytesMut,
    ready_len: usize,
}

impl Segments {
    /// From this size a payload is shared rather than copied: below, the copy costs less than another slice to write.
    pub const SHARED: usize = 4096;

    /// The buffer to which small pieces are appended.
    pub fn head(&mut self) -> &mut BytesMut {
        &mut self.tail
    }

    /// Reserves space for several small pieces with these lengths, up to `most` bytes. Does nothing for a single piece.
    pub fn reserve(&mut self, pieces: impl ExactSizeIterator<Item = usize>, most: usize) {
        if pieces.len() > 1 {
            let mut room = 0;
            for piece in pieces {
                room += piece;
                if room >= most {
                    break;
                }
            }
            self.tail.reserve(room.min(most));
        }
    }

    /// Appends a payload: copied if small, else as a segment of its own.
    #[inline]
    pub fn payload(&mut self, payload: &Bytes) {
        if payload.len() < Self::SHARED {
            self.tail.extend_from_slice(payload);
        } else {
            self.seal();
            self.ready_len += payload.len();
            self.ready.push_back(payload.clone());
        }
    }

    /// The number of bytes to write.
    pub fn len(&self) -> usize {
        self.ready_len + self.tail.len()
    }

    /// Whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The next segment to write.
    #[inline]
    pub fn pop(&mut self) -> Option<Bytes> {
        if self.ready.is_empty() {
            self.seal();
        }
        let segment = self.ready.pop_front()?;
        self.ready_len -= segment.len();
        Some(segment)
    }

    #[inline]
    fn seal(&mut self) {
        if !self.tail.is_empty() {
            let sealed = self.tail.split().freeze();
            self.ready_len += sealed.len();
            self.ready.push_back(sealed);
        }
    }
}
