// SPDX-License-Identifier: Apache-2.0
//! A PUBLISH whose payload goes to a file while it arrives.

use bytes::BytesMut;
use hind_model::command::{Command, Send};
use hind_model::id::{ConsumerId, Ticket, UploadId};
use hind_model::protocol::{Outbound as Out, UploadWindow};
use hind_model::time::Now;

use crate::codec::{Publish, Reason};
use crate::fault::Fault;
use crate::publish::reply_to;
use crate::replies::Reply;
use crate::session::{SESSION, Session};

/// A message whose head has been read and whose payload is on its way. One that is refused meanwhile arrives all the same,
/// and the engine forgets it.
#[derive(Debug)]
pub(crate) struct Upload {
    window: UploadWindow,
    /// What is sent when the payload is on the disk; nothing if it was refused.
    send: Option<Send>,
    /// Whether the payload has to be on the disk for good by then.
    durable: bool,
    /// Bytes of the payload that have not come.
    left: usize,
    /// For the answer that all of it is.
    end: Ticket,
}

impl Upload {
    /// Payloads above this size, in bytes, are not held in memory: the default of STOMP's `stompMinLargeMessageSize`.
    pub const LARGE: usize = 100 * 1024;

    /// Nothing is to be read until more of it is on the disk.
    pub fn must_wait(&self) -> bool {
        self.left == 0 || self.window.must_wait()
    }
}

/// Large messages on their way in.
impl Session {
    /// The head of a PUBLISH, behind which so many bytes of payload follow.
    pub fn publish_large(
        &mut self,
        now: Now,
        publish: &Publish<'_>,
        payload: usize,
        out: &mut Out,
    ) -> Result<(), Fault> {
        self.transfers += 1;
        let id = UploadId(self.transfers);
        let window = UploadWindow::new(id);
        let mut send = self.prepare(now, publish)?;
        // Who is refused at once has been answered.
        let reply = reply_to(publish).filter(|_| send.is_some());
        let ticket = reply.is_some().then(|| self.replies.ticket());
        let end = self.replies.ticket();
        match reply {
            Some(reply) => self.replies.enqueue(reply, Reason::Success, 2),
            None => {
                let nothing = Reply::Silent(ConsumerId(0));
                self.replies.enqueue(nothing, Reason::Success, 1);
            }
        }
        if let Some(send) = &mut send {
            send.ticket = ticket;
            send.upload = Some(id);
            let begin = window.begin(SESSION, &send.message, send.routing, ticket);
            out.commands.push(begin);
        }
        self.upload = Some(Box::new(Upload {
            window,
            durable: send.as_ref().is_some_and(|send| send.message.durable),
            send,
            left: payload,
            end,
        }));
        Ok(())
    }

    /// Takes what has come of the payload that is arriving, and of nothing behind it.
    pub fn receive_payload(&mut self, input: &mut BytesMut, out: &mut Out) {
        let Some(upload) = &mut self.upload else {
            return;
        };
        let part = input.split_to(input.len().min(upload.left));
        upload.left -= part.len();
        out.commands.push(upload.window.append(part.freeze()));
        if upload.left == 0 {
            let end = upload.window.end(upload.durable, upload.end);
            out.commands.push(end);
        }
    }

    /// So many more bytes are on the disk.
    pub fn uploaded(&mut self, id: UploadId, bytes: u64) {
        if let Some(upload) = &mut self.upload {
            upload.window.written(id, bytes);
        }
    }

    /// If that was said of the payload: all of it is on the disk, and the message is sent.
    pub(crate) fn payload_stored(&mut self, ticket: Ticket, out: &mut Out) {
        let upload = self.upload.take_if(|upload| upload.end == ticket);
        if let Some(send) = upload.and_then(|upload| upload.send) {
            out.commands.push(Command::Send(SESSION, send));
        }
    }

    /// If that was said of the payload, there was no room for it, or its message had been refused: the ticket of the
    /// message, should that have no answer yet. If it was said of the message, that will not be sent.
    pub(crate) fn payload_refused(&mut self, ticket: Ticket) -> Option<Option<Ticket>> {
        let upload = self.upload.as_mut()?;
        let of_send = upload.send.as_ref().and_then(|send| send.ticket);
        if of_send == Some(ticket) {
            upload.send = None;
        }
        self.upload.take_if(|upload| upload.end == ticket)?;
        Some(of_send)
    }
}
