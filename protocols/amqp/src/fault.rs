// SPDX-License-Identifier: Apache-2.0
//! An error for the peer, and whether it ends a link, a session or the connection [AMQP 2.8.14 to 2.8.18].

use bytes::BytesMut;
use hind_model::protocol::PeerViolation;

use crate::codec::{Encoder, ErrorCondition, Items, Malformed, Map, Symbol, Value};
use crate::delivery_tag::DeliveryTag;

/// The error conditions [AMQP 2.8.15 to 2.8.18, 4.5.8].
pub(crate) mod condition {
    pub const DETACH_FORCED: &str = "amqp:link:detach-forced";
    /// Not in the specification: what Artemis calls a failed commit.
    pub const FAILED: &str = "failed";
    pub const FORCED: &str = "amqp:connection:forced";
    pub const FRAMING_ERROR: &str = "amqp:connection:framing-error";
    pub const HANDLE_IN_USE: &str = "amqp:session:handle-in-use";
    pub const ILLEGAL_STATE: &str = "amqp:illegal-state";
    pub const INTERNAL_ERROR: &str = "amqp:internal-error";
    pub const INVALID_FIELD: &str = "amqp:invalid-field";
    pub const MESSAGE_SIZE_EXCEEDED: &str = "amqp:link:message-size-exceeded";
    pub const NOT_ALLOWED: &str = "amqp:not-allowed";
    pub const NOT_FOUND: &str = "amqp:not-found";
    pub const NOT_IMPLEMENTED: &str = "amqp:not-implemented";
    pub const PRECONDITION_FAILED: &str = "amqp:precondition-failed";
    pub const REDIRECT: &str = "amqp:connection:redirect";
    pub const RESOURCE_DELETED: &str = "amqp:resource-deleted";
    pub const RESOURCE_LIMIT_EXCEEDED: &str = "amqp:resource-limit-exceeded";
    pub const RESOURCE_LOCKED: &str = "amqp:resource-locked";
    pub const STOLEN: &str = "amqp:link:stolen";
    pub const TRANSACTION_ROLLBACK: &str = "amqp:transaction:rollback";
    pub const TRANSACTION_UNKNOWN: &str = "amqp:transaction:unknown-id";
    pub const TRANSFER_LIMIT_EXCEEDED: &str = "amqp:link:transfer-limit-exceeded";
    pub const UNATTACHED_HANDLE: &str = "amqp:session:unattached-handle";
    pub const UNAUTHORIZED_ACCESS: &str = "amqp:unauthorized-access";
}

/// The endpoint that a fault ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    /// The connection.
    Connection,
    /// The session on whose channel the frame arrived.
    Session,
    /// The link with this local handle in that session.
    Link(u32),
}

/// An error that is reported to the peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Fault {
    /// The endpoint that ends.
    pub scope: Scope,
    /// One of [`condition`].
    pub condition: &'static str,
    /// The text for the client's user and for the log.
    pub description: String,
    /// The clause that the peer has violated, if any.
    pub clause: Option<&'static str>,
    /// The only entry of the error's `info` map, encoded.
    info: Option<Box<[u8]>>,
}

impl Fault {
    /// The peer has violated the protocol.
    pub fn violation(
        scope: Scope,
        condition: &'static str,
        clause: &'static str,
        description: impl Into<String>,
    ) -> Self {
        Self {
            scope,
            condition,
            description: description.into(),
            clause: Some(clause),
            info: None,
        }
    }

    /// The broker refuses a request that the protocol allows.
    pub fn refused(scope: Scope, condition: &'static str, description: impl Into<String>) -> Self {
        Self {
            scope,
            condition,
            description: description.into(),
            clause: None,
            info: None,
        }
    }

    /// Names the delivery that caused the error, as an anonymous relay must [ANONTERM 2.2.2].
    pub fn with_tag(self, tag: Option<DeliveryTag>) -> Self {
        let info = tag.map(|tag| {
            let mut entry = BytesMut::new();
            let mut encoder = Encoder::new(&mut entry);
            encoder.value(&Value::Symbol("delivery-tag"));
            encoder.value(&Value::Binary(tag.as_bytes()));
            Box::from(&entry[..])
        });
        Self { info, ..self }
    }

    /// The error as it is sent.
    pub fn error(&self) -> ErrorCondition<'_> {
        ErrorCondition {
            condition: Symbol(self.condition),
            description: Some(&self.description),
            info: (self.info.as_deref()).map(|encoded| Map(Items { count: 2, encoded })),
        }
    }

    /// The violation for the log, if this is one.
    pub fn as_violation(&self) -> Option<PeerViolation> {
        self.clause.map(|clause| PeerViolation {
            clause,
            detail: self.description.clone(),
        })
    }
}

/// A malformed frame closes the connection, because its effect on the session and link state is unknown.
impl From<Malformed> for Fault {
    fn from(malformed: Malformed) -> Self {
        Self::violation(
            Scope::Connection,
            malformed.condition,
            malformed.clause,
            malformed.detail,
        )
    }
}
