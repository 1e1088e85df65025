// SPDX-License-Identifier: Apache-2.0
//! Finds the frames in a stream of bytes, and turns them into commands.

use bytes::{Buf, Bytes, BytesMut};

use super::cache::{ReceiveCache, RecentStrings};
use super::command::Command;
use super::malformed::Malformed;
use super::message::{Message, MessageKind};
use super::reader::{Bits, ReadState, Reader};
use super::structure::Structure;
use super::wire_format::WireFormat;

/// What a peer may make a [`Decoder`] hold, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The longest frame, not counting content that is streamed.
    pub buffered: usize,
    /// A message's content of at least this length is streamed. With `usize::MAX`, none is.
    pub stream_from: usize,
    /// The size of the marshalling cache's entries together.
    pub cache: usize,
}

/// One step of decoding.
///
/// A message with long content arrives as `MessageStart`, any number of `Content`, and `MessageEnd`, with nothing between them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Decoded {
    /// A whole command.
    Command(Command),
    /// The fields of a message that precede its content; the others have their defaults. In particular, `properties` and
    /// `compressed` are not known yet.
    MessageStart {
        /// The fields from `header` to `jms_type`.
        message: Message,
        /// The length of the content that follows, in bytes.
        content_length: usize,
    },
    /// The next part of the content. It is never empty.
    Content(Bytes),
    /// All fields of the message, with `content` set to `None`.
    MessageEnd(Message),
}

/// Decodes one direction of a connection.
///
/// It never reserves memory for a declared length, and refuses a frame as soon as it is known to exceed the [`Limits`].
#[derive(Debug)]
pub struct Decoder {
    state: ReadState,
    /// The input must be this long before another attempt can succeed.
    needed: usize,
    streamed: Option<Box<Streamed>>,
}

/// A message whose content is being streamed.
#[derive(Debug)]
struct Streamed {
    message: Message,
    content_left: usize,
    /// The length of the fields after the content, if the frame has a size prefix.
    tail_length: Option<usize>,
    /// The length of the fields before the content.
    head_length: usize,
    bits: Vec<u8>,
    bits_read: usize,
}

impl Default for Decoder {
    fn default() -> Self {
        Self::new(WireFormat::INITIAL)
    }
}

impl Decoder {
    /// A decoder with an empty marshalling cache.
    pub fn new(format: WireFormat) -> Self {
        let state = ReadState {
            format,
            cache: ReceiveCache::new(format.cache_size),
            cache_limit: 0,
            strings: RecentStrings::default(),
        };
        Self {
            state,
            needed: 0,
            streamed: None,
        }
    }

    /// Decodes a frame with a size prefix that holds any structure, in a loose `format`.
    pub(crate) fn structure<T: Structure>(format: WireFormat, frame: &[u8]) -> Option<T> {
        let ([.., type_id], fields) = frame.split_first_chunk::<5>()?;
        let mut state = Self::new(format).state;
        T::read_fields(*type_id, &mut Reader::new(fields, None, &mut state)).ok()
    }

    /// Takes the next step off the front of `input`, or returns `None` if more input is needed.
    ///
    /// # Errors
    /// The input is malformed or exceeds a limit. The decoder must not be used again.
    pub fn decode(
        &mut self,
        input: &mut BytesMut,
        limits: Limits,
    ) -> Result<Option<Decoded>, Malformed> {
        if input.len() < self.needed {
            return Ok(None);
        }
        self.needed = 0;
        self.state.cache_limit = limits.cache;
        let decoded = match self.streamed.take() {
            None => self.frame(input, limits),
            Some(streamed) => self.continue_message(streamed, input, limits),
        };
        self.state.cache.commit();
        decoded
    }

    fn frame(
        &mut self,
        input: &mut BytesMut,
        limits: Limits,
    ) -> Result<Option<Decoded>, Malformed> {
        let (prefix, size) = match input.first_chunk().copied().map(i32::from_be_bytes) {
            _ if !self.state.format.size_prefix => (0, None),
            Some(size @ 1..) => (4, Some(size as usize)),
            Some(size) => return Err(Malformed::Length(size)),
            None => return Ok(None),
        };
        let Some(&type_id) = input.get(prefix) else {
            return Ok(None);
        };
        let may_stream = size.unwrap_or(i32::MAX as usize) > limits.stream_from;
        if may_stream && MessageKind::of(type_id).is_some() {
            let read = |reader: &mut Reader<'_>| read_head(reader).map(|(_, length)| length);
            let Some((content_length, head_length)) =
                self.measure(input, prefix, Bits::default(), size, limits.buffered, read)?
            else {
                return Ok(None);
            };
            if content_length >= limits.stream_from.max(1) {
                input.advance(prefix);
                return self
                    .start_message(input, head_length, size, limits)
                    .map(Some);
            }
        }
        let length = match size {
            Some(size) => size,
            None => match self.measure(
                input,
                0,
                Bits::default(),
                None,
                limits.buffered,
                read_command,
            )? {
                Some((_, length)) => length,
                None => return Ok(None),
            },
        };
        within(length, limits.buffered)?;
        if input.len() < prefix + length {
            self.needed = prefix + length;
            return Ok(None);
        }
        let frame = input.split_to(prefix + length).freeze();
        let command = read_command(&mut Reader::new(
            &frame[prefix..],
            Some(&frame),
            &mut self.state,
        ))?;
        Ok(Some(Decoded::Command(command)))
    }

