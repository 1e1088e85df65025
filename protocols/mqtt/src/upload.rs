// SPDX-License-Identifier: Apache-2.0
//! Incoming large messages: a PUBLISH whose payload is written to a file while it arrives.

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

/// A PUBLISH whose head has been read and whose payload is still arriving or being written. The payload of a refused message
/// is still read, and the engine discards it.
#[derive(Debug)]
pub(crate) struct Upload {
    window: UploadWindow,
    /// Goes to the engine once the payload is on the disk; `None` if the message was refused.
    send: Option<Send>,
    /// Whether the payload must be synced before that.
    durable: bool,
    /// Bytes of the payload that have not arrived.
    left: usize,
    /// The ticket for the end of the upload.
    end: Ticket,
}

impl Upload {
    /// Payloads above this size, in bytes, are not held in memory: the default of STOMP's `stompMinLargeMessageSize`.
    pub const LARGE: usize = 100 * 1024;

    /// Whether reading must pause until the engine has written more.
    pub fn must_wait(&self) -> bool {
        self.left == 0 || self.window.must_wait()
    }
}

impl Session {
    /// Starts an upload for the head of a PUBLISH that `payload` bytes follow.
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
        // The reply to a refused PUBLISH is already queued.
        let reply = reply_to(publish).filter(|_| send.is_some());
        let ticket = reply.is_some().then(|| self.replies.ticket());
        let end = self.replies.ticket();
        match reply {
            Some(reply) => self.replies.enqueue(reply, Reason::Success, 2),
            None => {
                let silent = Reply::Silent(ConsumerId(0));
                self.replies.enqueue(silent, Reason::Success, 1);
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

    /// Moves the bytes of the current payload, and no others, from `input` to the engine.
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

    /// Handles the engine's report that `bytes` more are on the disk.
    pub fn uploaded(&mut self, id: UploadId, bytes: u64) {
        if let Some(upload) = &mut self.upload {
            upload.window.written(id, bytes);
        }
    }

    /// Sends the message if `ticket` confirms the end of the upload.
    pub(crate) fn payload_stored(&mut self, ticket: Ticket, out: &mut Out) {
        let upload = self.upload.take_if(|upload| upload.end == ticket);
        if let Some(send) = upload.and_then(|upload| upload.send) {
            out.commands.push(Command::Send(SESSION, send));
        }
    }

    /// Handles a refusal. If `ticket` is the message's, the message is dropped. If it is that of the upload's end, the upload
    /// is over, and the result is `Some` of the message's ticket, if that is still unanswered.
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
