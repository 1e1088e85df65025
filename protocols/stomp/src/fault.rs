// SPDX-License-Identifier: Apache-2.0
//! Errors that are sent in an ERROR frame, after which the connection closes [1.2 §ERROR].

use std::sync::Arc;

use bytes::BufMut;
use hind_model::protocol::{Outbound, PeerViolation};
use hind_model::text::shortened;

use crate::codec::{FRAME_END, HeadWriter, Malformed, ServerCommand, Version};

/// Why the broker closes a connection, as the content of an ERROR frame.
///
/// Texts with an AMQ code are Artemis's, because clients and operators search for them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Fault {
    /// The clause that the client violated; `None` for a refusal.
    pub clause: Option<&'static str>,
    /// The `message` header: a summary.
    pub message: String,
    /// The body: the details.
    pub detail: String,
    /// The `server` header: the broker to use instead, as `host:port`.
    pub server: Option<Arc<str>>,
    /// The `version` header: the supported versions, if the negotiation failed.
    pub versions: Option<&'static str>,
    /// The broker stops or is passive, so the client should connect again.
    pub is_outage: bool,
}

impl Fault {
    /// A protocol violation by the client.
    pub fn violation(
        clause: &'static str,
        message: impl Into<String>,
        detail: impl Into<String>,
    ) -> Self {
        Self {
            clause: Some(clause),
            message: message.into(),
            detail: detail.into(),
            server: None,
            versions: None,
            is_outage: false,
        }
    }

    /// A refusal that is not a protocol violation.
    pub fn refused(message: impl Into<String>) -> Self {
        let message = message.into();
        Self {
            clause: None,
            detail: message.clone(),
            message,
            server: None,
            versions: None,
            is_outage: false,
        }
    }

    /// The broker cannot serve any client.
    pub fn outage(message: impl Into<String>) -> Self {
        Self {
            is_outage: true,
            ..Self::refused(message)
        }
    }

    /// Why the connection closes, for the host's log.
    pub fn reason(&self) -> String {
        match self.as_violation() {
            Some(violation) => violation.to_string(),
            None => self.message.clone(),
        }
    }

    /// The violation to report to the host, if this is one.
    pub fn as_violation(&self) -> Option<PeerViolation> {
        Some(PeerViolation {
            clause: self.clause?,
            detail: self.message.clone(),
        })
    }

    pub fn unsupported_command(command: &str, detail: &str) -> Self {
        Self::violation(
            "STOMP 1.2 §Client Frames",
            format!("AMQ339029: Unsupported command: {command}"),
            detail,
        )
    }

    pub fn header_value(clause: &'static str, name: &str, value: &str, expected: &str) -> Self {
        let shown = shortened(value, 64);
        Self::violation(
            clause,
            format!("AMQ339023: Invalid STOMP frame: {name}: {shown}"),
            format!("The header {name} must be {expected}."),
        )
    }

    pub fn limit(what: &str, limit: usize) -> Self {
        Self::refused(format!("limit reached: {limit} {what} of one connection"))
    }

    /// Writes the ERROR frame. `receipt` is that of the frame that caused it.
    pub fn write(&self, receipt: Option<&str>, version: Version, out: &mut Outbound) {
        let mut head = HeadWriter::new(out.bytes.head(), ServerCommand::Error, version);
        if let Some(versions) = self.versions {
            head.text("version", versions);
        }
        head.text("message", &self.message);
        if let Some(server) = &self.server {
            head.text("server", server);
        }
        if let Some(receipt) = receipt {
            head.text("receipt-id", receipt);
        }
        // With exactly `text/plain`, stompit 1.0 throws an exception that no application can catch.
        head.text("content-type", "text/plain;charset=utf-8");
        head.number("content-length", self.detail.len() as u64);
        head.finish();
        out.bytes.head().put_slice(self.detail.as_bytes());
        out.bytes.head().put_slice(FRAME_END);
    }
}

impl From<Malformed> for Fault {
    fn from(malformed: Malformed) -> Self {
        let text = malformed.to_string();
        Self::violation(
            malformed.clause(),
            text.clone(),
            format!("{text}\nThe frame cannot be decoded, so the connection is closed."),
        )
    }
}
