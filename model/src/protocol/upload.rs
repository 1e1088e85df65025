// SPDX-License-Identifier: Apache-2.0
//! Flow control for a large message's body on its way from a client to a file, shared by all protocols.

use bytes::Bytes;

use crate::address::routing_type::RoutingType;
use crate::command::{Command, UploadBegin, UploadCommand};
use crate::id::{SessionId, Ticket, UploadId};
use crate::message::Message;

/// Builds the commands of one upload, and counts the bytes that the engine has not yet written to the disk.
///
/// *Invariant*: if the connection reads no input while [`must_wait`](Self::must_wait) is true, at most
/// [`UploadCommand::WINDOW`] bytes and one part are unwritten.
#[derive(Debug)]
pub struct UploadWindow {
    id: UploadId,
    /// Bytes that were appended and that no [`Uploaded`](crate::event::Event::Uploaded) event has confirmed.
    unwritten: u64,
    /// The ticket of [`UploadCommand::End`], once the body is complete.
    end: Option<Ticket>,
}

impl UploadWindow {
    /// An upload to which nothing has been appended.
    #[inline]
    pub fn new(id: UploadId) -> Self {
        Self {
            id,
            unwritten: 0,
            end: None,
        }
    }

    /// The id for [`Send::upload`](crate::command::Send::upload).
    #[inline]
    pub fn id(&self) -> UploadId {
        self.id
    }

    /// The command that announces the message. The engine answers only to refuse it, with `ticket`.
    #[must_use]
    pub fn begin(
        &self,
        session: SessionId,
        message: &Message,
        routing: Option<RoutingType>,
        ticket: Option<Ticket>,
    ) -> Command {
        let begin = UploadBegin {
            session,
            address: message.address.clone(),
            routing,
            ticket,
        };
        Command::Upload(self.id, UploadCommand::Begin(Box::new(begin)))
    }

    /// The command that appends the next part of the body.
    #[inline]
    #[must_use]
    pub fn append(&mut self, part: Bytes) -> Command {
        self.unwritten += part.len() as u64;
        Command::Upload(self.id, UploadCommand::Append(part))
    }

    /// The command that completes the body. The engine answers `ticket` when the body is written, and synced if `durable`.
    #[must_use]
    pub fn end(&mut self, durable: bool, ticket: Ticket) -> Command {
        self.end = Some(ticket);
        Command::Upload(self.id, UploadCommand::End { durable, ticket })
    }

    /// The command that discards the body.
    #[must_use]
    pub fn abort(&self) -> Command {
        Command::Upload(self.id, UploadCommand::Abort)
    }

    /// Handles an [`Uploaded`](crate::event::Event::Uploaded) event. An event for another upload is ignored.
    #[inline]
    pub fn written(&mut self, id: UploadId, bytes: u64) {
        if id == self.id {
            self.unwritten = self.unwritten.saturating_sub(bytes);
        }
    }

    /// Stops waiting for the parts appended so far, because the engine has refused the message.
    pub fn refused(&mut self) {
        self.unwritten = 0;
    }

    /// Whether reading must pause: the window is full, or the reply to [`end`](Self::end) is outstanding.
    #[inline]
    pub fn must_wait(&self) -> bool {
        self.has_ended() || self.unwritten >= UploadCommand::WINDOW
    }

    /// Whether [`end`](Self::end) has been called.
    #[inline]
    pub fn has_ended(&self) -> bool {
        self.end.is_some()
    }

    /// Whether a reply with `ticket` is the reply to [`end`](Self::end).
    #[inline]
    pub fn ends_with(&self, ticket: Ticket) -> bool {
        self.end == Some(ticket)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::Kind;

    const ID: UploadId = UploadId(7);

    fn with_unwritten(bytes: u64) -> UploadWindow {
        let mut window = UploadWindow::new(ID);
        let _ = window.append(vec![0; bytes as usize].into());
        window
    }

    #[test]
    fn every_command_carries_the_upload_id_and_its_arguments() {
        let mut window = UploadWindow::new(ID);
        let message = Message::new("orders".into(), Kind::Bytes, Bytes::new());
        let (session, routing) = (SessionId(1), Some(RoutingType::Anycast));
        let (durable, ticket) = (true, Ticket(3));
        let part = Bytes::from_static(b"part");
        let commands = [
            window.begin(session, &message, routing, Some(Ticket(2))),
            window.append(part.clone()),
            window.end(durable, ticket),
            window.abort(),
        ];
        let expected = [
            UploadCommand::Begin(Box::new(UploadBegin {
                session,
                address: "orders".into(),
                routing,
                ticket: Some(Ticket(2)),
            })),
            UploadCommand::Append(part),
            UploadCommand::End { durable, ticket },
            UploadCommand::Abort,
        ];
        assert_eq!(commands, expected.map(|it| Command::Upload(ID, it)));
    }

    #[test]
    fn reading_pauses_when_the_window_is_full_and_resumes_after_a_write() {
        let mut window = with_unwritten(UploadCommand::WINDOW - 1);
        assert!(!window.must_wait());
        let _ = window.append(Bytes::from_static(b"x"));
        assert!(window.must_wait());
        window.written(ID, 1);
        assert!(!window.must_wait());
    }

    #[test]
    fn a_write_of_another_upload_does_not_open_the_window() {
        let mut window = with_unwritten(UploadCommand::WINDOW);
        window.written(UploadId(8), UploadCommand::WINDOW);
        assert!(window.must_wait());
    }

    #[test]
    fn a_refusal_opens_the_window_and_a_late_write_does_not_enlarge_it() {
        let mut window = with_unwritten(UploadCommand::WINDOW);
        window.refused();
        assert!(!window.must_wait());
        window.written(ID, 100);
        let _ = window.append(vec![0; UploadCommand::WINDOW as usize].into());
        assert!(window.must_wait());
    }

    #[test]
    fn after_the_end_reading_stays_paused_although_everything_is_written() {
        let mut window = with_unwritten(10);
        assert!(!window.has_ended() && !window.ends_with(Ticket(3)));
        let _ = window.end(false, Ticket(3));
        window.written(ID, 10);
        assert!(window.has_ended() && window.must_wait());
        assert!(window.ends_with(Ticket(3)) && !window.ends_with(Ticket(4)));
    }
}
