// SPDX-License-Identifier: Apache-2.0
//! Arriving messages whose content is long or compressed. It is converted in steps, and written to a file if it is large.
//!
//! Text, bytes and objects are converted while they arrive. Other content is collected first; see
//! [`is_streamable`](content::is_streamable).

use bytes::{Bytes, BytesMut};
use hind_model::command::{Command, DownloadCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::{DownloadId, SessionId, Ticket, UploadId};
use hind_model::message::{Kind, Message};
use hind_model::protocol::UploadWindow;

use crate::codec;
use crate::convert::content::{self, Layout, Steps};
use crate::convert::{Content, InvalidMessage, stored_kind};
use crate::destination::Address;
use crate::options::Options;

/// An empty window with this id continues a conversion that has paused for the sake of other connections. No download has it.
const RESUME: DownloadId = DownloadId(u64::MAX);
/// The most steps of a conversion in one call.
const STEPS_MAX: usize = 8;

/// Where a large body is written.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub id: UploadId,
    pub session: SessionId,
    pub address: Address,
    /// The body must survive a crash: its message is persistent, or part of a transaction.
    pub durable: bool,
    /// For the replies to the beginning and the end of the upload.
    pub tickets: [Ticket; 2],
}

/// Why a message is not sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Failure {
    Invalid(InvalidMessage),
    Refused(Refusal),
}

/// One message between the start of its content and its send. A connection has at most one.
///
/// After a failure it discards the rest of the content, so that the next frame is found.
#[derive(Debug)]
pub(crate) struct Upload {
    kind: Kind,
    /// The length of the content, in bytes.
    length: u64,
    /// The message, once all its fields have arrived.
    message: Option<codec::Message>,
    stage: Stage,
    body: Body,
    is_null: bool,
    /// A [`RESUME`] is outstanding.
    is_resuming: bool,
    failure: Option<Failure>,
}

#[derive(Debug)]
enum Stage {
    /// Collects content until it is complete or known to be streamable.
    Collecting(BytesMut),
    /// Converts content as it arrives, until the frame ends.
    Streaming(Layout),
    /// Converts the collected content. It continues when the window opens, or with [`RESUME`].
    Converting(Box<Steps>),
    /// Waits for the end of the frame after a failure, or for the reply to the end of the upload.
    Ending,
}

/// The stored body so far.
#[derive(Debug)]
struct Body {
    /// `None`: the body stays in memory.
    target: Option<Target>,
    /// From this length it is written to a file, in bytes.
    large_from: u64,
    /// The most bytes of content or body that are held in memory.
    memory_max: u64,
    length: u64,
    buffered: BytesMut,
    /// The upload, until the engine has answered its end.
    window: Option<UploadWindow>,
    is_written: bool,
    /// The broker blocks producers, so the file must not grow.
    is_blocked: bool,
}

impl Upload {
    /// Whether a message that has arrived whole needs an upload.
    pub fn is_needed(message: &codec::Message) -> bool {
        message.compressed && message.content.as_ref().is_some_and(|it| !it.is_empty())
    }

    /// Starts a message whose `length` bytes of content follow. Without a `target`, its body stays in memory.
    pub fn start(
        head: &codec::Message,
        length: usize,
        target: Option<Target>,
        options: &Options,
    ) -> Self {
        let large_from = options.large_message_bytes_min;
        Self {
            kind: stored_kind(head.kind),
            length: length as u64,
            message: None,
            stage: Stage::Collecting(BytesMut::new()),
            body: Body {
                target: target.filter(|_| large_from.is_some()),
                large_from: large_from.unwrap_or(u64::MAX),
                memory_max: options.small_body_bytes_max,
                length: 0,
                buffered: BytesMut::new(),
                window: None,
                is_written: false,
                is_blocked: false,
            },
            is_null: false,
            is_resuming: false,
            failure: None,
        }
    }

    /// Handles the next part of the content.
    pub fn content(&mut self, part: &Bytes, commands: &mut Vec<Command>) {
        if let Err(invalid) = self.convert_part(part, commands) {
            self.fail(Failure::Invalid(invalid), commands);
        }
    }

