// SPDX-License-Identifier: Apache-2.0
//! An incoming large message, whose body is streamed to a file as its transfers arrive.

pub(crate) mod streamed;

use bytes::{Bytes, BytesMut};
use hind_model::command::Send;
use hind_model::id::{SessionId, UploadId};
use hind_model::message::Message;
use hind_model::protocol::UploadWindow;

use crate::context::Context;
use crate::convert::{InvalidMessage, Target};
use crate::ticket::Request;
use crate::tunnel::{self, arriving::Arriving};
use crate::upload::streamed::Streamed;

/// A message whose body goes to a file while it arrives.
#[derive(Debug)]
pub(crate) struct Upload {
    pub window: UploadWindow,
    is_durable: bool,
    encoding: Encoding,
}

/// What separates the body from the bytes around it.
#[derive(Debug)]
enum Encoding {
    Amqp(Box<Streamed>),
    Core(Arriving),
}

impl Upload {
    /// Starts an upload from the first bytes of a message. `None`: the body has not begun, or cannot be streamed.
    ///
    /// # Errors
    /// The sections before the body are malformed, or the message has no address.
    pub fn begin(
        received: &mut BytesMut,
        target: &Target,
        tunnelled: Option<tunnel::Decoder>,
        id: UploadId,
        session: SessionId,
        request: Request,
        cx: &mut Context<'_>,
    ) -> Result<Option<Box<Self>>, InvalidMessage> {
        let begun = match tunnelled {
            None => Streamed::begin(received, target, cx.options, cx.now)?
                .map(|(it, rest)| (Encoding::Amqp(Box::new(it)), rest)),
            Some(core) if core.format == tunnel::LARGE => {
                Arriving::begin(core.tunnelling, received, target, &mut cx.out.scratch)?
                    .map(|(it, rest)| (Encoding::Core(it), rest))
            }
            // Its properties follow its body.
            Some(_) => None,
        };
        let Some((mut encoding, rest)) = begun else {
            return Ok(None);
        };
        let (message, routing) = match &mut encoding {
            Encoding::Amqp(it) => (&it.message, it.routing),
            Encoding::Core(it) => {
                let (message, routing) = it.head();
                (&*message, *routing)
            }
        };
        let window = UploadWindow::new(id);
        let ticket = Some(request.ticket());
        cx.submit(match target {
            // The message's own address is not where it is stored.
            Target::Within(node) => {
                let probe = Message::new(node.address.clone(), message.kind, Bytes::new());
                window.begin(session, &probe, routing, ticket)
            }
            _ => window.begin(session, message, routing, ticket),
        });
        let mut upload = Box::new(Self {
            window,
            is_durable: message.durable,
            encoding,
        });
        upload.append(rest, cx);
        Ok(Some(upload))
    }

    /// Appends the payload of a transfer. `false`: the message has too many sections, or too many bytes after them.
    pub fn append(&mut self, payload: Bytes, cx: &mut Context<'_>) -> bool {
        let content = |part| cx.submit(self.window.append(part));
        match &mut self.encoding {
            Encoding::Amqp(it) => it.append(payload, content),
            Encoding::Core(it) => it.append(payload, content),
        }
    }

    /// The bytes that stay in memory until the upload ends.
    pub fn held(&self) -> usize {
        match &self.encoding {
            Encoding::Amqp(it) => it.held(),
            Encoding::Core(it) => it.held(),
        }
    }

    /// Ends the upload after the last transfer.
    pub fn end(&mut self, request: Request, is_transacted: bool, cx: &mut Context<'_>) {
        let durable = self.is_durable || is_transacted;
        cx.submit(self.window.end(durable, request.ticket()));
    }

    /// Whether the last body section is complete, and the bytes after it are valid sections.
    pub fn is_whole(&self) -> bool {
        match &self.encoding {
            Encoding::Amqp(it) => it.is_whole(),
            Encoding::Core(it) => it.is_whole() && it.has_content,
        }
    }

    /// Aborts the upload; the engine deletes the file.
    pub fn abort(&self, cx: &mut Context<'_>) {
        cx.submit(self.window.abort());
    }

    /// The command that sends the message, once its body is on disk.
    pub fn finish(self) -> Send {
        let (message, routing) = match self.encoding {
            Encoding::Amqp(it) => {
                let routing = it.routing;
                (it.finish(), routing)
            }
            Encoding::Core(it) => it.finish(),
        };
        Send {
            routing,
            message: message.into(),
            retain: false,
            packet: None,
            transaction: None,
            upload: Some(self.window.id()),
            ticket: None,
        }
    }
}
