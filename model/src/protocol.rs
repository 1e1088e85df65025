// SPDX-License-Identifier: Apache-2.0
//! The contract between a host and a protocol crate.

mod conversion;
mod download;
pub mod options;
mod text;
mod upload;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::command::Command;
use crate::event::Event;
use crate::id::Ticket;
use crate::security::exchange::End;
use crate::security::user::Credentials;
use crate::time::{Instant, Now};

pub use conversion::{INFLATED_MAX, InflationFailure, Measured, Transcoder};
pub use download::Download;
pub use text::{CoreText, Utf8Validator, Utf16Decoder};
pub use upload::UploadWindow;

#[doc(hidden)]
pub use crate::compat::protocol::*;

/// One connection's protocol machine: no socket, no clock, no thread inside.
///
/// The host hands in what arrives and carries out what was appended to [`Outbound`]. It calls [`receive`] again after
/// every [`event`] while unread bytes are left, because a machine that waits for an answer leaves them unread.
///
/// [`receive`]: Connection::receive
/// [`event`]: Connection::event
pub trait Connection: Send + fmt::Debug {
    /// Bytes arrived. Consumes whole frames from `input`, leaves an unfinished one, appends what to send and to ask.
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

    /// The broker has spoken.
    fn event(&mut self, now: Now, event: Event, out: &mut Outbound);

    /// When [`expire`](Connection::expire) must be called at the latest.
    fn deadline(&self) -> Option<Instant>;

    /// A deadline has passed.
    fn expire(&mut self, now: Now, out: &mut Outbound);

    /// Whether the socket is not to be read for now (the broker blocks producers, or a login is being checked).
    fn paused(&self) -> bool;

    /// The socket has broken. Whether the machine goes on without one, for a client that comes back over another
    /// ([`Reattachment`]); until then it hears events and deadlines as ever, and what it says goes nowhere. It closes itself
    /// when nobody has come in time.
    fn disconnected(&mut self, now: Now, out: &mut Outbound) -> bool {
        let _ = (now, out);
        false
    }

    /// The machine has another socket, whether it has missed the first or not. What it reads next is what the machine
    /// that wanted it has left unread.
    fn reconnected(&mut self, now: Now, out: &mut Outbound) {
        let _ = (now, out);
    }

    /// No other connection has the name that it asked for ([`Reattachment::Wanted`]), so it continues alone.
    fn unknown(&mut self, now: Now, out: &mut Outbound) {
        let _ = (now, out);
    }
}

/// How a client that has lost its connection finds its state machine again: by a name that only the two know.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reattachment {
    /// Whoever wants this name is to be given this machine.
    Known(Arc<str>),
    /// No more.
    Forgotten(Arc<str>),
    /// This socket is for the machine of that name, with what is left unread. This machine then ends; if nobody has the
    /// name, it is told so ([`Connection::unknown`]). Always the last thing a machine says in a call.
    Wanted(Arc<str>),
}

/// What a machine wants done, appended by it and drained by the host.
#[derive(Debug, Default)]
pub struct Outbound {
    /// Bytes for the peer, in order.
    pub bytes: Segments,
    /// Commands for the engine, in order.
    pub commands: Vec<Command>,
    /// Names by which clients find this machine again, or another one.
    pub succession: Vec<Reattachment>,
    /// Credentials to check; answered by `Event::LoggedIn` or `Event::Refused` with the ticket.
    pub login: Option<Login>,
    /// Close the connection after everything above has gone out.
    pub close: Option<Close>,
    /// Memory that machines borrow while they write. What is in it means nothing.
    pub scratch: Scratch,
}

/// Buffers that are used again and again, so that nothing is allocated for what is put together and then copied.
#[derive(Debug, Default)]
pub struct Scratch {
    bytes: BytesMut,
    text: String,
}

impl Scratch {
    /// What has become longer does not stay.
    const KEPT: usize = 64 * 1024;

    /// An empty buffer. Its memory is of use again when what was split off it is gone.
    pub fn bytes(&mut self) -> &mut BytesMut {
        if self.bytes.capacity() > Self::KEPT {
            self.bytes = BytesMut::new();
        }
        self.bytes.clear();
        &mut self.bytes
    }

    /// An empty text.
    pub fn text(&mut self) -> &mut String {
        if self.text.capacity() > Self::KEPT {
            self.text = String::new();
        }
        self.text.clear();
        &mut self.text
    }
}

impl Outbound {
    /// It holds nothing but bytes and commands, behind which more may follow.
    pub fn is_plain(&self) -> bool {
        self.succession.is_empty() && self.login.is_none() && self.close.is_none()
    }
}

/// A login for the host to check.
#[derive(Debug)]
pub struct Login {
    /// What the client said.
    pub credentials: Credentials,
    /// How an exchange that stands in the place of a password has ended, if there was one.
    pub exchanged: Option<End>,
    /// The client id, if another connection that has it goes when this one is let in.
    pub takes_over: Option<Arc<str>>,
    /// Returned with the answer.
    pub ticket: Ticket,
}

/// Why a machine wants its connection closed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Close {
    /// The peer asked for it in the protocol's way.
    Orderly,
    /// The peer was refused or has fallen silent; why, for the log.
    Refused(String),
}

/// The peer broke the protocol.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerViolation {
    /// The clause broken, for example `STOMP 1.2 §Frame`.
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

    /// Makes room for small pieces of these lengths, in bytes, if there are several, and for `most` bytes at most.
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
    pub fn payload(&mut self, payload: &Bytes) {
        if payload.len() < Self::SHARED {
            self.tail.extend_from_slice(payload);
        } else {
            self.seal();
            self.ready_len += payload.len();
            self.ready.push_back(payload.clone());
        }
    }

    /// Bytes waiting.
    pub fn len(&self) -> usize {
        self.ready_len + self.tail.len()
    }

    /// Nothing is waiting.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The next segment to write.
    pub fn pop(&mut self) -> Option<Bytes> {
        if self.ready.is_empty() {
            self.seal();
        }
        let segment = self.ready.pop_front()?;
        self.ready_len -= segment.len();
        Some(segment)
    }

    fn seal(&mut self) {
        if !self.tail.is_empty() {
            let sealed = self.tail.split().freeze();
            self.ready_len += sealed.len();
            self.ready.push_back(sealed);
        }
    }
}
