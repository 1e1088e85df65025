// SPDX-License-Identifier: Apache-2.0
//! Whether the other side is there, and the lease that rides on the question. `docs/ha-protocol.md`, L1.

use std::collections::VecDeque;
use std::time::Duration;

use hind_model::time::Instant;

use crate::lease::HELD;
use crate::peer::Message;

/// How often each side asks.
pub const PERIOD: Duration = Duration::from_millis(250);
/// A beat that is not answered for so long means that the other side is out of reach, in one direction or both.
pub const TIMEOUT: Duration = Duration::from_secs(2);

/// The beats of one link.
///
/// *Invariants*: a lease runs from the *sending* of the beat that asked for it.
#[derive(Debug)]
pub struct Heartbeats {
    next: Instant,
    nonce: u64,
    /// Sent and not answered: number and time, oldest first.
    unanswered: VecDeque<(u64, Instant)>,
    /// When the latest beat that was answered had been sent.
    last_answered: Instant,
    /// Until when the lease that this side holds runs.
    held_until: Option<Instant>,
}

impl Heartbeats {
    /// Those of a link that has just opened.
    pub fn new(now: Instant) -> Self {
        Self {
            next: now,
            nonce: 0,
            unanswered: VecDeque::new(),
            last_answered: now,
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
        self.unanswered.push_back((self.nonce, now));
        Message::Beat {
            nonce: self.nonce,
            lease,
        }
    }

    /// The other side has answered.
    pub fn on_echo(&mut self, nonce: u64, lease: bool) {
        while let Some((sent, at)) = self.unanswered.pop_front_if(|(sent, _)| *sent <= nonce) {
            self.last_answered = self.last_answered.max(at);
            if lease && sent == nonce {
                self.held_until = Some(at.after(HELD));
            }
        }
    }

    /// Whether nothing has come back for too long.
    pub fn is_silent(&self, now: Instant) -> bool {
        now.since(self.last_answered) > TIMEOUT
    }

    /// When the latest beat that was answered had been sent.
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

    /// When something is due.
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
    fn l1_a_lease_runs_from_the_question_and_not_from_the_answer() {
        let mut heartbeats = Heartbeats::new(at(0));
        assert!(heartbeats.due(at(0), true).is_some());
        heartbeats.on_echo(1, true); // however late this comes
        assert_eq!(heartbeats.holds_until(at(1_499)), Some(at(1_500)));
        assert_eq!(heartbeats.holds_until(at(1_500)), None);
    }

    #[test]
    fn silence_is_counted_from_the_beat_that_was_answered_last() {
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
