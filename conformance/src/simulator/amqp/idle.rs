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
    spoke: u64,
    heard: u64,
    mute: bool,
}

impl Idle {
    /// A new link is up.
    pub fn new(now: u64) -> Self {
        Self {
            spoke: now,
            heard: now,
            mute: false,
        }
    }

    /// Notes that the client sends a frame.
    pub fn speaks(&mut self, now: u64) {
        // After a long silence, a frame may reach the broker too late.
        if !self.mute {
            self.spoke = now;
        }
    }

    /// Notes that the client receives a frame.
    pub fn hears(&mut self, now: u64) {
        self.heard = now;
    }

    /// Stops all frames of the client, empty ones included.
    pub fn fall_silent(&mut self) {
        self.mute = true;
    }

    /// Whether the client has stopped sending.
    pub fn is_mute(&self) -> bool {
        self.mute
    }

    /// Whether an empty frame is due.
    pub fn is_due(&self, now: u64) -> bool {
        !self.mute && now >= self.spoke + TIME_OUT / 4 * MS
    }

    /// Whether the broker may close the connection for its idle timeout.
    pub fn is_missed(&self, now: u64) -> bool {
        self.mute && now >= self.spoke + TIME_OUT * MS
    }

    /// Checks the timers of a connected client. With `may_wait`, back-pressure may keep the broker from reading the
    /// client, which suspends its timeout.
    ///
    /// # Errors
    /// The broker should have been heard by now, or should have given the client up.
    pub fn check(&self, now: u64, may_wait: bool) -> Result<(), Violation> {
        let (heard, spoke) = (now - self.heard, now - self.spoke);
        if heard > (TIME_OUT / 2 + SLACK) * MS {
            return broken(format!("nothing came for {heard} ns"));
        }
        if self.mute && !may_wait && spoke > (TIME_OUT + SLACK) * MS {
            return broken(format!("nobody missed a client for {spoke} ns"));
        }
        Ok(())
    }
}
