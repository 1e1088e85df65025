// SPDX-License-Identifier: Apache-2.0
//! The errors of the Core client.

use hind_core::client::Failure;
use hind_core::codec::packet::connection::{Exception, code};
use std::fmt;
use std::time::Duration;

/// Why a client operation failed; displayed as one line.
#[derive(Debug, Clone)]
pub enum Error {
    /// The URL is invalid or unsupported.
    Url(String),
    /// No endpoint was reachable; the text lists each with its reason.
    Unreachable(String),
    /// The broker refused the request.
    Refused {
        /// One of [`code`].
        code: i32,
        /// The broker's own words.
        message: String,
    },
    /// The connection is gone.
    Lost(String),
    /// The broker did not respond within this time.
    TimedOut(Duration),
    /// The broker's response is malformed or unexpected.
    UnexpectedResponse(String),
}

impl Error {
    /// The start of the reason why no session was opened at a passive broker whose peer is unknown or unreachable.
    pub const NOT_ACTIVE: &str = "the broker is not active";

    /// The answer of the broker that refuses.
    pub fn refused(exception: Exception) -> Self {
        Self::Refused {
            code: exception.code,
            message: exception.message.unwrap_or_default(),
        }
    }

    /// Another user or password may help.
    pub const fn is_about_login(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if *code == code::SECURITY_EXCEPTION)
    }

    /// What was to be made is there.
    pub const fn is_about_existing_queue(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if *code == code::QUEUE_EXISTS)
    }

    /// Another connection may help.
    pub const fn is_about_connection(&self) -> bool {
        matches!(self, Self::Lost(_) | Self::TimedOut(_))
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Malformed(malformed) => Self::UnexpectedResponse(malformed.to_string()),
            Failure::Silent(time) | Failure::NoReply(time) => Self::TimedOut(time),
        }
    }
}

/// The text for a refusal that came without a message.
fn name(number: i32) -> &'static str {
    match number {
        code::QUEUE_DOES_NOT_EXIST => "the queue does not exist",
        code::QUEUE_EXISTS => "the queue already exists",
        code::INVALID_FILTER_EXPRESSION => "the filter is not valid",
        code::SECURITY_EXCEPTION => "the user is not authorized",
        code::ADDRESS_DOES_NOT_EXIST => "the address does not exist",
        code::ADDRESS_EXISTS => "the address already exists",
        code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS => {
            "the broker does not support this client's protocol version"
        }
        code::TRANSACTION_ROLLED_BACK => "the transaction was rolled back",
        code::DUPLICATE_METADATA => "the client ID is in use",
        code::ADDRESS_FULL => "the address is full",
        code::MAX_CONSUMER_LIMIT_EXCEEDED => "the queue has reached max-consumers",
        code::UNEXPECTED_ROUTING_TYPE_FOR_ADDRESS => {
            "the address does not support this routing type"
        }
        _ => "the broker refused the request",
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Url(text) | Self::Lost(text) => f.write_str(text),
            Self::Unreachable(places) => write!(
                f,
                "AMQ219007: Cannot connect to server(s). Tried with all available servers. ({places})"
            ),
            Self::Refused { code, message } if message.is_empty() => {
                write!(f, "{} (code {code})", name(*code))
            }
            // The broker's reason repeats names that clients chose.
            Self::Refused { message, .. } => {
                f.write_str(&hind_acceptors::logging::escape::line(message))
            }
            Self::TimedOut(time) => write!(
                f,
                "AMQ219014: Timed out after waiting {} ms for response",
                time.as_millis()
            ),
            Self::UnexpectedResponse(text) => {
                write!(f, "Unexpected response from the broker: {text}")
            }
        }
    }
}

impl std::error::Error for Error {}
