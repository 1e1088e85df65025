// SPDX-License-Identifier: Apache-2.0
//! Turns commands into frames.

use bytes::{Bytes, BytesMut};
use hind_model::value::put::Put;
use smallvec::SmallVec;

use super::cache::SendCache;
use super::structure::Structure;
use super::wire_format::WireFormat;
use super::writer::{Content, Writer};

/// Encodes the commands of one direction of a connection.
///
/// Frames must be sent in the order in which they were encoded, and none may be left out, because they refer to each other
/// through the marshalling cache. Encoding cannot fail: a string is cut at 32,766 bytes and an array at 32,767 elements, which is
/// all that the format holds.
#[derive(Debug)]
pub struct Encoder {
    format: WireFormat,
    cache: SendCache,
    /// The length of the last boolean stream, for frames with an odd and an even type id. The stream precedes the fields but is
    /// known only after them; a right guess saves moving the fields. Dispatches (21) and responses (30) each get a slot.
    stream_lengths: [usize; 2],
}

impl Default for Encoder {
    fn default() -> Self {
        Self::new(WireFormat::INITIAL)
    }
}

impl Encoder {
    /// The longest content of a message, in bytes. It leaves 64 MiB of the 31-bit frame size for the other fields.
    pub const CONTENT_MAX: u32 = i32::MAX as u32 - (64 << 20);

    /// An encoder with an empty marshalling cache.
    pub fn new(format: WireFormat) -> Self {
        Self {
            format,
            cache: SendCache::new(format.cache_size),
            stream_lengths: [0; 2],
        }
    }

    /// The format of the frames.
    pub fn format(&self) -> WireFormat {
        self.format
    }

    /// Appends the frame of a [`Command`](super::Command), or of any structure that is one of its variants.
    pub fn encode(&mut self, command: &impl Structure, out: &mut BytesMut) {
        self.frame(command, Content::Inline, out);
    }

    /// Appends the frame of a message or a dispatch up to the message's content, and returns the rest of the frame. The caller
    /// sends exactly `content_length` bytes between the two; the message's own `content` is ignored.
    ///
    /// # Panics
    /// The command contains no message, or `content_length` exceeds [`CONTENT_MAX`](Self::CONTENT_MAX).
    pub fn encode_around(
        &mut self,
        command: &impl Structure,
        content_length: u32,
        out: &mut BytesMut,
    ) -> Bytes {
        assert!(
            content_length <= Self::CONTENT_MAX,
            "the content fits a frame"
        );
        let at = self.frame(command, Content::Supplied(content_length), out);
        let at = at.expect("the command contains a message");
        let tail = Bytes::copy_from_slice(&out[at..]);
        out.truncate(at);
        tail
    }

    /// Appends a frame. Returns the offset in `out` at which supplied content belongs.
    fn frame(
        &mut self,
        command: &impl Structure,
        content: Content,
        out: &mut BytesMut,
    ) -> Option<usize> {
        let (start, type_id) = (out.len(), command.type_id());
        if self.format.size_prefix {
            out.put_u32(0);
        }
        out.put_u8(type_id);
        let has_stream = self.format.tight && type_id != 0;
        let guess = &mut self.stream_lengths[usize::from(type_id % 2)];
        let gap = out.len()..out.len() + if has_stream { *guess } else { 0 };
        out.resize(gap.end, 0);

        let mut writer = Writer::new(out, self.format, &mut self.cache, content);
        command.write_fields(&mut writer);
        let (bits, written) = (writer.take_bits(), writer.content);
        let after_content = match written {
            Content::SuppliedAt(at) => Some(out.len() - at),
            Content::Inline | Content::Supplied(_) => None,
        };
        if has_stream {
            let stream = boolean_stream(bits);
            *guess = stream.len();
            replace(out, gap, &stream);
        }
        if self.format.size_prefix {
            let supplied = if let Content::Supplied(length) = content {
                length
            } else {
                0
            };
            let size = (out.len() - start - 4) as u32 + supplied;
            out[start..start + 4].copy_from_slice(&size.to_be_bytes());
        }
        after_content.map(|length| out.len() - length)
    }
}

/// Puts the length in front of the bits.
fn boolean_stream(mut bits: SmallVec<[u8; 32]>) -> SmallVec<[u8; 32]> {
    let [high, low] = (bits.len() as u16).to_be_bytes();
    match bits.len() {
        0..64 => bits.insert(0, low),
        64..256 => bits.insert_from_slice(0, &[0xc0, low]),
        _ => bits.insert_from_slice(0, &[0x80, high, low]),
    }
    bits
}

/// Replaces a range of `out`, and moves what follows if the lengths differ.
fn replace(out: &mut BytesMut, range: std::ops::Range<usize>, bytes: &[u8]) {
    let (old_length, end) = (out.len(), range.start + bytes.len());
    if end != range.end {
        let new_length = old_length - range.end + end;
        out.resize(old_length.max(new_length), 0);
        out.copy_within(range.end..old_length, end);
        out.truncate(new_length);
    }
    out[range.start..end].copy_from_slice(bytes);
}
