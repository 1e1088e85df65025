// SPDX-License-Identifier: Apache-2.0
//! Packets that concern a whole connection: pings, disconnects and the generic responses.

use crate::codec::field::{Since, body};
use crate::codec::{SimpleString, TransportConfiguration, Version};

#[doc(hidden)]
pub use crate::compat::connection::*;

/// The correlation id of a response to a request without one.
pub const UNCORRELATED: i64 = -1;

body! {
    /// A heartbeat. The broker echoes it.
    Ping {
        /// How long the sender may be silent, in ms; −1: no limit.
        connection_ttl: i64,
    }

    /// The broker is about to close the connection; for clients before version 125.
    Disconnect {
        /// The node that closes the connection.
        node_id: Option<SimpleString>,
    }

    /// [`Disconnect`] with a scale-down target, for clients before version 131.
    DisconnectV2 {
        /// The node that closes the connection.
        node_id: Option<SimpleString>,
        /// The node that has taken over its messages, if any.
        scale_down_node_id: Option<SimpleString>,
    }

    /// [`Disconnect`] with a reason and a redirect target.
    DisconnectV3 {
        /// The node that closes the connection.
        node_id: Option<SimpleString>,
        /// One of the numbers in [`reason`].
        reason: i8,
        /// The node that the client should connect to.
        target_node_id: Option<SimpleString>,
        /// The connector of that node.
        target_connector: Option<TransportConfiguration>,
    }

    /// The broker has closed a consumer, usually because its queue is gone.
    DisconnectConsumer {
        /// The consumer.
        consumer_id: i64,
    }

    /// The broker closes the connection of a slow consumer.
    DisconnectConsumerKill {
        /// The node that closes the connection.
        node_id: Option<SimpleString>,
    }

    /// A request has failed. Any call that is blocked on the channel takes this as its response, so it is never sent
    /// unsolicited.
    Exception {
        /// One of the numbers in [`code`].
        code: i32,
        /// The error text.
        message: Option<String>,
        /// The correlation id of the request, if it has one.
        correlation: Since<130, i64>,
    }

    /// A request has succeeded and has no result.
    NullResponse {
        /// The correlation id of the request, or [`UNCORRELATED`]. Without this field the client keeps waiting.
        correlation: Since<130, i64>,
    }

    /// Confirms packets as processed, so that the peer can drop them from its resend cache.
    PacketsConfirmed {
        /// The number of the last confirmed packet. The first packet on a channel is number 0.
        command_id: i32,
    }
}

/// The reasons in DISCONNECT_V3.
pub mod reason {
    /// No reason is given.
    pub const NONE: i8 = -1;
    /// The client should connect to another broker.
    pub const REDIRECT: i8 = 0;
    /// [`REDIRECT`] after a critical failure.
    pub const REDIRECT_CRITICAL: i8 = 1;
    /// The messages have moved to another member. Artemis gives this reason whenever it stops, even without a target.
    pub const SCALE_DOWN: i8 = 2;
    /// [`SCALE_DOWN`] after a critical failure.
    pub const SCALE_DOWN_CRITICAL: i8 = 3;
    /// The broker stops.
    pub const SHUT_DOWN: i8 = 4;
    /// [`SHUT_DOWN`] after a critical failure.
    pub const SHUT_DOWN_CRITICAL: i8 = 5;
}

