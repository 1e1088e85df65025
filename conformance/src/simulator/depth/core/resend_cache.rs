// SPDX-License-Identifier: Apache-2.0
//! The packet counters and the resend cache that a session needs to reattach. They share no code with the broker's.

use std::collections::VecDeque;

use super::broken;
use crate::simulator::check::Violation;

/// Counts a session's confirmable packets, and keeps the sent ones until the broker confirms them.
#[derive(Debug, Default)]
pub(super) struct ResendCache {
    /// Packets received.
    received: i32,
    /// Received packets that the client has confirmed.
    confirmed_to_broker: i32,
    /// Sent packets that the broker has confirmed.
    confirmed: i32,
    /// Sent packets that it has not confirmed.
    kept: VecDeque<Vec<u8>>,
}

impl ResendCache {
    /// A packet goes out.
    pub fn sent(&mut self, packet: &[u8]) {
        self.kept.push_back(packet.to_vec());
    }

    /// A packet has come.
    pub fn received(&mut self) {
        self.received += 1;
    }

    /// The command id of the last packet received; −1: none.
    pub fn last(&self) -> i32 {
        self.received - 1
    }

    /// The command id to confirm, if packets have arrived since the last confirmation.
    pub fn pending_confirmation(&mut self) -> Option<i32> {
        let is_news =
            std::mem::replace(&mut self.confirmed_to_broker, self.received) != self.received;
        is_news.then_some(self.last())
    }

    /// Drops the packets up to the command id `last`, which the broker has confirmed.
    ///
    /// # Errors
    /// It was never sent, or it knew of more before.
    pub fn confirmed(&mut self, last: i32) -> Result<(), Violation> {
        let more = usize::try_from(last + 1 - self.confirmed).ok();
        let Some(more) = more.filter(|more| *more <= self.kept.len()) else {
            let (first, kept) = (self.confirmed, self.kept.len());
            return broken(format!(
                "packet {last} is confirmed, but {kept} from {first} on are not"
            ));
        };
        self.kept.drain(..more);
        self.confirmed = last + 1;
        Ok(())
    }

    /// The unconfirmed packets, to be resent.
    pub fn again(&self) -> Vec<u8> {
        self.kept.iter().flatten().copied().collect()
    }
}
