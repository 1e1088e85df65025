// SPDX-License-Identifier: Apache-2.0
//! The timers of a client: pings, the connection TTL and the call timeout.

use std::time::Duration;

use hind_model::outgoing::Timeouts;
use hind_model::time::Instant;

use super::Failure;
use crate::codec::packet::connection::Ping;

/// The shortest interval between pings, whatever is configured.
const PING_INTERVAL_MIN: Duration = Duration::from_millis(50);

/// Tracks when the next ping is due, and when the broker has been silent for too long.
#[derive(Debug)]
pub(super) struct Liveness {
    timeouts: Timeouts,
    /// How long the broker may be silent: the connection TTL, or less.
    silence_max: Option<Duration>,
    last_ping: Instant,
    last_activity: Instant,
    /// The number of calls that wait for a reply.
    calls: usize,
    /// The time of the oldest of those calls or of the last reply, whichever is later.
    waiting_since: Instant,
}

impl Liveness {
    pub const fn new(timeouts: Timeouts, now: Instant) -> Self {
        Self {
            timeouts,
            silence_max: timeouts.connection_ttl,
            last_ping: now,
            last_activity: now,
            calls: 0,
            waiting_since: now,
        }
    }

    pub const fn record_activity(&mut self, now: Instant) {
        self.last_activity = now;
    }

    pub fn limit_silence(&mut self, limit: Duration) {
        self.silence_max = Some(self.silence_max.map_or(limit, |it| it.min(limit)));
    }

    /// Records a call that the broker must answer within the call timeout.
    pub const fn call(&mut self, now: Instant) {
        if self.calls == 0 {
            self.waiting_since = now;
        }
        self.calls += 1;
    }

    /// Records the reply to a call.
    pub const fn answered(&mut self, now: Instant) {
        self.calls -= 1;
        self.waiting_since = now;
    }

    /// The ping to send now, which announces the connection TTL.
    pub fn ping(&mut self, now: Instant) -> Ping {
        self.last_ping = now;
        let millis = |ttl: Duration| i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX);
        Ping {
            connection_ttl: self.timeouts.connection_ttl.map_or(-1, millis),
        }
    }

    pub fn is_ping_due(&self, now: Instant) -> bool {
        self.next_ping() <= now
    }

    pub fn deadline(&self) -> Instant {
        let limits = self.silence_ends().into_iter().chain(self.call_ends());
        limits.fold(self.next_ping(), Instant::min)
    }

    pub fn check(&self, now: Instant) -> Result<(), Failure> {
        let is_over = |end: Option<Instant>| end.is_some_and(|end| end <= now);
        match self.silence_max {
            Some(ttl) if is_over(self.silence_ends()) => Err(Failure::Silent(ttl)),
            _ if is_over(self.call_ends()) => Err(Failure::NoReply(self.timeouts.call_timeout)),
            _ => Ok(()),
        }
    }

    /// An idle broker sends only the echoes of pings, so two must fit into the TTL.
    fn next_ping(&self) -> Instant {
        let half_ttl = self.silence_max.map(|ttl| ttl / 2);
        let period = self.timeouts.check_period;
        let interval = half_ttl.map_or(period, |half| half.min(period));
        self.last_ping.after(interval.max(PING_INTERVAL_MIN))
    }

    fn silence_ends(&self) -> Option<Instant> {
        Some(self.last_activity.after(self.silence_max?))
    }

    fn call_ends(&self) -> Option<Instant> {
        (self.calls > 0).then(|| self.waiting_since.after(self.timeouts.call_timeout))
    }
}
