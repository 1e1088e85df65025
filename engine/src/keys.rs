// SPDX-License-Identifier: Apache-2.0
//! Broker-wide identifiers that consist of two ids.

use hind_model::id::{ConnectionId, ConsumerId, MessageId, QueueId, SessionId, UploadId};

/// Identifies a consumer across all connections.
pub type ConsumerKey = (ConnectionId, ConsumerId);

/// Identifies a session across all connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionKey {
    pub connection: ConnectionId,
    pub session: SessionId,
}

impl SessionKey {
    pub fn new(connection: ConnectionId, session: SessionId) -> Self {
        Self {
            connection,
            session,
        }
    }
}

/// Identifies the upload of a large body across all connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UploadKey {
    pub connection: ConnectionId,
    pub upload: UploadId,
}

/// Identifies a message on one of its queues.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct QueuedMessage {
    pub queue: QueueId,
    pub message: MessageId,
}

impl QueuedMessage {
    pub fn new(queue: QueueId, message: MessageId) -> Self {
        Self { queue, message }
    }
}

/// Identifies an attempt to connect to another broker, and the connection that it has opened.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkAttempt {
    pub number: u64,
    pub connection: ConnectionId,
}
