// SPDX-License-Identifier: Apache-2.0
//! What can go wrong between a command and its broker.

use hind_core::codec::Malformed;
use hind_core::codec::packet::connection::{Exception, code};
use std::fmt;
use std::time::Duration;

/// Why something was not done; shown as one line.
#[derive(Debug, Clone)]
pub enum Error {
    /// The URL is not one, or asks for what this client does not speak.
    Url(String),
    /// Nobody answered at any of the places, each with its reason.
    Unreachable(String),
    /// The broker has said no.
    Refused {
        /// One of [`code`].
        code: i32,
        /// The broker's own words.
        message: String,
    },
    /// The connection is gone.
    Lost(String),
    /// The broker is silent.
    Silent(Duration),
    /// The broker says what makes no sense here.
    Misunderstood(String),
}

impl Error {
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
        matches!(self, Self::Lost(_) | Self::Silent(_))
    }
}

impl From<Malformed> for Error {
    fn from(malformed: Malformed) -> Self {
        Self::Misunderstood(malformed.to_string())
    }
}

/// What a refusal is called where the broker has no words for it.
fn name(number: i32) -> &'static str {
    match number {
        code::QUEUE_DOES_NOT_EXIST => "there is no such queue",
        code::QUEUE_EXISTS => "there is such a queue already",
        code::INVALID_FILTER_EXPRESSION => "the filter is not valid",
        code::SECURITY_EXCEPTION => "not allowed",
        code::ADDRESS_DOES_NOT_EXIST => "there is no such address",
        code::ADDRESS_EXISTS => "there is such an address already",
        code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS => "the broker does not speak this version",
        code::TRANSACTION_ROLLED_BACK => "the transaction was rolled back",
        code::DUPLICATE_METADATA => "the client ID is in use",
        code::ADDRESS_FULL => "the address is full",
        code::MAX_CONSUMER_LIMIT_EXCEEDED => "the queue has all the consumers it may have",
        code::UNEXPECTED_ROUTING_TYPE_FOR_ADDRESS => "the address has another routing type",
        _ => "the broker refuses",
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
            Self::Silent(time) => write!(
                f,
                "AMQ219014: Timed out after waiting {} ms for response",
                time.as_millis()
            ),
            Self::Misunderstood(text) => write!(f, "the broker's answer is not understood: {text}"),
        }
    }
}

impl std::error::Error for Error {}
