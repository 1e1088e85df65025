// SPDX-License-Identifier: Apache-2.0
//! The fields of Artemis's records: big-endian numbers, and texts in UTF-16.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::Xid;

/// The unread part of a payload. Each method returns `None` if the field is cut off or invalid.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    pub fn u8(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn bool(&mut self) -> Option<bool> {
        Some(self.u8()? != 0)
    }

    pub fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Option<i32> {
        self.array().map(i32::from_be_bytes)
    }

    /// An `int` that is never negative.
    pub fn count(&mut self) -> Option<u32> {
        self.i32()?.try_into().ok()
    }

    pub fn i64(&mut self) -> Option<i64> {
        self.array().map(i64::from_be_bytes)
    }

    pub fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    /// Bytes behind their length.
    pub fn block(&mut self) -> Option<&'a [u8]> {
        let length = self.count()?;
        self.take(length as usize)
    }

    /// A `SimpleString`.
    pub fn text(&mut self) -> Option<Arc<str>> {
        let (units, []) = self.block()?.as_chunks() else {
            return None;
        };
        let chars = char::decode_utf16(units.iter().copied().map(u16::from_le_bytes));
        let chars = chars.map(|it| it.unwrap_or(char::REPLACEMENT_CHARACTER));
        Some(chars.collect::<String>().into())
    }

    pub fn nullable_text(&mut self) -> Option<Option<Arc<str>>> {
        match self.bool()? {
            true => self.text().map(Some),
            false => Some(None),
        }
    }

    pub fn xid(&mut self) -> Option<Xid> {
        let xid = Xid {
            format: self.i32()?,
            branch: Bytes::copy_from_slice(self.block()?),
            global: Bytes::copy_from_slice(self.block()?),
        };
        xid.is_valid().then_some(xid)
    }

    /// A field that a later version of Artemis has appended to its record; `absent` if the record ends before it.
    pub fn appended<T>(
        &mut self,
        absent: T,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<T> {
        match self.0.is_empty() {
            true => Some(absent),
            false => read(self),
        }
    }
}
