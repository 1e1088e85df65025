// SPDX-License-Identifier: Apache-2.0
//! The identity of a link within its connection, and the engine ids that follow from it.

use hind_model::id::{ConsumerId, SessionId};

use crate::ticket::Request;

/// Identifies the broker's endpoint of a link within its connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint {
    pub channel: u16,
    pub session: SessionId,
    /// The broker's handle.
    pub handle: u32,
}

impl Endpoint {
    /// The engine's id for the link's consumer: the channel in the upper half and the handle in the lower.
    pub fn consumer(self) -> ConsumerId {
        ConsumerId(u64::from(self.channel) << 32 | u64::from(self.handle))
    }

    /// The request for the link's next attach or detach step.
    pub fn request(self) -> Request {
        Request::Link(self.channel, self.handle)
    }
}
