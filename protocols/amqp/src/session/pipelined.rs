// SPDX-License-Identifier: Apache-2.0
//! Transfers that a client sends ahead of the broker's attach or flow frame.
//!
//! Artemis accepts them, and [AMQP 2.6.7] lets a receiver handle excess messages normally. Here such a transfer waits,
//! with the rest of the connection's input, until the engine has answered, so it cannot bypass the limits of an
//! address.

use super::{Link, Session};
use crate::codec::Transfer;

impl Session {
    /// Whether the transfer lacks credit while its link waits for the engine to attach it or to grant more.
    pub fn is_early(&self, transfer: &Transfer<'_>) -> bool {
        let handle = self.handles.get(&transfer.handle);
        match handle.and_then(|handle| self.links.get(*handle as usize)) {
            Some(Some(Link::Attaching(attaching))) => attaching.is_receiver(),
            Some(Some(Link::Receiver(receiver))) => receiver.awaits_credit() && !transfer.resume,
            _ => false,
        }
    }
}
