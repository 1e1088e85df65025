// SPDX-License-Identifier: Apache-2.0
//! An incoming large message, whose body is streamed to a file as its transfers arrive.

pub(crate) mod section_boundaries;
pub(crate) mod streamed;

use bytes::{Bytes, BytesMut};
use hind_model::command::Send;
use hind_model::id::{SessionId, UploadId};
use hind_model::protocol::UploadWindow;

use crate::context::Context;
use crate::convert::{InvalidMessage, Target};
use crate::ticket::Request;
use crate::upload::streamed::Streamed;

/// A message whose body goes to a file while it arrives.
#[derive(Debug)]
pub(crate) struct Upload {
    pub window: UploadWindow,
    streamed: Streamed,
}

impl Upload {
    /// Starts an upload from the first bytes of a message. `None`: the body has not begun, or cannot be streamed.
    ///
    /// # Errors
    /// The sections before the body are malformed, or the message has no address.
    pub fn begin(
        received: &mut BytesMut,
        target: &Target,
        id: UploadId,
        session: SessionId,
        request: Request,
        cx: &mut Context<'_>,
    ) -> Result<Option<Box<Self>>, InvalidMessage> {
        let Some((streamed, rest)) = Streamed::begin(received, target, cx.options, cx.now)? else {
            return Ok(None);
        };
        let window = UploadWindow::new(id);
        let ticket = Some(request.ticket());
        cx.submit(window.begin(session, &streamed.message, streamed.routing, ticket));
        let mut upload = Box::new(Self { window, streamed });
        upload.append(rest, cx);
        Ok(Some(upload))
    }

    /// Appends the payload of a transfer. `false`: the message has too many sections, or too many bytes after them.
    pub fn append(&mut self, payload: Bytes, cx: &mut Context<'_>) -> bool {
        let content = |part| cx.submit(self.window.append(part));
        self.streamed.append(payload, content)
    }

    /// The bytes that stay in memory until the upload ends.
    pub fn held(&self) -> usize {
        self.streamed.held()
    }

    /// Ends the upload after the last transfer.
    pub fn end(&mut self, request: Request, is_transacted: bool, cx: &mut Context<'_>) {
        let durable = self.streamed.message.durable || is_transacted;
        cx.submit(self.window.end(durable, request.ticket()));
    }

    /// Whether the last body section is complete, and the bytes after it are valid sections.
    pub fn is_whole(&self) -> bool {
        self.streamed.is_whole()
    }

    /// Aborts the upload; the engine deletes the file.
    pub fn abort(&self, cx: &mut Context<'_>) {
        cx.submit(self.window.abort());
    }

    /// The command that sends the message, once its body is on disk.
    pub fn finish(self) -> Send {
        Send {
            routing: self.streamed.routing,
            message: self.streamed.finish().into(),
            retain: false,
            packet: None,
            transaction: None,
            upload: Some(self.window.id()),
            ticket: None,
        }
    }
}
