// SPDX-License-Identifier: Apache-2.0
//! Locates values in encoded bytes without decoding or validating their content.
//!
//! The inside of a message's maps is not validated on arrival, and one invalid value must not hide the others.

use super::descriptor::code_of;
use super::{Cursor, Value};

/// The encoding of null.
pub const NULL: u8 = 0x40;
pub(crate) const LIST0: u8 = 0x45;
pub(crate) const BOOLEAN: u8 = 0x56;
pub(crate) const CHAR: u8 = 0x73;
pub(crate) const LONG: u8 = 0x81;
pub(crate) const TIMESTAMP: u8 = 0x83;
pub(crate) const UUID: u8 = 0x98;
pub(crate) const VBIN8: u8 = 0xa0;
pub(crate) const STR8: u8 = 0xa1;
pub(crate) const SYM8: u8 = 0xa3;
pub(crate) const VBIN32: u8 = 0xb0;
pub(crate) const STR32: u8 = 0xb1;
pub(crate) const SYM32: u8 = 0xb3;
pub(crate) const LIST8: u8 = 0xc0;
pub(crate) const MAP8: u8 = 0xc1;
pub(crate) const LIST32: u8 = 0xd0;
pub(crate) const MAP32: u8 = 0xd1;

/// Splits off the first encoded value.
#[inline]
pub fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut cursor = Cursor::new(bytes);
    let value = cursor.encoded_within(usize::MAX).ok()?;
    Some((value, cursor.rest()))
}

/// Splits off the descriptor of a described value. Returns its code, if that is known, and the bytes after it.
///
/// The value itself may be incomplete.
pub fn split_descriptor(bytes: &[u8]) -> Option<(Option<u64>, &[u8])> {
    if let [0, 0x53, code, rest @ ..] = bytes {
        // Fast path for `smallulong`, the most common descriptor.
        return Some((Some((*code).into()), rest));
    }
    let (descriptor, rest) = split(bytes.strip_prefix(&[0])?)?;
    let code = match Value::read(descriptor) {
        Ok(Value::Ulong(code)) => Some(code),
        _ => text(descriptor).and_then(code_of),
    };
    Some((code, rest))
}

/// The content of one encoded string or symbol.
pub fn text(encoded: &[u8]) -> Option<&[u8]> {
    match encoded {
        [STR8 | SYM8, _, text @ ..] | [STR32 | SYM32, _, _, _, _, text @ ..] => Some(text),
        _ => None,
    }
}

/// The keys and values of one encoded map.
pub fn map_entries(encoded: &[u8]) -> Option<&[u8]> {
    match encoded {
        [MAP8, _, _, entries @ ..] | [MAP32, _, _, _, _, _, _, _, _, entries @ ..] => Some(entries),
        _ => None,
    }
}