/// The codes in EXCEPTION: Artemis's `ActiveMQExceptionType`.
pub mod code {
    /// An internal error of the broker.
    pub const INTERNAL_ERROR: i32 = 0;
    /// The packet is not supported.
    pub const UNSUPPORTED_PACKET: i32 = 1;
    /// There is no connection.
    pub const NOT_CONNECTED: i32 = 2;
    /// The connection has timed out.
    pub const CONNECTION_TIMED_OUT: i32 = 3;
    /// The connection was closed.
    pub const DISCONNECTED: i32 = 4;
    /// A blocking call was abandoned because of a failover.
    pub const UNBLOCKED: i32 = 5;
    /// The disk failed.
    pub const IO_ERROR: i32 = 6;
    /// The queue does not exist.
    pub const QUEUE_DOES_NOT_EXIST: i32 = 100;
    /// The queue already exists.
    pub const QUEUE_EXISTS: i32 = 101;
    /// The session, producer or consumer is closed.
    pub const OBJECT_CLOSED: i32 = 102;
    /// The filter has a syntax error.
    pub const INVALID_FILTER_EXPRESSION: i32 = 103;
    /// The request is not valid in the current state.
    pub const ILLEGAL_STATE: i32 = 104;
    /// The user is not authenticated or not authorised.
    pub const SECURITY_EXCEPTION: i32 = 105;
    /// The address does not exist.
    pub const ADDRESS_DOES_NOT_EXIST: i32 = 106;
    /// The address already exists.
    pub const ADDRESS_EXISTS: i32 = 107;
    /// The client's protocol version is not supported.
    pub const INCOMPATIBLE_CLIENT_SERVER_VERSIONS: i32 = 108;
    /// The body of a large message is broken.
    pub const LARGE_MESSAGE_ERROR_BODY: i32 = 110;
    /// The transaction was rolled back.
    pub const TRANSACTION_ROLLED_BACK: i32 = 111;
    /// The session cannot be created now; the client retries at once.
    pub const SESSION_CREATION_REJECTED: i32 = 112;
    /// A transaction contains a duplicate message.
    pub const DUPLICATE_ID_REJECTED: i32 = 113;
    /// Another session has the same unique metadata, such as a client id.
    pub const DUPLICATE_METADATA: i32 = 114;
    /// The outcome of the transaction is unknown.
    pub const TRANSACTION_OUTCOME_UNKNOWN: i32 = 115;
    /// The primary has a replica already.
    pub const ALREADY_REPLICATING: i32 = 116;
    /// An interceptor has rejected the packet.
    pub const INTERCEPTOR_REJECTED_PACKET: i32 = 117;
    /// A shared queue exists with another address or filter.
    pub const INVALID_TRANSIENT_QUEUE_USE: i32 = 118;
    /// The peer has closed the connection.
    pub const REMOTE_DISCONNECT: i32 = 119;
    /// The transaction has timed out.
    pub const TRANSACTION_TIMEOUT: i32 = 120;
    /// The address is full.
    pub const ADDRESS_FULL: i32 = 210;
    /// A large message was not finished.
    pub const LARGE_MESSAGE_INTERRUPTED: i32 = 211;
    /// The cluster credentials are wrong.
    pub const CLUSTER_SECURITY_EXCEPTION: i32 = 212;
    /// The operation is not implemented.
    pub const NOT_IMPLEMENTED: i32 = 213;
    /// The queue has reached `max-consumers`.
    pub const MAX_CONSUMER_LIMIT_EXCEEDED: i32 = 214;
    /// The address is not of that routing type.
    pub const UNEXPECTED_ROUTING_TYPE_FOR_ADDRESS: i32 = 215;
    /// The queue configuration is invalid.
    pub const INVALID_QUEUE_CONFIGURATION: i32 = 216;
    /// The address cannot be deleted.
    pub const DELETE_ADDRESS_ERROR: i32 = 217;
    /// A required value is null.
    pub const NULL_REF: i32 = 218;
    /// The broker is stopping.
    pub const SHUTDOWN_ERROR: i32 = 219;
    /// The replica did not answer.
    pub const REPLICATION_TIMEOUT: i32 = 220;
    /// The divert does not exist.
    pub const DIVERT_DOES_NOT_EXIST: i32 = 221;
    /// A connection router sends the client to another broker.
    pub const ROUTING: i32 = 222;
    /// The operation has timed out.
    pub const TIMEOUT: i32 = 223;
    /// Any other failure.
    pub const GENERIC_EXCEPTION: i32 = 999;
}

impl NullResponse {
    /// The response to a request with that correlation id.
    pub const fn to(correlation: Option<i64>) -> Self {
        Self {
            correlation: Since(Some(match correlation {
                Some(correlation) => correlation,
                None => UNCORRELATED,
            })),
        }
    }
}

impl Exception {
    /// The failure response to a request, with the request's correlation id if it has one.
    pub fn to(correlation: Option<i64>, code: i32, message: impl Into<String>) -> Self {
        Self {
            code,
            message: Some(message.into()),
            correlation: Since(correlation),
        }
    }
}

/// The disconnect packet that the broker sends, in the version that the client understands.
#[derive(Clone, PartialEq, Debug)]
pub struct DisconnectNotice {
    /// The node that closes the connection.
    pub node_id: SimpleString,
    /// One of the numbers in [`reason`].
    pub reason: i8,
    /// The node that the client should connect to, and its connector.
    pub target: Option<(SimpleString, TransportConfiguration)>,
}

impl DisconnectNotice {
    /// The packet for a client of that version.
    pub fn packet(self, version: Version) -> super::Packet {
        let node_id = Some(self.node_id);
        let (target_node_id, target_connector) = self.target.unzip();
        match version.disconnect_form() {
            1 => super::Packet::Disconnect(Disconnect { node_id }),
            2 => super::Packet::DisconnectV2(DisconnectV2 {
                node_id,
                scale_down_node_id: target_node_id,
            }),
            _ => super::Packet::DisconnectV3(Box::new(DisconnectV3 {
                node_id,
                reason: self.reason,
                target_node_id,
                target_connector,
            })),
        }
    }
}
