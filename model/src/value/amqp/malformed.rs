// SPDX-License-Identifier: Apache-2.0
//! The error for bytes that are not valid AMQP.

use std::fmt;

/// A violation of the AMQP encoding or framing, or an invalid field of a composite value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed {
    /// The violated clause of the specification.
    pub clause: &'static str,
    /// The error condition for the peer.
    pub condition: &'static str,
    /// The description for the peer and the log.
    pub detail: &'static str,
}

impl Malformed {
    /// The bytes cannot be decoded (`amqp:decode-error`).
    pub const fn encoding(clause: &'static str, detail: &'static str) -> Self {
        Self {
            clause,
            condition: "amqp:decode-error",
            detail,
        }
    }

    /// A mandatory field is missing, or a field has an invalid value (`amqp:invalid-field`).
    pub const fn field(clause: &'static str, detail: &'static str) -> Self {
        Self {
            clause,
            condition: "amqp:invalid-field",
            detail,
        }
    }

    /// The frame header or body is invalid (`amqp:connection:framing-error`).
    pub const fn framing(clause: &'static str, detail: &'static str) -> Self {
        Self {
            clause,
            condition: "amqp:connection:framing-error",
            detail,
        }
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.detail)
    }
}

impl std::error::Error for Malformed {}