    fn convert_part(
        &mut self,
        part: &Bytes,
        commands: &mut Vec<Command>,
    ) -> Result<(), InvalidMessage> {
        let collected = match &mut self.stage {
            Stage::Streaming(layout) => return self.body.append(layout.push(part)?, commands),
            Stage::Collecting(collected) => collected,
            Stage::Converting(_) | Stage::Ending => return Ok(()),
        };
        collected.extend_from_slice(part);
        if collected.len() < content::SNIFFED {
            return Ok(());
        }
        // Content that is too long to collect may begin like a zlib stream by chance. The end of the frame shows that.
        let is_too_long = self.length > self.body.memory_max;
        if content::is_streamable(self.kind, if is_too_long { &[] } else { collected }) {
            let collected = std::mem::take(collected).freeze();
            self.stage = Stage::Streaming(Layout::new(self.kind, self.length));
            return self.convert_part(&collected, commands);
        }
        match is_too_long {
            true => Err(InvalidMessage::TooLong(self.body.memory_max)),
            false => Ok(()),
        }
    }

    /// Handles the end of the frame. The message has its content if that was not streamed.
    pub fn end(&mut self, mut message: codec::Message, commands: &mut Vec<Command>) {
        let (whole, is_compressed) = (message.content.take(), message.compressed);
        self.message = Some(message);
        if is_compressed && self.length > self.body.memory_max {
            let too_long = InvalidMessage::TooLong(self.body.memory_max);
            self.failure = Some(Failure::Invalid(too_long));
        }
        let ended = match std::mem::replace(&mut self.stage, Stage::Ending) {
            Stage::Collecting(collected) => {
                let content = whole.unwrap_or_else(|| collected.freeze());
                let steps = Steps::new(self.kind, content, is_compressed);
                self.stage = Stage::Converting(Box::new(steps));
                return self.convert(commands);
            }
            Stage::Streaming(_) if is_compressed => Err(InvalidMessage::Compression),
            Stage::Streaming(mut layout) => layout.finish(),
            Stage::Converting(_) | Stage::Ending => return,
        };
        self.complete(ended, commands);
    }

    /// Continues the conversion of collected content.
    fn convert(&mut self, commands: &mut Vec<Command>) {
        for _ in 0..STEPS_MAX {
            let Stage::Converting(steps) = &mut self.stage else {
                return;
            };
            if self.is_resuming || self.body.must_wait() {
                return;
            }
            let step = steps.step();
            let end = step.and_then(|(part, end)| self.body.append(part, commands).map(|()| end));
            if let Some(ended) = end.transpose() {
                return self.complete(ended, commands);
            }
        }
        if !self.body.must_wait() {
            self.is_resuming = true;
            commands.push(Command::Download(RESUME, DownloadCommand::Resume));
        }
    }

    fn complete(&mut self, ended: Result<bool, InvalidMessage>, commands: &mut Vec<Command>) {
        match ended {
            Ok(is_null) => {
                (self.stage, self.is_null) = (Stage::Ending, is_null);
                self.body.end(commands);
            }
            Err(invalid) => self.fail(Failure::Invalid(invalid), commands),
        }
    }

    fn fail(&mut self, failure: Failure, commands: &mut Vec<Command>) {
        self.failure.get_or_insert(failure);
        self.stage = Stage::Ending;
        self.body.buffered = BytesMut::new();
        // The reply to the end shows that no refusal of the beginning can follow.
        self.body.end(commands);
    }

