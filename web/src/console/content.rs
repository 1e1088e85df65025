// SPDX-License-Identifier: Apache-2.0
//! The content of a body: what the producer has given its client, without compression and without Core's framing.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf, Bytes};
use flate2::{Decompress, FlushDecompress, Status};
use hind_model::management::{Cause, Fault, Resource};
use hind_model::protocol::{CoreText, INFLATED_MAX};

use super::context::invalid;
use super::record::Record;
use crate::broker::Management;

/// One step inflates at most this many bytes.
const STEP: usize = 128 * 1024;

/// How the content is encoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    Bytes,
    /// UTF-8.
    Text,
    /// Java's serialisation.
    Object,
    CoreMap,
    CoreStream,
    /// The `amqp-value` or `amqp-sequence` sections.
    Amqp,
}

/// How the bytes that `browseMessageBody` returns become the content.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub format: Format,
    pub is_compressed: bool,
    /// The stored size in bytes.
    size: u64,
    /// Bytes before the content, after inflation.
    prefix: usize,
}

impl Layout {
    /// The layout of a result of `browseMessage` or `browseMessages`.
    pub fn of(message: &Record) -> Self {
        let (format, size) = match (message.number("amqpBodySize"), message.number("type")) {
            (0, 2) => (Format::Object, "bodySize"),
            (0, 3) => (Format::Text, "bodySize"),
            (0, 5) => (Format::CoreMap, "bodySize"),
            (0, 6) => (Format::CoreStream, "bodySize"),
            (0, _) => (Format::Bytes, "bodySize"),
            _ => (Format::Amqp, "amqpBodySize"),
        };
        let (size, is_compressed) = (message.number(size), message.flag("compressed"));
        // Core puts a length before an object; several AMQP data sections are stored without one.
        let has_length = || {
            let length = beginning(message).try_get_u32().map(|it| u64::from(it) + 4);
            is_compressed || message.flag("large") || length == Ok(size)
        };
        Self {
            format,
            is_compressed,
            size,
            prefix: 4 * usize::from(format == Format::Object && has_length()),
        }
    }

    /// The same body as it is stored.
    pub fn stored(self) -> Self {
        Self {
            format: Format::Bytes,
            is_compressed: false,
            prefix: 0,
            ..self
        }
    }

    /// The size of the content in bytes, if it is known without reading it.
    pub fn size(self) -> Option<u64> {
        (!self.is_compressed).then(|| self.size.saturating_sub(self.prefix as u64))
    }
}

/// The stored bytes that a result of `browseMessage` or `browseMessages` includes.
fn beginning(message: &Record) -> Bytes {
    let is_typed = message.number("amqpBodySize") > 0;
    decoded(message, if is_typed { "amqpBody" } else { "body" })
}

fn decoded(record: &Record, member: &str) -> Bytes {
    let text = record.0.get(member).and_then(|it| it.as_text());
    let bytes = STANDARD.decode(text.unwrap_or_default());
    bytes.unwrap_or_default().into()
}

/// Reads the content of one message in parts. It holds one part of the stored body and one of the content.
#[derive(Debug)]
pub struct Content {
    layout: Layout,
    id: u64,
    /// Where a search has found the message; otherwise empty.
    position: String,
    /// The stored bytes that have been fetched, and those of them that are not decoded yet.
    offset: u64,
    input: Bytes,
    inflater: Option<Decompress>,
    /// The inflater may hold more output.
    has_output: bool,
    /// A compressed text is UTF-16.
    text: Option<CoreText>,
    is_at_end: bool,
}

impl Content {
    /// A reader that has fetched nothing.
    pub fn new(layout: Layout, id: u64, position: String) -> Self {
        let is_utf16 = layout.is_compressed && layout.format == Format::Text;
        Self {
            layout,
            id,
            position,
            offset: 0,
            input: Bytes::new(),
            inflater: layout.is_compressed.then(|| Decompress::new(true)),
            has_output: false,
            text: is_utf16.then(CoreText::default),
            is_at_end: layout.size == 0,
        }
    }

    /// A reader that starts with the bytes in a result of `browseMessage` or `browseMessages`.
    pub fn begun(message: &Record, layout: Layout) -> Self {
        let mut content = Self::new(
            layout,
            message.number("messageID"),
            message.text("position"),
        );
        content.supply(beginning(message));
        content
    }

    /// The bytes that have been fetched or, if that is more, inflated.
    pub fn processed(&self) -> u64 {
        self.offset
            .max(self.inflater.as_ref().map_or(0, Decompress::total_out))
    }

    /// Whether the whole content has been read.
    pub fn is_at_end(&self) -> bool {
        self.is_at_end
    }

    /// The next part, which may be empty; `None` after the last.
    ///
    /// # Errors
    /// The user may not read the body, the message has left the queue, or its body is damaged.
    pub async fn next(
        &mut self,
        management: Management<'_>,
        queue: &Resource,
    ) -> Result<Option<Bytes>, Fault> {
        if self.is_at_end {
            return Ok(None);
        }
        if self.input.is_empty() && !self.has_output && self.offset < self.layout.size {
            let with = vec![
                self.id.into(),
                self.offset.into(),
                self.position.as_str().into(),
            ];
            let parts = management.invoke(queue, "browseMessageBody", with).await?;
            let part = Record::items(&parts).pop().map(|it| decoded(&it, "body"));
            let Some(part) = part.filter(|part| !part.is_empty()) else {
                let text = format!("Message {} is not on the queue any more.", self.id);
                return Err(Fault::new(Cause::NoResource, text));
            };
            self.supply(part);
        }
        self.decode().map(Some)
    }

    /// The next part of what has been fetched.
    ///
    /// # Errors
    /// The body is not compressed as it claims.
    pub fn decode(&mut self) -> Result<Bytes, Fault> {
        let is_fetched = self.offset >= self.layout.size;
        let mut part = match &mut self.inflater {
            _ if self.is_at_end => Bytes::new(),
            Some(inflater) => {
                let (mut part, before) = (Vec::with_capacity(STEP), inflater.total_in());
                let status = inflater.decompress_vec(&self.input, &mut part, FlushDecompress::None);
                let status = status.map_err(|_| not_inflated("it is not a valid zlib stream"))?;
                let consumed = (inflater.total_in() - before) as usize;
                self.input.advance(consumed);
                self.has_output = part.len() == part.capacity();
                self.is_at_end = status == Status::StreamEnd;
                let is_stuck = consumed == 0 && part.is_empty() && !self.is_at_end;
                if is_stuck && (is_fetched || !self.input.is_empty()) {
                    return Err(not_inflated("it is truncated"));
                }
                if inflater.total_out() > INFLATED_MAX {
                    return Err(not_inflated("it inflates to over 2 GiB"));
                }
                part.into()
            }
            None => {
                self.is_at_end = is_fetched;
                std::mem::take(&mut self.input)
            }
        };
        let skipped = self.layout.prefix.min(part.len());
        self.layout.prefix -= skipped;
        part.advance(skipped);
        let Some(text) = &mut self.text else {
            return Ok(part);
        };
        let part = text.push(&part);
        match text.is_malformed() {
            true => Err(not_inflated("it does not hold a text")),
            false => Ok(part),
        }
    }

    fn supply(&mut self, stored: Bytes) {
        self.offset += stored.len() as u64;
        self.input = stored;
    }
}

fn not_inflated(why: &str) -> Fault {
    invalid(format!(
        "The body is marked as compressed, but {why}. It can be downloaded as it is stored."
    ))
}
