// SPDX-License-Identifier: Apache-2.0
//! Decoding errors.

use std::fmt;

/// Why input cannot be decoded. After an error of the [`Decoder`](super::Decoder) the connection cannot be read any further,
/// because the marshalling cache may be out of step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Malformed {
    /// The frame, without any streamed content, is longer than the connection allows; lengths in bytes.
    FrameTooLong {
        /// The declared length, or without a size prefix the length known so far.
        length: usize,
        /// The maximum.
        limit: usize,
    },
    /// The frame or its boolean stream ends before the last field.
    Truncated,
    /// A length or count is negative, or a frame is empty.
    Length(i32),
    /// A type id is unknown, or not allowed in its field.
    Type(u8),
    /// A field that must have a value is null.
    Null,
    /// A `WireFormatInfo` does not start with `ActiveMQ`.
    Magic,
    /// A nested message is marked as a frame of its own, which no client sends.
    EmbeddedFrame,
    /// An index is outside the marshalling cache, or names an entry that was never sent.
    CacheIndex(i16),
    /// The entries of the marshalling cache exceed this many bytes.
    CacheFull(usize),
    /// Structures, causes or maps are nested deeper than this.
    TooDeep(usize),
    /// The arrays and stack traces of a frame have more elements than this.
    TooManyElements(usize),
    /// A primitive value has an unknown tag.
    Tag(u8),
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FrameTooLong { length, limit } => write!(
                f,
                "a frame of {length} bytes exceeds the limit of {limit} bytes"
            ),
            Self::Truncated => f.write_str("truncated data: it ends before its last field"),
            Self::Length(length) => write!(f, "invalid length or count {length}"),
            Self::Type(id) => write!(f, "unknown or misplaced data type {id}"),
            Self::Null => f.write_str("a required field is null"),
            Self::Magic => f.write_str("invalid magic in WireFormatInfo"),
            Self::EmbeddedFrame => f.write_str("a nested message in its cached marshalled form"),
            Self::CacheIndex(index) => write!(f, "invalid marshalling cache index {index}"),
            Self::CacheFull(limit) => write!(
                f,
                "the marshalling cache exceeds the limit of {limit} bytes"
            ),
            Self::TooDeep(limit) => write!(f, "data is nested more than {limit} levels deep"),
            Self::TooManyElements(limit) => {
                write!(f, "a frame has more than {limit} array elements")
            }
            Self::Tag(tag) => write!(f, "unknown primitive type {tag}"),
        }
    }
}

impl std::error::Error for Malformed {}

/// Converts a length or count from the wire.
pub(super) fn length(value: i32) -> Result<usize, Malformed> {
    usize::try_from(value).map_err(|_| Malformed::Length(value))
}
