// SPDX-License-Identifier: Apache-2.0
//! The simulated network: byte streams with delay, arbitrary chunking and connection loss.
//!
//! A link is a TCP connection, so nothing inside it is lost or reordered. When it ends, the bytes in flight are lost.
//! Each end learns of that separately: an orderly close arrives behind the bytes, a reset at some later time, and one
//! end of a half-open link never.

use bytes::Bytes;
use hind_model::id::ConnectionId;

use super::random::Random;

/// The longest a chunk travels, in nanoseconds.
pub const DELAY_MAX: u64 = 400_000;
/// The longest time that a broker waits for a silent replica before it serves without it, in nanoseconds.
pub const SILENT_MAX: u64 = 5_000_000_000;

/// Identifies a client's link by the broker's id for its connection; never reused.
pub type LinkId = ConnectionId;

/// The direction of bytes on a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    /// From the client to the broker.
    Up,
    /// From the broker to the client.
    Down,
}

/// How a link ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// By a reset or a crash.
    Cut,
    /// By a broker that did not serve any more, and may have read nothing of what came last.
    Dismissed,
    /// By a broker that served, and had read everything.
    Served,
}

/// A simulated TCP connection.
#[derive(Debug)]
pub struct Link {
    delay: u64,
    last_up: u64,
    last_down: u64,
    cut: bool,
}

impl Link {
    /// A new link, quick or slow for its whole life.
    pub fn new(now: u64, random: &mut Random) -> Self {
        Self {
            delay: random.between(5_000, 100_000),
            last_up: now,
            last_down: now,
            cut: false,
        }
    }

    /// Whether nothing arrives any more.
    pub fn is_cut(&self) -> bool {
        self.cut
    }

    /// Loses whatever is under way in both directions, for ever.
    pub fn cut(&mut self) {
        self.cut = true;
    }

    /// When a chunk sent now arrives; never before what was sent earlier the same way.
    pub fn arrival(&mut self, way: Direction, now: u64, random: &mut Random) -> u64 {
        let delay = self.delay + random.below(self.delay);
        assert!(delay <= DELAY_MAX, "links are quicker than they promise");
        let last = match way {
            Direction::Up => &mut self.last_up,
            Direction::Down => &mut self.last_down,
        };
        *last = (*last).max(now + delay);
        *last
    }

    /// When bytes sent now arrive, chunk by chunk: usually whole, sometimes in pieces cut anywhere.
    pub fn carry(
        &mut self,
        way: Direction,
        bytes: Bytes,
        now: u64,
        random: &mut Random,
    ) -> Vec<(u64, Bytes)> {
        let mut chunks = Vec::with_capacity(1);
        let mut rest = bytes;
        while rest.len() > 1 && random.chance(15) {
            let cut = 1 + random.index(rest.len() - 1);
            let chunk = rest.split_to(cut);
            chunks.push((self.arrival(way, now, random), chunk));
        }
        chunks.push((self.arrival(way, now, random), rest));
        chunks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_keeps_its_order_and_every_byte() {
        let mut random = Random::new(3);
        let mut link = Link::new(0, &mut random);
        let mut arrived = Vec::new();
        let mut last = 0;
        for now in 0..200 {
            let bytes = Bytes::from(vec![u8::try_from(now).expect("small"); 20]);
            for (at, chunk) in link.carry(Direction::Up, bytes, now * 1_000, &mut random) {
                assert!(at >= last, "a chunk overtook another");
                assert!(at > now * 1_000, "a chunk arrived before it was sent");
                last = at;
                arrived.extend_from_slice(&chunk);
            }
        }
        let sent: Vec<u8> = (0..200u8).flat_map(|n| [n; 20]).collect();
        assert_eq!(arrived, sent);
    }
}
