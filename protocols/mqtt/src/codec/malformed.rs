// SPDX-License-Identifier: Apache-2.0
//! The decoder's error.

use std::fmt;

use super::Reason;

/// A packet that is malformed, or that a client must not send.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed {
    /// The clause that is violated.
    pub clause: &'static str,
    /// The MQTT 5.0 reason code.
    pub reason: Reason,
    /// The text for the log.
    pub detail: &'static str,
    /// The connection closes without a reply.
    pub is_silent: bool,
}

impl Malformed {
    /// The packet exceeds a limit of the broker.
    pub(super) const fn limit(detail: &'static str) -> Self {
        Self::because(Reason::QuotaExceeded, "a limit of Hind", detail)
    }

    /// The packet cannot be read (0x81).
    pub const fn packet(clause: &'static str, detail: &'static str) -> Self {
        Self::because(Reason::MalformedPacket, clause, detail)
    }

    /// The packet can be read but must not be sent (0x82).
    pub const fn protocol(clause: &'static str, detail: &'static str) -> Self {
        Self::because(Reason::ProtocolError, clause, detail)
    }

    /// An error with another reason code.
    pub const fn because(reason: Reason, clause: &'static str, detail: &'static str) -> Self {
        Self {
            clause,
            reason,
            detail,
            is_silent: false,
        }
    }

    /// Marks the error as one that gets no reply.
    #[must_use]
    pub const fn silently(self) -> Self {
        Self {
            is_silent: true,
            ..self
        }
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.detail)
    }
}

impl std::error::Error for Malformed {}
