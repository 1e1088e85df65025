// SPDX-License-Identifier: Apache-2.0
//! Incoming large messages: a SEND whose body is written to a file while it arrives.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{Command, Send};
use hind_model::id::{SessionId, Ticket, UploadId};
use hind_model::message::Kind;
use hind_model::protocol::{UploadWindow, Utf8Validator};

/// A SEND whose headers have been read and whose body is still arriving or being written.
#[derive(Debug)]
pub(crate) struct Upload {
    pub window: UploadWindow,
    /// Goes to the engine once the body is on the disk.
    send: Send,
    /// Checks that the body is text. `None`: the frame has a `content-length`, so the body is bytes.
    text: Option<Utf8Validator>,
}

impl Upload {
    /// Starts the upload, and returns the command that announces it. `sized`: the frame has a `content-length`.
    pub fn begin(id: UploadId, session: SessionId, send: Send, sized: bool) -> (Self, Command) {
        let window = UploadWindow::new(id);
        let begin = window.begin(session, &send.message, send.routing, send.ticket);
        let text = (!sized).then(Utf8Validator::default);
        (Self { window, send, text }, begin)
    }

    /// Appends the next part of the body.
    pub fn append(&mut self, part: Bytes) -> Command {
        if let Some(text) = &mut self.text {
            text.push(&part);
        }
        self.window.append(part)
    }

    /// Completes the body. The engine answers `ticket` when it is on the disk.
    pub fn end(&mut self, ticket: Ticket) -> Command {
        let durable = self.send.message.durable || self.send.transaction.is_some();
        self.window.end(durable, ticket)
    }

    /// The message to send, now that its body is on the disk.
    pub fn finish(self) -> Send {
        let mut send = self.send;
        Arc::make_mut(&mut send.message).kind = match self.text {
            Some(text) if text.is_valid() => Kind::Text,
            _ => Kind::Bytes,
        };
        send.upload = Some(self.window.id());
        send
    }
}
