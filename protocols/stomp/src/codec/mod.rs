// SPDX-License-Identifier: Apache-2.0
//! Encodes and decodes the frames of all three versions, independently of the engine and the connection's state.

mod decoder;
mod frame;
mod header;

use std::fmt;

pub use decoder::{Decoder, Found};
pub(crate) use frame::FRAME_END;
pub use frame::{ClientCommand, Frame, HeadWriter, ServerCommand};
pub use header::Version;

/// How large the parts of a frame may be [1.2 §Size Limits]; lengths in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The number of headers in one frame.
    pub headers: usize,
    /// One header line without its end. At most 64 KiB: an engine property name has 16 bits of length.
    pub line: usize,
    /// All header lines of one frame.
    pub head: usize,
    /// A body that is held in memory until it is whole.
    pub body: usize,
    /// A SEND body of at least this size is streamed in parts; `usize::MAX`: never.
    pub streamed_from: usize,
    /// A streamed body.
    pub streamed: usize,
}

impl Limits {
    /// The limits before the login: enough for a CONNECT with a token of 32 KiB as its passcode, and too little for ten thousand
    /// sockets to exhaust the broker's memory.
    pub const BEFORE_LOGIN: Self = Self {
        headers: 64,
        line: 36 * 1024,
        head: 48 * 1024,
        body: 1024,
        streamed_from: usize::MAX,
        streamed: 0,
    };

    /// The limits after the login, without streaming.
    pub const fn after_login(body: usize) -> Self {
        Self {
            headers: 1000,
            line: 64 * 1024,
            head: 256 * 1024,
            body,
            streamed_from: usize::MAX,
            streamed: 0,
        }
    }

    /// Enables streaming for SEND bodies of `from` to `most` octets.
    #[must_use]
    pub const fn streaming(self, from: usize, most: usize) -> Self {
        Self {
            streamed_from: from,
            streamed: most,
            ..self
        }
    }
}

/// The decoder's error: why the input is not a valid frame.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Malformed {
    /// The first line is not a client command.
    UnknownCommand(String),
    /// A header line without a colon, or with nothing before it. The decoder ignores such a line, and does not return this.
    HeaderName,
    /// An escape that the version does not define; the octet behind the backslash.
    UndefinedEscape(Option<u8>),
    /// A carriage return that does not end a line.
    CarriageReturn,
    /// A NUL comes before the blank line that ends the headers.
    NulInHead,
    /// A header is not UTF-8, and would be too long if it were read as ISO-8859-1.
    NotUtf8,
    /// The `content-length` is not a number.
    ContentLength(String),
    /// The octet after `content-length` octets is not NUL.
    Unterminated(usize),
    /// A limit is exceeded.
    TooLarge {
        /// The part of the frame that is too large.
        part: &'static str,
        /// The limit.
        limit: usize,
    },
}

impl Malformed {
    /// The clause that is violated.
    pub const fn clause(&self) -> &'static str {
        match self {
            Self::UnknownCommand(_) | Self::HeaderName | Self::CarriageReturn | Self::NulInHead => {
                "STOMP 1.2 §Augmented BNF"
            }
            Self::UndefinedEscape(_) | Self::NotUtf8 => "STOMP 1.2 §Value Encoding",
            Self::ContentLength(_) | Self::Unterminated(_) => "STOMP 1.2 §Header content-length",
            Self::TooLarge { .. } => "STOMP 1.2 §Size Limits",
        }
    }
}

impl fmt::Display for Malformed {
    /// The texts carry Artemis's numbers where it has one.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownCommand(name) => write!(f, "AMQ339029: Unsupported command: {name}"),
            Self::HeaderName => f.write_str(
                "AMQ339023: Invalid STOMP frame: a header line without a name and a colon",
            ),
            Self::UndefinedEscape(Some(octet)) => write!(
                f,
                "AMQ339040: Undefined escape sequence: \\{}",
                octet.escape_ascii()
            ),
            Self::UndefinedEscape(None) => f.write_str("AMQ339040: Undefined escape sequence: \\"),
            Self::CarriageReturn => {
                f.write_str("AMQ339020: Invalid char sequence: There is a CR not followed by an LF")
            }
            Self::NulInHead => f.write_str(
                "AMQ339023: Invalid STOMP frame: a NUL before the blank line that ends the headers",
            ),
            Self::NotUtf8 => {
                f.write_str("AMQ339023: Invalid STOMP frame: the headers are not UTF-8")
            }
            Self::ContentLength(value) => write!(
                f,
                "AMQ339023: Invalid STOMP frame: content-length {value} is not a number of octets"
            ),
            Self::Unterminated(length) => write!(
                f,
                "AMQ339023: Invalid STOMP frame: no NUL after the {length} octets of its content-length"
            ),
            Self::TooLarge { part, limit } => write!(
                f,
                "AMQ339023: Invalid STOMP frame: the {part} exceeds the limit of {limit}"
            ),
        }
    }
}

impl std::error::Error for Malformed {}
