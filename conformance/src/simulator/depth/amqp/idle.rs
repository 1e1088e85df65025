// SPDX-License-Identifier: Apache-2.0
//! The idle timeouts of the client and the broker [AMQP 2.4.5].

use super::broken;
use crate::simulator::check::Violation;

/// The idle timeout of both ends, in milliseconds.
pub const TIME_OUT: u64 = 1_000;
const MS: u64 = 1_000_000;
/// What a slow network and a suspended process may add, in milliseconds.
const SLACK: u64 = 300;

/// When the client last sent and last received a frame.
#[derive(Clone, Copy, Default, Debug)]
pub struct Idle {
    last_sent: u64,
    last_received: u64,
    mute: bool,
}

impl Idle {
    /// A new link is up.
    pub fn new(now: u64) -> Self {
        Self {
            last_sent: now,
            last_received: now,
            mute: false,
        }
    }

    /// Notes that the client sends a frame.
    pub fn on_send(&mut self, now: u64) {
        // After a long silence, a frame may reach the broker too late.
        if !self.mute {
            self.last_sent = now;
        }
    }

    /// Notes that the client receives a frame.
    pub fn on_receive(&mut self, now: u64) {
        self.last_received = now;
    }

    /// Stops all frames of the client, empty ones included.
    pub fn stop_sending(&mut self) {
        self.mute = true;
    }

    /// Whether the client has stopped sending.
    pub fn is_mute(&self) -> bool {
        self.mute
    }

    /// Whether an empty frame is due.
    pub fn is_due(&self, now: u64) -> bool {
        !self.mute && now >= self.last_sent + TIME_OUT / 4 * MS
    }

    /// Whether the broker may close the connection for its idle timeout.
    pub fn has_timed_out(&self, now: u64) -> bool {
        self.mute && now >= self.last_sent + TIME_OUT * MS
    }

    /// Checks the timers of a connected client. With `may_wait`, back-pressure may keep the broker from reading the
    /// client, which suspends its timeout.
    ///
    /// # Errors
    /// The broker has been idle for too long, or has failed to time the client out.
    pub fn check(&self, now: u64, may_wait: bool) -> Result<(), Violation> {
        let (broker_idle, client_idle) = (now - self.last_received, now - self.last_sent);
        if broker_idle > (TIME_OUT / 2 + SLACK) * MS {
            return broken(format!("nothing came for {broker_idle} ns"));
        }
        if self.mute && !may_wait && client_idle > (TIME_OUT + SLACK) * MS {
            return broken(format!(
                "the broker kept a client that was idle for {client_idle} ns"
            ));
        }
        Ok(())
    }
}
