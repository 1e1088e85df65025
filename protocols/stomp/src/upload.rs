// SPDX-License-Identifier: Apache-2.0
//! A SEND whose body goes to a file while it arrives.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{Command, Send, UploadBegin, UploadCommand};
use hind_model::id::{SessionId, Ticket, UploadId};
use hind_model::message::Kind;
use hind_model::protocol::Utf8Validator;

/// A SEND whose head has been read and whose body is on its way.
///
/// *Invariant*: at most [`UploadCommand::WINDOW`] and one part are with the engine and not yet on the disk.
#[derive(Debug)]
pub(crate) struct Upload {
    id: UploadId,
    /// What is sent when the body is on the disk.
    send: Send,
    /// Whether the body is text so far; `None`: the client gave its length, so it is bytes.
    text: Option<Utf8Validator>,
    /// Bytes that the engine has not said are on the disk.
    unanswered: u64,
    /// For the answer that all of it is.
    ended: Option<Ticket>,
}

impl Upload {
    /// Asks whether the message may be sent at all. `sized`: the client gave the length of the body.
    pub fn begin(id: UploadId, session: SessionId, send: Send, sized: bool) -> (Self, Command) {
        let begin = UploadBegin {
            session,
            address: send.message.address.clone(),
            routing: send.routing,
            ticket: send.ticket,
        };
        let upload = Self {
            id,
            send,
            text: (!sized).then(Utf8Validator::default),
            unanswered: 0,
            ended: None,
        };
        (
            upload,
            upload_command(id, UploadCommand::Begin(Box::new(begin))),
        )
    }

    /// The next part.
    pub fn append(&mut self, part: Bytes) -> Command {
        if let Some(text) = &mut self.text {
            text.push(&part);
        }
        self.unanswered += part.len() as u64;
        upload_command(self.id, UploadCommand::Append(part))
    }

    /// The body has ended; answered with the ticket.
    pub fn end(&mut self, ticket: Ticket) -> Command {
        self.ended = Some(ticket);
        let durable = self.send.message.durable;
        upload_command(self.id, UploadCommand::End { durable, ticket })
    }

    /// So many more bytes are on the disk.
    pub fn written(&mut self, bytes: u64) {
        self.unanswered = self.unanswered.saturating_sub(bytes);
    }

    /// Nothing is to be read until the engine has answered.
    pub fn must_wait(&self) -> bool {
        self.ended.is_some() || self.unanswered >= UploadCommand::WINDOW
    }

    /// Whether this is the ticket of its end.
    pub fn ends_with(&self, ticket: Ticket) -> bool {
        self.ended == Some(ticket)
    }

    /// The body is on the disk: what is sent.
    pub fn finish(self) -> Send {
        let mut send = self.send;
        Arc::make_mut(&mut send.message).kind = match self.text {
            Some(text) if text.is_valid() => Kind::Text,
            _ => Kind::Bytes,
        };
        send.upload = Some(self.id);
        send
    }
}

fn upload_command(id: UploadId, command: UploadCommand) -> Command {
    Command::Upload(id, command)
}
