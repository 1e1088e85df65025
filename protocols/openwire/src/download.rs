// SPDX-License-Identifier: Apache-2.0
//! Outgoing messages whose body is read from a file, or converted, while their frame is sent.

use bytes::Bytes;
use hind_model::command::Command;
use hind_model::event::Delivery;
use hind_model::id::DownloadId;
use hind_model::message::{Kind, Message};
use hind_model::protocol::{self, Outbound};

use crate::codec::{Encoder, MessageDispatch};
use crate::convert;
use crate::convert::zlib::{Deflater, STEP};

/// One dispatch that is sent in windows. No other frame may be encoded once it [has begun](Self::has_begun).
#[derive(Debug)]
pub(crate) struct Download {
    id: DownloadId,
    source: protocol::Download,
    /// The frame without its content.
    dispatch: MessageDispatch,
    compression: Compression,
    deflater: Option<Box<Deflater>>,
    /// The end of the frame, once its head has been written.
    tail: Option<Bytes>,
}

/// A frame states the length of its content first, so content that is compressed is produced twice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Compression {
    Off,
    /// The first time, which has given this many bytes so far.
    Measuring(u64),
    /// The second time, which gives this many bytes.
    Sending(u64),
}

/// The state of a [`Download`] after a window.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Progress {
    Continues,
    /// The frame is complete.
    Sent,
    /// The content does not fit a frame. Nothing was written.
    TooLong,
}

impl Download {
    /// Whether the body of a message is sent in windows.
    pub fn is_needed(message: &Message) -> bool {
        message.body.large().is_some()
            || message.is_compressed()
            || (message.body.len() > STEP as u64 && convert::is_compressed(message))
    }

    /// Starts to read the body. The message in `dispatch` is the [`envelope`](convert::envelope) of `delivery`.
    pub fn start(
        id: DownloadId,
        delivery: Delivery,
        dispatch: MessageDispatch,
        version: u8,
        commands: &mut Vec<Command>,
    ) -> Self {
        Self {
            id,
            compression: match dispatch.message.as_ref().is_some_and(|it| it.compressed) {
                true => Compression::Measuring(0),
                false => Compression::Off,
            },
            source: source(id, delivery, version, commands),
            dispatch,
            deflater: None,
            tail: None,
        }
    }

    /// The delivery, with the message as it is stored.
    pub fn delivery(&self) -> &Delivery {
        &self.source.delivery
    }

    /// Whether an event with `id` belongs to this download.
    pub fn is(&self, id: DownloadId) -> bool {
        self.id == id
    }

    /// Whether a part of the frame has been written.
    pub fn has_begun(&self) -> bool {
        self.tail.is_some()
    }

    /// The command that cancels the download.
    pub fn close(&self) -> Command {
        self.source.close()
    }

    /// Handles the next window of the body.
    pub fn window(&mut self, window: Bytes, encoder: &mut Encoder, out: &mut Outbound) -> Progress {
        let Some(mut part) = self.source.convert(window, &mut out.commands) else {
            return Progress::Continues;
        };
        let is_first = self.source.pass(&part, &mut out.commands);
        let is_last = self.source.is_over();
        let (kind, mut length) = self.content();
        if length > u64::from(Encoder::CONTENT_MAX) {
            out.commands.push(self.close());
            return Progress::TooLong;
        }
        if length == 0 {
            self.compression = Compression::Off;
        }
        if is_first && self.compression != Compression::Off {
            self.deflater = Some(Box::new(Deflater::new(kind, length)));
        }
        if let Some(deflater) = &mut self.deflater {
            part = deflater.push(&part, is_last);
        }
        match self.compression {
            Compression::Off => {}
            Compression::Sending(compressed) => length = compressed,
            Compression::Measuring(before) => {
                let version = encoder.format().version;
                self.measured(before + part.len() as u64, version, &mut out.commands);
                return Progress::Continues;
            }
        }
        if is_first {
            self.write_head(kind, length as u32, encoder, out);
        }
        out.bytes.payload(&part);
        match self.tail.take_if(|_| is_last) {
            Some(tail) => {
                out.bytes.payload(&tail);
                Progress::Sent
            }
            None => Progress::Continues,
        }
    }

    /// The type of the content and its length before compression. They are known from the first part on.
    fn content(&self) -> (Kind, u64) {
        let (stored, converted) = (&self.delivery().message, &self.source.converted().message);
        let kind = match stored.jms_kind() {
            kind @ (Kind::Default | Kind::Bytes) => kind,
            _ => converted.kind,
        };
        (kind, converted.body.len())
    }

    /// Notes the compressed length so far, and starts again once that is complete.
    fn measured(&mut self, length: u64, version: u8, commands: &mut Vec<Command>) {
        self.compression = Compression::Measuring(length);
        if self.source.is_over() {
            // Content that does not shrink is sent as it is.
            self.compression = match length < self.content().1 {
                true => Compression::Sending(length),
                false => Compression::Off,
            };
            self.deflater = None;
            self.source = source(self.id, self.delivery().clone(), version, commands);
        }
    }

    fn write_head(&mut self, kind: Kind, length: u32, encoder: &mut Encoder, out: &mut Outbound) {
        if let Some(message) = &mut self.dispatch.message {
            message.kind = convert::message_kind(kind);
            message.compressed = self.compression != Compression::Off;
        }
        let head = out.bytes.head();
        self.tail = Some(match length {
            // A null text or object has no content, which differs from an empty one.
            0 => {
                encoder.encode(&self.dispatch, head);
                Bytes::new()
            }
            _ => encoder.encode_around(&self.dispatch, length, head),
        });
    }
}

/// Starts to read the content of a delivery.
fn source(
    id: DownloadId,
    delivery: Delivery,
    version: u8,
    commands: &mut Vec<Command>,
) -> protocol::Download {
    let message = &delivery.message;
    match (message.body.large(), convert::transcoder(message, version)) {
        (Some(body), None) if !message.is_compressed() => {
            protocol::Download::begin(id, delivery, body, commands)
        }
        (_, transcoder) => protocol::Download::converting(id, delivery, transcoder, commands),
    }
}

#[cfg(test)]
mod tests;
