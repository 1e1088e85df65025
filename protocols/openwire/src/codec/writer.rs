// SPDX-License-Identifier: Apache-2.0
//! Writes the fields of one frame, in the tight or the loose encoding.

use bytes::{Bytes, BytesMut};
use smallvec::SmallVec;

use super::cache::{NOT_CACHED, SendCache};
use super::id::Cacheable;
use super::message::MessageKind;
use super::modified_utf8;
use super::structure::{Field, Slot, Structure};
use super::wire_format::WireFormat;

/// The longest string that every client reads, in bytes.
const STRING_MAX: u16 = 32_766;

/// Where the content of a frame's message comes from.
#[derive(Clone, Copy, Debug)]
pub(super) enum Content {
    /// From the message.
    Inline,
    /// The caller supplies this many bytes.
    Supplied(u32),
    /// The supplied bytes belong at this offset of the output.
    SuppliedAt(usize),
}

/// Appends the fields of one frame, and collects the boolean stream of a tight one.
#[derive(Debug)]
pub struct Writer<'a> {
    out: &'a mut BytesMut,
    format: WireFormat,
    cache: &'a mut SendCache,
    /// The complete words of the boolean stream, and the word that is being filled.
    bits: SmallVec<[u8; 32]>,
    word: u64,
    bit_count: u32,
    pub(super) content: Content,
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        out: &'a mut BytesMut,
        format: WireFormat,
        cache: &'a mut SendCache,
        content: Content,
    ) -> Self {
        Self {
            out,
            format,
            cache,
            bits: SmallVec::new(),
            word: 0,
            bit_count: 0,
            content,
        }
    }

    pub(super) fn version(&self) -> u8 {
        self.format.version
    }

    pub(super) fn has_stack_traces(&self) -> bool {
        self.format.stack_traces
    }

    #[inline]
    pub(super) fn raw(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    #[inline]
    pub(super) fn flag(&mut self, value: bool) {
        if !self.format.tight {
            return self.raw(&[value.into()]);
        }
        self.word |= u64::from(value) << self.bit_count;
        self.bit_count += 1;
        if self.bit_count == u64::BITS {
            self.store_word();
        }
    }

    #[inline(never)]
    fn store_word(&mut self) {
        let length = std::mem::take(&mut self.bit_count).div_ceil(8) as usize;
        self.bits
            .extend_from_slice(&std::mem::take(&mut self.word).to_le_bytes()[..length]);
    }

    /// The boolean stream, after the last field.
    pub(super) fn take_bits(&mut self) -> SmallVec<[u8; 32]> {
        self.store_word();
        std::mem::take(&mut self.bits)
    }

    pub(super) fn long(&mut self, value: i64) {
        if self.format.tight {
            let (wide, unsigned) = (u16::try_from(value).is_err(), u32::try_from(value).is_ok());
            self.flag(wide);
            self.flag(if wide { !unsigned } else { value != 0 });
            match (wide, unsigned) {
                _ if value == 0 => return,
                (false, _) => return (value as u16).write(self),
                (true, true) => return (value as u32).write(self),
                (true, false) => {}
            }
        }
        self.raw(&value.to_be_bytes());
    }

    pub(super) fn string(&mut self, text: Option<&str>) {
        self.flag(text.is_some());
        let Some(text) = text else { return };
        // Without an early exit, the loop is vectorised.
        let ascii = text
            .bytes()
            .fold(true, |all, byte| all & matches!(byte, 1..=0x7f));
        if self.format.tight {
            self.flag(ascii);
        }
        if ascii && text.len() <= STRING_MAX.into() {
            (text.len() as u16).write(self);
            self.raw(text.as_bytes());
        } else {
            modified_utf8::encode_short(text, STRING_MAX, self.out);
        }
    }

    pub(super) fn bytes(&mut self, bytes: Option<&[u8]>) {
        self.flag(bytes.is_some());
        if let Some(bytes) = bytes {
            (bytes.len() as u32).write(self);
            self.raw(bytes);
        }
    }

    /// Writes a message's content, or only its length if the caller supplies it.
    pub(super) fn content(&mut self, content: &Option<Bytes>) {
        let Content::Supplied(length) = self.content else {
            return content.write(self);
        };
        self.flag(true);
        length.write(self);
        self.content = Content::SuppliedAt(self.out.len());
    }

    /// Writes the length of an array, and returns the elements that its 16 bits can count.
    pub(super) fn counted<'e, T>(&mut self, elements: &'e [T]) -> &'e [T] {
        let count = i16::try_from(elements.len()).unwrap_or(i16::MAX);
        count.write(self);
        &elements[..count as usize]
    }

    pub(super) fn nested(&mut self, slot: &impl Slot) {
        let value = slot.get();
        self.flag(value.is_some());
        let Some(value) = value else { return };
        let type_id = value.type_id();
        type_id.write(self);
        if self.format.tight && MessageKind::of(type_id).is_some() {
            // The message is not embedded as a frame of its own.
            self.flag(false);
        }
        value.write_fields(self);
    }

    pub(super) fn cached(&mut self, slot: &impl Slot<Structure: Cacheable>) {
        if self.format.cache_size == 0 {
            return self.nested(slot);
        }
        let known = self.cache.find(slot.get());
        self.flag(known.is_none());
        if let Some(index) = known {
            return index.write(self);
        }
        let at = self.out.len();
        NOT_CACHED.write(self);
        // Java numbers a value before the values inside it in the loose encoding, and after them in the tight one.
        let early = (!self.format.tight).then(|| self.cache.next_index());
        self.nested(slot);
        let index = early.unwrap_or_else(|| self.cache.next_index());
        let index = self.cache.set(index, slot.get());
        self.out[at..at + 2].copy_from_slice(&index.to_be_bytes());
    }
}
