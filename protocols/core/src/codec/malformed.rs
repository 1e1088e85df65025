// SPDX-License-Identifier: Apache-2.0
//! Decoding errors.

use std::fmt;

use hind_model::value::core::DecodeError;

/// Why a frame cannot be decoded. The connection cannot be read any further, except after [`Malformed::UnknownPacket`], where
/// only this frame is lost.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Malformed {
    /// The length is negative, or too small for a type and a channel.
    FrameLength(i32),
    /// The frame is longer than the connection allows; lengths in bytes.
    FrameTooLong {
        /// The size that the frame declares.
        length: usize,
        /// The maximum size.
        limit: usize,
    },
    /// The packet type is unknown.
    UnknownPacket(i8),
    /// The frame ends before the packet does.
    Truncated,
    /// A length or count is negative, or exceeds the rest of the frame.
    Length(i32),
    /// A string is not valid in its encoding.
    Text,
    /// A typed value has an unknown tag.
    Tag(u8),
    /// A message's end-of-body or end-of-message offset is invalid.
    MessageEnd(i32),
    /// A federation policy of an unknown class.
    Policy,
    /// A list of so many elements would take several times its size in memory.
    #[doc(hidden)]
    TinyElements(usize),
}

impl From<DecodeError> for Malformed {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::Truncated => Self::Truncated,
            DecodeError::Length(length) => Self::Length(length),
            DecodeError::Text => Self::Text,
            DecodeError::Tag(tag) => Self::Tag(tag),
        }
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FrameLength(length) => write!(f, "invalid frame length {length}"),
            Self::FrameTooLong { length, limit } => {
                write!(
                    f,
                    "a frame of {length} bytes exceeds the limit of {limit} bytes"
                )
            }
            Self::UnknownPacket(id) => write!(f, "unknown packet type {id}"),
            Self::Truncated => {
                f.write_str("truncated packet: the frame ends before its last field")
            }
            Self::Length(length) => write!(f, "invalid length or count {length} in a packet"),
            Self::Text => f.write_str("invalid UTF-16 or modified UTF-8 in a string"),
            Self::Tag(tag) => write!(f, "unknown type tag {tag} in a packet"),
            Self::MessageEnd(end) => write!(f, "invalid end offset {end} in a message"),
            Self::TinyElements(count) => write!(
                f,
                "a list of {count} nearly empty elements exceeds the limit on memory"
            ),
            Self::Policy => f.write_str("unknown federation policy class"),
        }
    }
}

impl std::error::Error for Malformed {}
