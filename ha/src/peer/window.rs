// SPDX-License-Identifier: Apache-2.0
//! How many bytes may be in flight on a link. `ha/PROTOCOL.md`, T2.

use std::collections::VecDeque;
use std::time::Duration;

use hind_model::time::Instant;

/// The round trip that a full window may take. A lease needs less than 1.25 s, and a line needs a part of that when idle.
const DELAY: Duration = Duration::from_millis(500);
/// The first and the smallest window, in bytes: [`DELAY`] at 130 kbit/s.
const WINDOW_MIN: u64 = 8 * 1024;
/// The largest part, in bytes.
const PART_MAX: u64 = 256 * 1024;

/// Limits the bytes in flight to what the line carries in [`DELAY`].
///
/// A heartbeat cannot overtake bytes that wait in a socket, a router or a tunnel. TCP fills all those buffers, so the limit has
/// to be measured from end to end.
///
/// *Invariant*: the second half of the window is sent in parts, which the peer reports at once. So a full window always gets
/// a report, and only a window that is used grows.
#[derive(Debug)]
pub(super) struct Window {
    size: u64,
    /// The bytes sent on the link, and those that the peer has reported.
    sent: u64,
    reported: u64,
    /// The parts that are not reported yet, oldest first.
    parts: VecDeque<SentPart>,
}

#[derive(Debug)]
struct SentPart {
    at: Instant,
    /// The bytes sent and in flight, this part included.
    end: u64,
    in_flight: u64,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            size: WINDOW_MIN,
            sent: 0,
            reported: 0,
            parts: VecDeque::new(),
        }
    }
}

impl Window {
    fn in_flight(&self) -> u64 {
        self.sent - self.reported
    }

    /// Whether a frame of this length may be sent as it is.
    pub fn admits_whole(&self, length: usize) -> bool {
        self.in_flight() + length as u64 <= self.size / 2
    }

    /// The limit on the next part, in bytes; `None` while the window is full.
    pub fn part_length(&self) -> Option<usize> {
        (self.in_flight() < self.size).then_some((self.size / 4).min(PART_MAX) as usize)
    }

    pub fn on_sent(&mut self, length: usize) {
        self.sent += length as u64;
    }

    pub fn on_part_sent(&mut self, now: Instant, length: usize) {
        self.on_sent(length);
        self.parts.push_back(SentPart {
            at: now,
            end: self.sent,
            in_flight: self.in_flight(),
        });
    }

    /// The peer has received so many bytes on this link.
    pub fn on_report(&mut self, now: Instant, received: u64) {
        self.reported = received.clamp(self.reported, self.sent);
        let arrived = std::iter::from_fn(|| self.parts.pop_front_if(|it| it.end <= received));
        let Some(part) = arrived.last() else { return };
        let round_trip = now.since(part.at);
        // A shaper lets a burst pass at once, so a short round trip proves little.
        let factor = DELAY.div_duration_f64(round_trip).min(2.0);
        let fitting = (part.in_flight as f64 * factor) as u64;
        self.size = match round_trip <= DELAY {
            true => self.size.max(fitting),
            false => self.size.min(fitting).max(WINDOW_MIN),
        };
    }
}
