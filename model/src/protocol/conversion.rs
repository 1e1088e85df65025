// SPDX-License-Identifier: Apache-2.0
//! Converts a body for one consumer while it streams: inflation, and transcoding to the consumer's protocol.
//!
//! Every protocol states the length of a body before its first byte, so the body is read twice: the first pass measures
//! and validates the result, and the second produces it. Each pass works in steps of at most [`STEP`] bytes, and each step
//! waits for an [`Event::Window`](crate::event::Event::Window). That bounds the work of one call, and stops the conversion
//! while the consumer's socket is full.
//!
//! Converting at delivery keeps the stored form independent of these rules.

use std::fmt;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use flate2::{Decompress, DecompressError, FlushDecompress, Status};

use crate::command::DownloadCommand;
use crate::event::Delivery;
use crate::id::LargeId;
use crate::message::content::{COMPRESSED, LARGE_SIZE};
use crate::message::properties::TEXT_IS_NULL;
use crate::message::{Body, Kind, LargeBody, Message, Value};

/// One step reads at most this many bytes, and inflates at most as many.
const STEP: usize = 128 * 1024;

/// The longest body that is inflated, in bytes. Artemis inflates into one Java array, which has the same limit.
pub const INFLATED_MAX: u64 = 2 << 30;

/// Rewrites a body in the encoding of a consumer's protocol, with bounded memory.
///
/// It receives the whole body through [`measure`](Self::measure), then one call of [`rewind`](Self::rewind), then the body
/// again through [`convert`](Self::convert), in at least one part.
pub trait Transcoder: Send + fmt::Debug {
    /// Takes the next part in the first pass. `false`: the body does not have the expected format.
    fn measure(&mut self, part: &[u8]) -> bool;

    /// Ends the first pass. `None`: the body does not have the expected format.
    fn rewind(&mut self) -> Option<Measured>;

    /// Converts the next part in the second pass.
    fn convert(&mut self, part: Bytes) -> Bytes;
}

/// The result of a [`Transcoder`]'s first pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Measured {
    /// The type of the converted message.
    pub kind: Kind,
    /// The length of the converted body, in bytes.
    pub length: u64,
    /// The message is a text message without a text.
    pub is_null: bool,
}

/// Why a compressed body is delivered as it is stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InflationFailure {
    /// It is not a complete zlib stream with a correct checksum.
    Corrupt(ZlibError),
    /// It inflates to more than [`INFLATED_MAX`] bytes.
    TooLong,
}

impl fmt::Display for InflationFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Corrupt(error) => write!(f, "its body is not a valid zlib stream: {error}"),
            Self::TooLong => write!(f, "its body inflates to over {} GiB", INFLATED_MAX >> 30),
        }
    }
}

/// What is wrong with a zlib stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ZlibError {
    /// The header, the compressed data or the checksum is invalid. The decoder does not report which.
    Invalid {
        /// How many bytes of the stream the decoder had read when it failed.
        offset: u64,
    },
    /// It was compressed with a preset dictionary.
    NeedsDictionary,
    /// It ends before its last block or its checksum.
    Truncated,
}

impl ZlibError {
    fn new(error: &DecompressError, offset: u64) -> Self {
        match error.needs_dictionary() {
            Some(_) => Self::NeedsDictionary,
            None => Self::Invalid { offset },
        }
    }
}

impl fmt::Display for ZlibError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid { offset } => {
                write!(f, "invalid data or checksum in the first {offset} bytes")
            }
            Self::NeedsDictionary => f.write_str("it needs a preset dictionary"),
            Self::Truncated => f.write_str("it is truncated"),
        }
    }
}

/// One pass over a stored body, which inflates it if it is compressed.
#[derive(Debug)]
struct Reader {
    inflater: Option<Decompress>,
    inflated_max: u64,
    /// Bytes that have been read and not processed.
    input: Bytes,
    /// Bytes of the file that have not been read.
    unread: u64,
    is_at_end: bool,
}

impl Reader {
    fn new(body: &Body, inflates: bool) -> Self {
        Self {
            inflater: inflates.then(|| Decompress::new(true)),
            inflated_max: INFLATED_MAX,
            input: body.inline().cloned().unwrap_or_default(),
            unread: body.in_file(),
            is_at_end: false,
        }
    }

    /// The next part, which may be empty. So may the window, which then answers [`DownloadCommand::Resume`].
    fn step(&mut self, window: Bytes) -> Result<Bytes, InflationFailure> {
        if !window.is_empty() {
            self.unread = self.unread.saturating_sub(window.len() as u64);
            self.input = window;
        }
        let taken = self.input.len().min(STEP);
        let Some(inflater) = &mut self.inflater else {
            self.is_at_end = self.unread == 0 && taken == self.input.len();
            return Ok(self.input.split_to(taken));
        };
        let (mut part, before) = (Vec::with_capacity(STEP), inflater.total_in());
        let status = inflater
            .decompress_vec(&self.input[..taken], &mut part, FlushDecompress::None)
            .map_err(|error| {
                InflationFailure::Corrupt(ZlibError::new(&error, inflater.total_in()))
            })?;
        let consumed = (inflater.total_in() - before) as usize;
        self.input.advance(consumed);
        self.is_at_end = status == Status::StreamEnd;
        if !self.is_at_end && consumed == 0 && part.is_empty() {
            return Err(InflationFailure::Corrupt(ZlibError::Truncated));
        }
        if inflater.total_out() > self.inflated_max {
            return Err(InflationFailure::TooLong);
        }
        Ok(part.into())
    }
}

