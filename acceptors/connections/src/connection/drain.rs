// SPDX-License-Identifier: Apache-2.0
//! Input that arrived before a socket broke.
//!
//! A client that sends and closes without waiting answers the broker's next write with a reset, while its last messages are
//! still unread. They are carried out, as in Artemis. The input of a blocked client is not: it may have reconnected long ago
//! and sent the messages again.

use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use hind_model::event::Event;
use hind_model::time::{Instant, Now};

use super::{Connection, End, gone};
use crate::socket::outbox::Outbox;

/// How long the rest of the input may take, for example to store a large message.
const DRAIN: Duration = Duration::from_secs(3);

/// Whether a connection's socket has broken, and what decides about its unread input.
#[derive(Debug, Default)]
pub(super) struct Drain {
    /// The engine holds the connection's producers back.
    pub is_blocked: bool,
    /// The socket's error, and until when input is still read.
    broken: Option<Box<(io::Error, Instant)>>,
}

/// Whether producers are blocked after this event; `None` if it does not change that.
pub(super) fn blocks(event: &Event) -> Option<bool> {
    match event {
        Event::Blocked(_) => Some(true),
        Event::Unblocked => Some(false),
        _ => None,
    }
}

impl Drain {
    /// When the connection ends at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        self.broken.as_ref().map(|broken| broken.1)
    }

    /// Starts the time for the rest of the input anew. Returns whether the socket has broken.
    pub fn postpone(&mut self, now: Now) -> bool {
        let until = self.broken.as_mut().map(|broken| &mut broken.1);
        until
            .map(|until| *until = now.monotonic.after(DRAIN))
            .is_some()
    }

    /// Ends the connection if its socket has broken and the rest of its input cannot be read in time.
    pub fn check(&mut self, now: Now) -> Result<(), End> {
        let is_blocked = self.is_blocked;
        let over = self
            .broken
            .take_if(|it| is_blocked || it.1 <= now.monotonic);
        over.map_or(Ok(()), |broken| Err(gone(broken.0)))
    }

    /// The reason to report: the end of a broken socket's input is not an orderly shutdown.
    pub fn reason(&mut self, end: End) -> End {
        match (end, self.broken.take()) {
            (End::Gone(_), Some(broken)) => gone(broken.0),
            (end, _) => end,
        }
    }
}

impl Connection {
    /// Checks for a socket error, which a connection that is not read would not notice otherwise.
    pub(super) fn check_socket(&mut self, now: Now) -> Result<(), End> {
        let error = self.wire.error();
        error.map_or(Ok(()), |error| self.socket_broke(error, now))
    }

    /// Writes the outbox, or discards it if the socket has broken. Returns whether nothing is left to write.
    pub(super) fn write(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        if self.drain.broken.is_none() {
            let waiting = self.outbox.bytes();
            let written = self.wire.poll_write(cx, &mut self.outbox);
            self.registration
                .mailbox
                .traffic
                .count_sent(waiting - self.outbox.bytes());
            match written {
                Poll::Ready(Err(error)) => {
                    self.socket_broke(error, now)?;
                    // No read or write may be pending that would wake the task.
                    cx.waker().wake_by_ref();
                }
                written => return Ok(written.is_ready()),
            }
        }
        self.outbox = Outbox::default();
        Ok(true)
    }

    fn socket_broke(&mut self, error: io::Error, now: Now) -> Result<(), End> {
        // A reset after an orderly shutdown is reported as a broken pipe.
        let has_finished = error.kind() == io::ErrorKind::BrokenPipe;
        let is_wanted = has_finished || self.admission.is_none();
        // A client that can reattach resends what the broker has not confirmed.
        if !is_wanted || self.reattachable.is_some() {
            return Err(gone(error));
        }
        let until = now.monotonic.after(DRAIN);
        (self.drain.broken).get_or_insert_with(|| Box::new((error, until)));
        self.drain.check(now)
    }
}
