// SPDX-License-Identifier: Apache-2.0
//! The idle timeouts of both peers [AMQP 2.4.5].

use std::time::Duration;

use hind_model::time::{Instant, Now};

/// Tracks when the client times out and when the broker must send a heartbeat.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IdleTimeout {
    last_received: Instant,
    last_sent: Instant,
    /// The broker's idle timeout. The open frame announces half of it.
    timeout: Option<Duration>,
    /// The heartbeat interval: half of the client's idle timeout.
    interval: Option<Duration>,
}

impl IdleTimeout {
    /// Starts both timers, from the broker's and the client's idle timeout.
    pub fn new(timeout: Option<Duration>, client: Option<Duration>, now: Now) -> Self {
        Self {
            last_received: now.monotonic,
            last_sent: now.monotonic,
            timeout,
            interval: client.map(|client| client / 2),
        }
    }

    /// Records that bytes have arrived from the client.
    pub fn received(&mut self, now: Now) {
        self.last_received = now.monotonic;
    }

    /// Records that bytes were sent to the client.
    pub fn sent(&mut self, now: Now) {
        self.last_sent = now.monotonic;
    }

    /// The next timeout or heartbeat. The client cannot time out unless its socket `is_read`.
    pub fn deadline(&self, is_read: bool) -> Option<Instant> {
        let expiry = self.timeout.filter(|_| is_read);
        let expiry = expiry.map(|timeout| self.last_received.after(timeout));
        let heartbeat = self.interval.map(|interval| self.last_sent.after(interval));
        expiry.into_iter().chain(heartbeat).min()
    }

    /// Whether a heartbeat is due.
    pub fn is_heartbeat_due(&self, now: Now) -> bool {
        let due = self.interval.map(|interval| self.last_sent.after(interval));
        due.is_some_and(|due| due <= now.monotonic)
    }

    /// The broker's idle timeout, if the client has exceeded it.
    pub fn overdue(&self, now: Now) -> Option<Duration> {
        let timeout = self.timeout?;
        (self.last_received.after(timeout) <= now.monotonic).then_some(timeout)
    }
}
