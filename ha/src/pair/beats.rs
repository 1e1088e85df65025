// SPDX-License-Identifier: Apache-2.0
//! Whether the other side is there, and the lease that rides on the question. `docs/ha-protocol.md`, L1.

use std::collections::VecDeque;
use std::time::Duration;

use hind_model::time::Instant;

use crate::peer::Message;

/// How often each side asks.
pub const PERIOD: Duration = Duration::from_millis(250);
/// A beat that is not answered for so long means that the other side is out of reach, in one direction or both.
pub const SILENCE: Duration = Duration::from_secs(2);
/// How long its holder trusts a lease, from the moment at which it was asked for.
pub const HELD: Duration = Duration::from_millis(1_500);
/// How long the one who granted it waits: the same with clocks that differ by 1 % in rate, and 50 ms to be scheduled.
pub const GRANTED: Duration = Duration::from_millis(1_581);

/// The beats of one link.
///
/// *Invariants*: a lease runs from the *sending* of the beat that asked for it.
#[derive(Debug)]
pub struct Beats {
    next: Instant,
    nonce: u64,
    /// Sent and not answered: number and time, oldest first.
    asked: VecDeque<(u64, Instant)>,
    /// When the latest beat that was answered had been sent.
    heard: Instant,
    /// Until when the lease that this side holds runs.
    held_until: Option<Instant>,
}

impl Beats {
    /// Those of a link that has just opened.
    pub fn new(now: Instant) -> Self {
        Self {
            next: now,
            nonce: 0,
            asked: VecDeque::new(),
            heard: now,
            held_until: None,
        }
    }

    /// The next beat, if it is time for one; with a question for a lease if `lease`.
    pub fn due(&mut self, now: Instant, lease: bool) -> Option<Message> {
        (self.next <= now).then(|| self.send(now, lease))
    }

    /// A beat to send at once; the period starts again.
    pub fn send(&mut self, now: Instant, lease: bool) -> Message {
        self.next = now.after(PERIOD);
        self.nonce += 1;
        self.asked.push_back((self.nonce, now));
        Message::Beat {
            nonce: self.nonce,
            lease,
        }
    }

    /// The other side has answered.
    pub fn echoed(&mut self, nonce: u64, lease: bool) {
        while let Some((sent, at)) = self.asked.pop_front_if(|(sent, _)| *sent <= nonce) {
            self.heard = self.heard.max(at);
            if lease && sent == nonce {
                self.held_until = Some(at.after(HELD));
            }
        }
    }

    /// Whether nothing has come back for too long.
    pub fn is_silent(&self, now: Instant) -> bool {
        now.since(self.heard) > SILENCE
    }

    /// When the latest beat that was answered had been sent.
    pub fn heard(&self) -> Instant {
        self.heard
    }

    /// Until when the latest lease held over this link runs.
    pub fn held_until(&self) -> Option<Instant> {
        self.held_until
    }

    /// Until when the lease held over this link runs, if it still does.
    pub fn holds_until(&self, now: Instant) -> Option<Instant> {
        self.held_until.filter(|until| *until > now)
    }

    /// When something is due.
    pub fn deadline(&self) -> Instant {
        self.next
            .min(self.heard.after(SILENCE + Duration::from_nanos(1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::from_nanos(millis * 1_000_000)
    }

    #[test]
    fn l1_a_lease_runs_from_the_question_and_not_from_the_answer() {
        let mut beats = Beats::new(at(0));
        assert!(beats.due(at(0), true).is_some());
        beats.echoed(1, true); // however late this comes
        assert_eq!(beats.holds_until(at(1_499)), Some(at(1_500)));
        assert_eq!(beats.holds_until(at(1_500)), None);
    }

    #[test]
    fn l1_who_granted_waits_longer_than_the_slowest_clock_trusts() {
        let drift = HELD.as_secs_f64() * 1.01 / 0.99 + 0.050;
        assert!(GRANTED.as_secs_f64() >= drift);
    }

    #[test]
    fn silence_is_counted_from_the_beat_that_was_answered_last() {
        let mut beats = Beats::new(at(0));
        for n in 0..4 {
            assert!(beats.due(at(n * 250), false).is_some());
        }
        beats.echoed(1, false);
        assert!(!beats.is_silent(at(2_000)));
        assert!(beats.is_silent(at(2_001)));
        beats.echoed(4, false);
        assert!(!beats.is_silent(at(2_750)));
    }
}
