// SPDX-License-Identifier: Apache-2.0
//! Reads the fields of one frame, in the tight or the loose encoding.

use std::sync::Arc;

use bytes::Bytes;

use super::cache::{ReceiveCache, RecentStrings};
use super::id::Cacheable;
use super::malformed::{Malformed, length};
use super::message::MessageKind;
use super::modified_utf8;
use super::structure::{Field, Slot, Structure};
use super::wire_format::WireFormat;

/// The deepest nesting of structures. A dispatched advisory needs four levels.
const DEPTH_MAX: usize = 8;

/// The most elements in all arrays and stack traces of one frame.
const ELEMENTS_MAX: usize = 32_768;

/// What a decoder keeps between frames.
#[derive(Debug)]
pub(super) struct ReadState {
    pub(super) format: WireFormat,
    pub(super) cache: ReceiveCache,
    /// The most bytes that `cache` may take.
    pub(super) cache_limit: usize,
    pub(super) strings: RecentStrings,
}

/// The boolean stream of a tight frame, and how many of its bits have been read.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Bits<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) read: usize,
}

/// A position in one frame.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    /// The buffer that `rest` is part of. Without it the frame is only being measured, and slices come out empty.
    owner: Option<&'a Bytes>,
    pub(super) bits: Bits<'a>,
    state: &'a mut ReadState,
    depth: usize,
    elements: usize,
    /// After [`Malformed::Truncated`], how many more bytes the field needs; 0 if more input cannot help.
    missing: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(rest: &'a [u8], owner: Option<&'a Bytes>, state: &'a mut ReadState) -> Self {
        Self {
            rest,
            owner,
            bits: Bits::default(),
            state,
            depth: 0,
            elements: 0,
            missing: 0,
        }
    }

    pub(super) fn version(&self) -> u8 {
        self.state.format.version
    }

    pub(super) fn has_stack_traces(&self) -> bool {
        self.state.format.stack_traces
    }

    pub(super) fn remaining(&self) -> usize {
        self.rest.len()
    }

    pub(super) fn missing(&self) -> usize {
        self.missing
    }

    /// Reads what precedes the fields of a frame, and returns its type id.
    pub(super) fn start(&mut self) -> Result<u8, Malformed> {
        let type_id = u8::read(self)?;
        if self.state.format.tight && type_id != 0 {
            let length = match u8::read(self)? {
                0xc0 => u8::read(self)?.into(),
                0x80 => length(i16::read(self)?.into())?,
                length => length.into(),
            };
            self.bits.bytes = self.take(length)?;
        }
        Ok(type_id)
    }

    #[inline]
    pub(super) fn take(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        let taken = self.rest.split_off(..length);
        taken.ok_or_else(|| self.truncated(length))
    }

    #[inline]
    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let Some((first, rest)) = self.rest.split_first_chunk() else {
            return Err(self.truncated(N));
        };
        self.rest = rest;
        Ok(*first)
    }

    #[cold]
    fn truncated(&mut self, wanted: usize) -> Malformed {
        self.missing = wanted - self.rest.len();
        Malformed::Truncated
    }

    pub(super) fn slice(&mut self, length: usize) -> Result<Bytes, Malformed> {
        let bytes = self.take(length)?;
        Ok(self
            .owner
            .map_or_else(Bytes::new, |owner| owner.slice_ref(bytes)))
    }

    #[inline]
    pub(super) fn flag(&mut self) -> Result<bool, Malformed> {
        if !self.state.format.tight {
            return Ok(self.array()? != [0]);
        }
        let Bits { bytes, read } = self.bits;
        let byte = bytes.get(read / 8).ok_or(Malformed::Truncated)?;
        self.bits.read += 1;
        Ok(byte >> (read % 8) & 1 != 0)
    }

    pub(super) fn long(&mut self) -> Result<i64, Malformed> {
        if self.state.format.tight {
            match (self.flag()?, self.flag()?) {
                (false, false) => return Ok(0),
                (false, true) => return u16::read(self).map(i64::from),
                (true, false) => return u32::read(self).map(i64::from),
                (true, true) => {}
            }
        }
        self.array().map(i64::from_be_bytes)
    }

    pub(super) fn string(&mut self) -> Result<Option<Arc<str>>, Malformed> {
        if !self.flag()? {
            return Ok(None);
        }
        let one_byte_each = self.state.format.tight && self.flag()?;
        let length = u16::read(self)?;
        let bytes = self.take(length.into())?;
        Ok(Some(self.state.strings.share(bytes, || {
            if one_byte_each && !bytes.is_ascii() {
                // Java reads such a string as Latin-1.
                bytes
                    .iter()
                    .copied()
                    .map(char::from)
                    .collect::<String>()
                    .into()
            } else {
                modified_utf8::decode(bytes).into()
            }
        })))
    }

    /// Reads the length of a byte array, which is `None` for null.
    pub(super) fn byte_count(&mut self) -> Result<Option<usize>, Malformed> {
        if !self.flag()? {
            return Ok(None);
        }
        length(i32::read(self)?).map(Some)
    }

    /// Reads the length of an array or a stack trace.
    pub(super) fn element_count(&mut self) -> Result<usize, Malformed> {
        let count = length(i16::read(self)?.into())?;
        self.elements += count;
        if self.elements > ELEMENTS_MAX {
            return Err(Malformed::TooManyElements(ELEMENTS_MAX));
        }
        Ok(count)
    }

    pub(super) fn nested<S: Slot>(&mut self) -> Result<S, Malformed> {
        if !self.flag()? {
            return S::filled_with(None);
        }
        let type_id = u8::read(self)?;
        if self.state.format.tight && MessageKind::of(type_id).is_some() && self.flag()? {
            return Err(Malformed::EmbeddedFrame);
        }
        if self.depth == DEPTH_MAX {
            return Err(Malformed::TooDeep(DEPTH_MAX));
        }
        self.depth += 1;
        let value = S::Structure::read_fields(type_id, self)?;
        self.depth -= 1;
        S::filled_with(Some(value))
    }

    pub(super) fn cached<S: Slot<Structure: Cacheable>>(&mut self) -> Result<S, Malformed> {
        if self.state.format.cache_size == 0 {
            return self.nested();
        }
        let is_new = self.flag()?;
        let index = i16::read(self)?;
        if !is_new {
            return S::filled_with(self.state.cache.get(index)?);
        }
        let value: S = self.nested()?;
        let id = value.get().cloned().map(Cacheable::into_id);
        self.state.cache.set(index, id, self.state.cache_limit)?;
        Ok(value)
    }
}
