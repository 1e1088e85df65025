// SPDX-License-Identifier: Apache-2.0
//! What was wrong, and what ends because of it: the link, its session or the connection [AMQP 2.8.14 to 2.8.18].

use bytes::BytesMut;
use hind_model::protocol::PeerViolation;

use crate::codec::{Encoder, ErrorCondition, Items, Malformed, Map, Symbol, Value};
use crate::delivery_tag::DeliveryTag;

/// The names by which peers know what went wrong [AMQP 2.8.15 to 2.8.18, 4.5.8].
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

/// What ends because of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    /// All of it.
    Connection,
    /// The session on whose channel it was said.
    Session,
    /// The link of this handle there.
    Link(u32),
}

/// An error that the peer is told.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Fault {
    /// What ends.
    pub scope: Scope,
    /// Its name.
    pub condition: &'static str,
    /// For people.
    pub description: String,
    /// The clause that the peer has broken, if it has.
    pub clause: Option<&'static str>,
    /// The only entry of the error's `info` map, encoded.
    info: Option<Box<[u8]>>,
}

impl Fault {
    /// The peer has broken a rule.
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

    /// The peer is refused something that it may ask for.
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
    pub fn naming(self, tag: Option<DeliveryTag>) -> Self {
        let info = tag.map(|tag| {
            let mut entry = BytesMut::new();
            let mut encoder = Encoder::new(&mut entry);
            encoder.value(&Value::Symbol("delivery-tag"));
            encoder.value(&Value::Binary(tag.as_bytes()));
            Box::from(&entry[..])
        });
        Self { info, ..self }
    }

    /// As it is sent.
    pub fn error(&self) -> ErrorCondition<'_> {
        ErrorCondition {
            condition: Symbol(self.condition),
            description: Some(&self.description),
            info: (self.info.as_deref()).map(|encoded| Map(Items { count: 2, encoded })),
        }
    }

    /// For the log, if the peer has broken a rule.
    pub fn as_violation(&self) -> Option<PeerViolation> {
        self.clause.map(|clause| PeerViolation {
            clause,
            detail: self.description.clone(),
        })
    }
}

/// Bytes that cannot be read end the connection: nobody knows what else they would have said.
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
