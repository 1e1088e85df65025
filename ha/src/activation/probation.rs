// SPDX-License-Identifier: Apache-2.0
//! The wait of a broker that has withdrawn, until its disk has worked for long enough. `ha/PROTOCOL.md`, H6.

use std::time::Duration;

use hind_model::time::Instant;

/// Decides when a broker that has withdrawn may start again.
#[derive(Debug)]
pub(crate) struct Probation {
    /// `disk-stall-timeout`. An operation that takes more than half of it begins the wait anew.
    timeout: Duration,
    period: Duration,
    ends_at: Instant,
    /// A slow operation is unfinished.
    is_waiting: bool,
    next_test: Instant,
}

impl Probation {
    /// Begins with the stalled operation unfinished.
    pub fn new(timeout: Duration, period: Duration, now: Instant) -> Self {
        Self {
            timeout,
            period,
            ends_at: now.after(period),
            is_waiting: true,
            next_test: now,
        }
    }

    /// Takes the host's report on the oldest unfinished operation.
    pub fn disk_waits(&mut self, waited: Duration, now: Instant) {
        self.is_waiting = !waited.is_zero();
        if waited > self.timeout / 2 {
            self.ends_at = now.after(self.period);
        }
    }

    /// Whether the disk is to be tested now. An idle disk would prove nothing.
    pub fn takes_test(&mut self, now: Instant) -> bool {
        let is_due = self.next_test <= now;
        if is_due {
            self.next_test = now.after(self.timeout / 10);
        }
        is_due
    }

    /// Whether no slow operation is unfinished.
    pub fn disk_answers(&self) -> bool {
        !self.is_waiting
    }

    pub fn has_ended(&self, now: Instant) -> bool {
        self.disk_answers() && self.ends_at <= now
    }

    /// When the next test is due. The end is noticed then too.
    pub fn deadline(&self) -> Instant {
        self.next_test
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * 1_000_000_000)
    }

    #[test]
    fn the_wait_begins_anew_after_a_stall_but_not_after_a_slow_operation() {
        let seconds = Duration::from_secs;
        let mut probation = Probation::new(seconds(10), seconds(20), at(0));
        assert!(!probation.has_ended(at(100)));
        probation.disk_waits(seconds(110), at(100));
        probation.disk_waits(Duration::ZERO, at(101));
        probation.disk_waits(seconds(5), at(110));
        probation.disk_waits(Duration::ZERO, at(111));
        assert!(!probation.has_ended(at(119)) && probation.has_ended(at(120)));
        probation.disk_waits(seconds(6), at(119));
        probation.disk_waits(Duration::ZERO, at(120));
        assert!(!probation.has_ended(at(138)) && probation.has_ended(at(139)));
    }
}
