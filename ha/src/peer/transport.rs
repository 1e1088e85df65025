// SPDX-License-Identifier: Apache-2.0
//! The two ends of a link's byte stream: which frame is sent next, so that heartbeats pass bulk data on a slow line.
//! `ha/PROTOCOL.md`, T1 to T3.
//!
//! From level 6 on, two frames carry no [`Message`]:
//!
//! ```text
//! part       u32 length of the rest, u8 43, the next bytes of another frame
//! received   u32 9, u8 44, u64 bytes of all whole frames that have arrived on this link
//! ```

use std::collections::VecDeque;

use bytes::{Buf, Bytes, BytesMut};
use hind_engine::journal::Level;
use hind_engine::journal::layout::{Reader, Sink};
use hind_model::time::Instant;

use super::codec::{self, Malformed, kind};
use super::window::Window;
use super::{FileMessage, Message};

/// The length and kind of a frame, in bytes.
const HEAD: usize = 5;
/// From so many unreported bytes on, a report joins whatever is sent next.
const UNREPORTED_MAX: u64 = 1024;

/// What a [`Receiver`] has learnt for the [`Sender`] of the same link.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Feedback {
    /// The peer has announced level 6 or higher.
    knows_parts: bool,
    /// The bytes received, and their number at the end of the last part.
    received: u64,
    last_part_end: u64,
    /// The peer's last report.
    peer_received: u64,
}

/// Decodes the incoming frames of a link.
#[derive(Debug, Default)]
pub struct Receiver {
    /// The parts of an incomplete frame.
    parts: BytesMut,
    feedback: Feedback,
}

impl Receiver {
    /// Takes frames off the front of `input` until a message is complete; `None` if none is.
    ///
    /// # Errors
    /// A frame is too long, of an unknown kind, or malformed.
    pub fn decode(&mut self, input: &mut BytesMut) -> Result<Option<Message>, Malformed> {
        while let Some(frame) = codec::take_frame(input)? {
            self.feedback.received += 4 + frame.len() as u64;
            let message = match frame[0] {
                kind::PART => self.on_part(&frame[1..])?,
                kind::RECEIVED => {
                    let mut fields = Reader(&frame[1..]);
                    self.feedback.peer_received = fields.u64().ok_or(Malformed)?;
                    fields.end().ok_or(Malformed)?;
                    None
                }
                _ => Some(codec::decode_frame(frame)?),
            };
            if let Some(Message::Level(level)) = message {
                self.feedback.knows_parts = level >= Level::SIXTH;
            }
            if message.is_some() {
                return Ok(message);
            }
        }
        Ok(None)
    }

    /// For [`Sender::on_feedback`], after each read.
    pub fn feedback(&self) -> Feedback {
        self.feedback
    }

    fn on_part(&mut self, bytes: &[u8]) -> Result<Option<Message>, Malformed> {
        self.feedback.last_part_end = self.feedback.received;
        self.parts.extend_from_slice(bytes);
        let message = codec::decode(&mut self.parts)?;
        // A part ends with its frame.
        if message.is_some() && !std::mem::take(&mut self.parts).is_empty() {
            return Err(Malformed);
        }
        Ok(message)
    }
}

/// An encoded message, or what is left of it.
#[derive(Debug)]
struct Frame {
    pieces: VecDeque<Bytes>,
    length: usize,
    /// It is `Records` or `File`.
    is_data: bool,
    /// A part of it has been sent.
    is_begun: bool,
}

impl Frame {
    fn of(message: &Message) -> Self {
        let mut pieces = Vec::new();
        codec::encode(message, &mut pieces);
        Self {
            length: pieces.iter().map(Bytes::len).sum(),
            pieces: pieces.into(),
            is_data: matches!(message, Message::Records(_) | Message::File(..)),
            is_begun: false,
        }
    }

    /// Sends the next `length` bytes as a part. They are shared, not copied.
    fn send_part(&mut self, mut length: usize, out: &mut impl FnMut(Bytes)) {
        (self.length, self.is_begun) = (self.length - length, true);
        out(head(kind::PART, length).freeze());
        while let Some(piece) = self.pieces.pop_front_if(|it| it.len() <= length) {
            length -= piece.len();
            out(piece);
        }
        if let Some(piece) = self.pieces.front_mut().filter(|_| length > 0) {
            out(piece.slice(..length));
            piece.advance(length);
        }
    }
}

/// The beginning of a frame with so many further bytes.
fn head(kind: u8, length: usize) -> BytesMut {
    let mut head = BytesMut::with_capacity(HEAD + 8);
    head.count(1 + length);
    head.u8(kind);
    head
}