    /// Handles an event. Returns `false` if it is not for this upload.
    pub fn event(&mut self, event: &Event, commands: &mut Vec<Command>) -> bool {
        let tickets = self.body.target.as_ref().map(|target| target.tickets);
        let is_own = |ticket: &Ticket| tickets.is_some_and(|tickets| tickets.contains(ticket));
        match event {
            Event::Uploaded(id, bytes) => {
                if let Some(window) = &mut self.body.window {
                    window.written(*id, *bytes);
                }
            }
            Event::Window(RESUME, _) => self.is_resuming = false,
            Event::Done(ticket) if is_own(ticket) => self.body.replied(*ticket),
            // These end the connection.
            Event::Refused(_, Refusal::Stopping | Refusal::StorageFailure) => return false,
            Event::Refused(Some(ticket), refusal) if is_own(ticket) => {
                self.body.replied(*ticket);
                self.fail(Failure::Refused(refusal.clone()), commands);
            }
            _ => return false,
        }
        self.convert(commands);
        true
    }

    /// Stops or continues the writing of a file.
    pub fn set_blocked(&mut self, is_blocked: bool, commands: &mut Vec<Command>) {
        self.body.is_blocked = is_blocked;
        self.convert(commands);
    }

    /// The length of the content on the wire, in bytes.
    pub fn content_length(&self) -> usize {
        self.length as usize
    }

    /// The command that discards the body of a message that is not sent.
    pub fn abort(id: UploadId) -> Command {
        UploadWindow::new(id).abort()
    }

    /// Whether the connection must not read: the window is full, or the frame has ended and the message is not sent yet.
    pub fn must_wait(&self) -> bool {
        self.message.is_some() || (self.failure.is_none() && self.body.must_wait())
    }

    /// Whether the message can be sent or refused now.
    pub fn is_complete(&self) -> bool {
        let is_stored = matches!(self.stage, Stage::Ending) && self.body.window.is_none();
        self.message.is_some() && is_stored && !self.is_resuming
    }

    /// The message of a complete upload, and its content.
    pub fn finish(self, commands: &mut Vec<Command>) -> (codec::Message, Result<Content, Failure>) {
        let upload = self.body.target.filter(|_| self.body.is_written);
        let upload = upload.map(|target| target.id);
        let content = match self.failure {
            Some(failure) => {
                commands.extend(upload.map(Self::abort));
                Err(failure)
            }
            None => Ok(Content {
                body: Vec::from(self.body.buffered).into_boxed_slice().into(),
                upload,
                is_null: self.is_null,
            }),
        };
        (self.message.unwrap_or_default(), content)
    }
}

impl Body {
    fn append(&mut self, part: Bytes, commands: &mut Vec<Command>) -> Result<(), InvalidMessage> {
        self.length += part.len() as u64;
        if part.is_empty() {
            return Ok(());
        }
        let Some(target) = self
            .target
            .as_ref()
            .filter(|_| self.length >= self.large_from)
        else {
            if self.length > self.memory_max {
                return Err(InvalidMessage::TooLong(self.memory_max));
            }
            self.buffered.extend_from_slice(&part);
            return Ok(());
        };
        let window = self.window.get_or_insert_with(|| {
            let (window, address) = (UploadWindow::new(target.id), &target.address);
            let message = Message::new(address.name.clone(), Kind::Bytes, Bytes::new());
            let (routing, ticket) = (Some(address.routing), Some(target.tickets[0]));
            commands.push(window.begin(target.session, &message, routing, ticket));
            window
        });
        if !self.buffered.is_empty() {
            commands.push(window.append(std::mem::take(&mut self.buffered).freeze()));
        }
        commands.push(window.append(part));
        Ok(())
    }

    /// Ends the upload, if there is one that has not ended.
    fn end(&mut self, commands: &mut Vec<Command>) {
        let window = self.window.as_mut().filter(|window| !window.has_ended());
        if let (Some(window), Some(target)) = (window, &self.target) {
            commands.push(window.end(target.durable, target.tickets[1]));
        }
    }

    fn replied(&mut self, ticket: Ticket) {
        self.is_written |= self.window.take_if(|it| it.ends_with(ticket)).is_some();
    }

    fn must_wait(&self) -> bool {
        let window = self.window.as_ref();
        window.is_some_and(|window| self.is_blocked || window.must_wait())
    }
}

#[cfg(test)]
mod tests;
