// SPDX-License-Identifier: Apache-2.0
//! The heartbeats of a link, which also carry the leases between the brokers. `ha/PROTOCOL.md`, L1.

use std::collections::VecDeque;
use std::time::Duration;

use hind_model::time::Instant;

use crate::lease::HELD;
use crate::peer::Message;

/// The interval between heartbeats.
pub const PERIOD: Duration = Duration::from_millis(250);
/// A link is given up when the last answered heartbeat is older than this. That also detects a one-way cut.
pub const TIMEOUT: Duration = Duration::from_secs(2);

/// The heartbeats that this broker sends on one link.
///
/// *Invariant*: a lease runs from the *sending* of the heartbeat that requested it.
#[derive(Debug)]
pub struct Heartbeats {
    next: Instant,
    nonce: u64,
    /// The nonce and time of each unanswered heartbeat, oldest first.
    unanswered: VecDeque<(u64, Instant)>,
    /// When the last answered heartbeat was sent.
    last_answered: Instant,
    /// The end of the lease that this broker holds.
    held_until: Option<Instant>,
}

impl Heartbeats {
    /// For a link that has just opened.
    pub fn new(now: Instant) -> Self {
        Self {
            next: now,
            nonce: 0,
            unanswered: VecDeque::new(),
            last_answered: now,
            held_until: None,
        }
    }

    /// The next heartbeat, if one is due. It requests a lease if `lease` is set.
    pub fn due(&mut self, now: Instant, lease: bool) -> Option<Message> {
        (self.next <= now).then(|| self.send(now, lease))
    }

    /// A heartbeat to send at once; the interval starts again.
    pub fn send(&mut self, now: Instant, lease: bool) -> Message {
        self.next = now.after(PERIOD);
        debug_assert!(
            self.held_until <= Some(now.after(HELD)),
            "L1: a lease runs from the sending of an earlier heartbeat"
        );
        self.nonce += 1;
        self.unanswered.push_back((self.nonce, now));
        Message::Beat {
            nonce: self.nonce,
            lease,
        }
    }

    /// The peer has answered the heartbeat `nonce`.
    pub fn on_echo(&mut self, nonce: u64, lease: bool) {
        while let Some((sent, at)) = self.unanswered.pop_front_if(|(sent, _)| *sent <= nonce) {
            self.last_answered = self.last_answered.max(at);
            if lease && sent == nonce {
                self.held_until = Some(at.after(HELD));
            }
        }
    }

    /// Whether the link has timed out.
    pub fn is_silent(&self, now: Instant) -> bool {
        now.since(self.last_answered) > TIMEOUT
    }

    /// When the last answered heartbeat was sent.
    pub fn last_answered(&self) -> Instant {
        self.last_answered
    }

    /// Until when the latest lease held over this link runs.
    pub fn held_until(&self) -> Option<Instant> {
        self.held_until
    }

    /// Until when the lease held over this link runs, if it still does.
    pub fn holds_until(&self, now: Instant) -> Option<Instant> {
        self.held_until.filter(|until| *until > now)
    }

    /// When the next heartbeat or the timeout is due.
    pub fn deadline(&self) -> Instant {
        self.next
            .min(self.last_answered.after(TIMEOUT + Duration::from_nanos(1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::from_nanos(millis * 1_000_000)
    }

    #[test]
    fn l1_a_lease_runs_from_the_request_and_not_from_the_reply() {
        let mut heartbeats = Heartbeats::new(at(0));
        assert!(heartbeats.due(at(0), true).is_some());
        heartbeats.on_echo(1, true); // however late this comes
        assert_eq!(heartbeats.holds_until(at(1_499)), Some(at(1_500)));
        assert_eq!(heartbeats.holds_until(at(1_500)), None);
    }

    #[test]
    fn the_timeout_runs_from_the_last_answered_heartbeat() {
        let mut heartbeats = Heartbeats::new(at(0));
        for n in 0..4 {
            assert!(heartbeats.due(at(n * 250), false).is_some());
        }
        heartbeats.on_echo(1, false);
        assert!(!heartbeats.is_silent(at(2_000)));
        assert!(heartbeats.is_silent(at(2_001)));
        heartbeats.on_echo(4, false);
        assert!(!heartbeats.is_silent(at(2_750)));
    }
}