/// The messages that wait for the socket of a link.
///
/// [`push`](Self::push), [`on_feedback`](Self::on_feedback) and [`close`](Self::close) handle what happens, and
/// [`pop`](Self::pop) appends output. It needs no timer.
///
/// *Invariant*: messages arrive in order, except as T1 and T3 allow.
#[derive(Debug, Default)]
pub struct Sender {
    /// Frames that wait for nothing.
    urgent: VecDeque<Frame>,
    /// Frames that wait for the window. Only the first can be begun.
    ordered: VecDeque<Frame>,
    /// The records and file changes after those, which a fetched piece may overtake.
    stream: VecDeque<Frame>,
    window: Window,
    feedback: Feedback,
    /// The last report to the peer.
    reported: u64,
    is_closed: bool,
}

impl Sender {
    /// Queues a message.
    pub fn push(&mut self, message: &Message) {
        use FileMessage::{Append, Delete, Gone, Piece, Seal};
        let frame = Frame::of(message);
        match message {
            Message::Beat { .. }
            | Message::Echo { .. }
            | Message::DiskWait(_)
            | Message::Withdraw => self.urgent.push_back(frame),
            _ if !self.feedback.knows_parts => self.ordered.push_back(frame),
            // Under `safe-standby` it begins a lease, which the replica renews only when it has this message.
            Message::CountedIn { .. } if self.ordered.iter().all(|it| it.is_data) => {
                self.urgent.push_back(frame);
            }
            // The replica can store no further record without them.
            Message::File(_, Piece { .. } | Gone) => self.ordered.push_back(frame),
            Message::Records(_) | Message::File(_, Append { .. } | Seal | Delete) => {
                self.stream.push_back(frame);
            }
            _ => {
                self.ordered.append(&mut self.stream);
                self.ordered.push_back(frame);
            }
        }
    }

    /// Takes what the receiver has learnt. Returns whether [`pop`](Self::pop) may have output now.
    pub fn on_feedback(&mut self, now: Instant, feedback: Feedback) -> bool {
        let is_report = feedback.peer_received > self.feedback.peer_received;
        self.feedback = feedback;
        if is_report {
            self.window.on_report(now, feedback.peer_received);
        }
        let has_waiting = !self.ordered.is_empty() || !self.stream.is_empty();
        is_report && has_waiting || feedback.last_part_end > self.reported
    }

    /// No message follows. Those that are queued wait for the window no longer.
    pub fn close(&mut self) {
        self.is_closed = true;
    }

    /// Whether [`close`](Self::close) has been called.
    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Passes the pieces of the next frame to `out`. Returns whether one may be sent.
    pub fn pop(&mut self, now: Instant, out: &mut impl FnMut(Bytes)) -> bool {
        if self.is_report_due() {
            self.reported = self.feedback.received;
            let mut frame = head(kind::RECEIVED, 8);
            frame.u64(self.reported);
            self.window.on_sent(frame.len());
            out(frame.freeze());
            return true;
        }
        let whole = self.urgent.pop_front().or_else(|| self.take_whole());
        let Some(frame) = whole else {
            return self.pop_part(now, out);
        };
        self.window.on_sent(frame.length);
        frame.pieces.into_iter().for_each(out);
        true
    }

    /// Only a part is reported by itself, so that a line with capacity to spare carries no further packets.
    fn is_report_due(&self) -> bool {
        let feedback = &self.feedback;
        let is_sending = !self.urgent.is_empty() || !self.ordered.is_empty();
        let is_behind = feedback.received - self.reported >= UNREPORTED_MAX;
        feedback.last_part_end > self.reported || feedback.knows_parts && is_sending && is_behind
    }

    fn take_whole(&mut self) -> Option<Frame> {
        let is_unlimited = self.is_closed || !self.feedback.knows_parts;
        let queue = match self.ordered.is_empty() {
            true => &mut self.stream,
            false => &mut self.ordered,
        };
        queue.pop_front_if(|it| {
            !it.is_begun && (is_unlimited || self.window.admits_whole(it.length))
        })
    }

    fn pop_part(&mut self, now: Instant, out: &mut impl FnMut(Bytes)) -> bool {
        let rest = self.is_closed.then_some(usize::MAX);
        let Some(most) = rest.or(self.window.part_length()) else {
            return false;
        };
        if self.ordered.is_empty() {
            self.ordered.extend(self.stream.pop_front());
        }
        let Some(frame) = self.ordered.front_mut() else {
            return false;
        };
        let length = frame.length.min(most);
        frame.send_part(length, out);
        self.window.on_part_sent(now, HEAD + length);
        self.ordered.pop_front_if(|it| it.length == 0);
        true
    }
}