/// What a step of a [`Conversion`] has produced.
#[derive(Debug)]
pub(super) enum Step {
    /// The first pass continues.
    Measuring,
    /// The first pass has ended, possibly before the end of the file, and the second starts at its beginning.
    Measured(Option<InflationFailure>),
    /// The next part of the converted body, which may be empty.
    Part(Bytes),
}

/// The state of both passes over one body.
///
/// A body that cannot be transcoded is delivered as bytes. One that cannot be inflated is delivered as it is stored and
/// keeps the property [`COMPRESSED`]. So every conversion ends in a delivery.
#[derive(Debug)]
pub(super) struct Conversion {
    reader: Reader,
    transcoder: Option<Box<dyn Transcoder>>,
    /// The transcoder has rejected the body.
    is_rejected: bool,
    /// The delivery as the consumer receives it; known after the first pass.
    converted: Option<Delivery>,
}

impl Conversion {
    pub fn new(message: &Message, transcoder: Option<Box<dyn Transcoder>>) -> Self {
        Self {
            reader: Reader::new(&message.body, message.is_compressed()),
            transcoder,
            is_rejected: false,
            converted: None,
        }
    }

    pub fn converted(&self) -> Option<&Delivery> {
        self.converted.as_ref()
    }

    /// The command that brings the window for the next step.
    pub fn request(&self) -> DownloadCommand {
        match self.reader.input.is_empty() && self.reader.unread > 0 {
            true => DownloadCommand::Next,
            false => DownloadCommand::Resume,
        }
    }

    pub fn step(&mut self, window: Bytes, delivery: &Delivery) -> Step {
        let part = self.reader.step(window);
        if self.converted.is_some() {
            let part = part.expect("the first pass has inflated the same bytes");
            return Step::Part(match &mut self.transcoder {
                Some(transcoder) => transcoder.convert(part),
                None => part,
            });
        }
        let inflates = self.reader.inflater.is_some();
        let part = match part {
            Ok(_) if inflates && is_declared_too_long(&delivery.message) => {
                return self.rewind(delivery, Some(InflationFailure::TooLong));
            }
            Ok(part) => part,
            Err(failure) => return self.rewind(delivery, Some(failure)),
        };
        if self
            .transcoder
            .take_if(|transcoder| !transcoder.measure(&part))
            .is_some()
        {
            self.is_rejected = true;
        }
        match self.reader.is_at_end || (self.is_rejected && !inflates) {
            true => self.rewind(delivery, None),
            false => Step::Measuring,
        }
    }

    /// Ends the first pass.
    fn rewind(&mut self, delivery: &Delivery, failure: Option<InflationFailure>) -> Step {
        let stored = &*delivery.message;
        let inflater = self.reader.inflater.as_ref().filter(|_| failure.is_none());
        let inflated = inflater.map(Decompress::total_out);
        let transcoder = self.transcoder.as_mut().filter(|_| failure.is_none());
        let measured = transcoder.and_then(|transcoder| transcoder.rewind());
        if measured.is_none() {
            self.is_rejected |= self.transcoder.take().is_some() || failure.is_some();
        }
        let measured = measured.unwrap_or(Measured {
            kind: match self.is_rejected && stored.kind != Kind::Default {
                true => Kind::Bytes,
                false => stored.kind,
            },
            length: inflated.unwrap_or(stored.body.len()),
            is_null: false,
        });
        self.reader = Reader::new(&stored.body, inflated.is_some());
        self.converted = Some(Delivery {
            message: Arc::new(converted(stored, measured, inflated.is_some())),
            ..delivery.clone()
        });
        Step::Measured(failure)
    }
}

/// Whether the producer's own figure is above the limit, which saves inflating up to it.
fn is_declared_too_long(message: &Message) -> bool {
    let declared = message.properties.get(LARGE_SIZE);
    matches!(declared, Some(Value::Long(size)) if size > INFLATED_MAX.cast_signed())
}

/// The message as its consumer receives it. Its body only states a length and names no file.
fn converted(stored: &Message, measured: Measured, is_inflated: bool) -> Message {
    let mut message = stored.clone();
    message.kind = measured.kind;
    message.body = match measured.length {
        0 => Body::default(),
        size => Body::Large(LargeBody {
            id: LargeId(0),
            size,
        }),
    };
    if is_inflated {
        // A consumer that forwarded the property would make Core clients inflate the body again.
        let mut properties = stored.properties.without(&[COMPRESSED]);
        if measured.is_null {
            properties.push(TEXT_IS_NULL, Value::Null);
        }
        message.properties = properties.finish();
    }
    message
}

#[cfg(test)]
mod tests;
