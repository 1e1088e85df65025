// SPDX-License-Identifier: Apache-2.0
//! Errors that close the connection.

use hind_model::protocol::{Close, PeerViolation};

use crate::codec::{Malformed, Reason};

/// Why the broker closes a connection. A connected MQTT 5.0 client receives it in a DISCONNECT; an older one only sees the
/// connection close.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Fault {
    /// The clause that the client violated; `None` for a refusal.
    pub clause: Option<&'static str>,
    /// The reason code for the client; `None` closes without a packet.
    pub reason: Option<Reason>,
    /// The text for the log and, for a refusal, the Reason String.
    pub detail: String,
}

impl Fault {
    /// A protocol violation by the client.
    pub fn violation(reason: Reason, clause: &'static str, detail: &str) -> Self {
        Self {
            clause: Some(clause),
            reason: Some(reason),
            detail: detail.to_owned(),
        }
    }

    /// A refusal that is not a protocol violation.
    pub fn refused(reason: Reason, detail: impl Into<String>) -> Self {
        Self {
            clause: None,
            reason: Some(reason),
            detail: detail.into(),
        }
    }

    /// The violation to report to the host, if this is one.
    pub fn as_violation(&self) -> Option<PeerViolation> {
        Some(PeerViolation {
            clause: self.clause?,
            detail: self.detail.clone(),
        })
    }

    /// Why the connection closes, for the host's log.
    pub fn close(&self) -> Close {
        Close::Refused(match self.as_violation() {
            Some(violation) => violation.to_string(),
            None => self.detail.clone(),
        })
    }
}

impl From<Malformed> for Fault {
    fn from(malformed: Malformed) -> Self {
        Self {
            clause: Some(malformed.clause),
            reason: (!malformed.is_silent).then_some(malformed.reason),
            detail: malformed.detail.to_owned(),
        }
    }
}