    /// Tries `read` on the input after `skip` bytes, without consuming it or changing the cache. Returns the result and the
    /// number of bytes read, or `None` if more input is needed. `size` is the length of the frame, if known.
    fn measure<T>(
        &mut self,
        input: &[u8],
        skip: usize,
        bits: Bits<'_>,
        size: Option<usize>,
        limit: usize,
        read: impl FnOnce(&mut Reader<'_>) -> Result<T, Malformed>,
    ) -> Result<Option<(T, usize)>, Malformed> {
        let size = size.unwrap_or(usize::MAX);
        let available = (input.len() - skip).min(size).min(limit);
        let mut reader = Reader::new(&input[skip..skip + available], None, &mut self.state);
        reader.bits = bits;
        let result = read(&mut reader);
        let (length, missing) = (available - reader.remaining(), reader.missing());
        self.state.cache.roll_back();
        match result {
            Ok(value) => Ok(Some((value, length))),
            Err(Malformed::Truncated) if missing > 0 && available + missing <= size => {
                within(available + missing, limit)?;
                self.needed = skip + available + missing;
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    fn start_message(
        &mut self,
        input: &mut BytesMut,
        head_length: usize,
        size: Option<usize>,
        limits: Limits,
    ) -> Result<Decoded, Malformed> {
        let mut reader = Reader::new(&input[..head_length], None, &mut self.state);
        let (message, content_length) = read_head(&mut reader)?;
        let tail_length = size.map(|size| size.checked_sub(head_length + content_length));
        let tail_length = tail_length
            .map(|length| length.ok_or(Malformed::Truncated))
            .transpose()?;
        within(head_length + tail_length.unwrap_or(0), limits.buffered)?;
        self.streamed = Some(Box::new(Streamed {
            message: message.clone(),
            content_left: content_length,
            tail_length,
            head_length,
            bits: reader.bits.bytes.to_vec(),
            bits_read: reader.bits.read,
        }));
        input.advance(head_length);
        Ok(Decoded::MessageStart {
            message,
            content_length,
        })
    }

    fn continue_message(
        &mut self,
        mut streamed: Box<Streamed>,
        input: &mut BytesMut,
        limits: Limits,
    ) -> Result<Option<Decoded>, Malformed> {
        if streamed.content_left > 0 {
            let length = streamed.content_left.min(input.len());
            streamed.content_left -= length;
            self.streamed = Some(streamed);
            return Ok((length > 0).then(|| Decoded::Content(input.split_to(length).freeze())));
        }
        let length = match streamed.tail_length {
            Some(length) => Some(length),
            None => self.measure_tail(&streamed, input, limits)?,
        };
        let Some(length) = length.filter(|length| *length <= input.len()) else {
            self.streamed = Some(streamed);
            return Ok(None);
        };
        let tail = input.split_to(length).freeze();
        let Streamed {
            mut message,
            bits,
            bits_read,
            ..
        } = *streamed;
        let mut reader = Reader::new(&tail, Some(&tail), &mut self.state);
        reader.bits = Bits {
            bytes: &bits,
            read: bits_read,
        };
        message.read_tail(&mut reader)?;
        Ok(Some(Decoded::MessageEnd(message)))
    }

    /// The length of the fields after the content, in a frame without a size prefix.
    fn measure_tail(
        &mut self,
        streamed: &Streamed,
        input: &[u8],
        limits: Limits,
    ) -> Result<Option<usize>, Malformed> {
        let bits = Bits {
            bytes: &streamed.bits,
            read: streamed.bits_read,
        };
        let limit = limits.buffered.saturating_sub(streamed.head_length);
        let mut message = Message {
            kind: streamed.message.kind,
            ..Message::default()
        };
        let measured = self.measure(input, 0, bits, None, limit, |reader| {
            message.read_tail(reader)
        })?;
        Ok(measured.map(|((), length)| length))
    }
}

fn read_command(reader: &mut Reader<'_>) -> Result<Command, Malformed> {
    let type_id = reader.start()?;
    Command::read_fields(type_id, reader)
}

/// Reads a message frame up to its content, and the content's length.
fn read_head(reader: &mut Reader<'_>) -> Result<(Message, usize), Malformed> {
    let type_id = reader.start()?;
    let message = Message::read_head(type_id, reader)?;
    Ok((message, reader.byte_count()?.unwrap_or(0)))
}

fn within(length: usize, limit: usize) -> Result<(), Malformed> {
    if length > limit {
        return Err(Malformed::FrameTooLong { length, limit });
    }
    Ok(())
}
