// SPDX-License-Identifier: Apache-2.0
//! Wills: messages that the broker sends once when their client is lost, and not when it leaves in order or comes back in
//! time (MQTT 5.0, 3.1.2.5 and 3.1.3.2.2).

use super::{SLACK, after};
use crate::simulator::depth::model::{ConnectionNumber, Uid};

/// Whether and when a will must be published.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// Its client is connected, or about to be.
    Registered,
    /// Its client is gone; it comes between these times, unless the client returns before.
    Due(u64, u64),
    /// Its client left in order, with so many crashes of the broker before; another may bring it back.
    Left(u32),
    /// Its client came back in time.
    Cancelled,
    /// It may be sent or not.
    Doubtful,
    /// It was sent, or will be.
    Certain,
}

/// A will that a client has registered, and what is known of its publication.
#[derive(Clone, Debug)]
pub struct Will {
    /// Its message.
    pub uid: Uid,
    /// The connection that it was registered with.
    pub connection: ConnectionNumber,
    /// How long it waits, in seconds.
    pub delay: u32,
    /// CONNACK came.
    pub accepted: bool,
    /// Its session ends with the connection.
    pub is_of_clean_session: bool,
    /// The broker crashed while its client was connected.
    pub survived_crash: bool,
    /// How often the broker had crashed when its client connected.
    pub crashes: u32,
    /// Whether and when it must be published.
    pub stage: Stage,
    /// When its connection last received a packet, or sent DISCONNECT. Subscriptions older than that must receive it.
    pub last_received: u64,
}

impl Will {
    /// Its connection has ended. `orderly`: by the client's own DISCONNECT, which the broker has read.
    pub fn lost(
        &mut self,
        orderly: bool,
        without_will: bool,
        last_received: u64,
        noticed: u64,
        crashes: u32,
    ) {
        self.last_received = last_received;
        self.survived_crash = crashes > self.crashes;
        self.stage = match (orderly, without_will) {
            (true, _) => Stage::Left(crashes),
            (false, true) => Stage::Doubtful,
            (false, false) => {
                Stage::Due(after(last_received, self.delay), after(noticed, self.delay))
            }
        };
    }

    /// A broker becomes active now, and restarts the will's delay.
    pub fn wait_anew(&mut self, now: u64) {
        if let Stage::Due(_, latest) = &mut self.stage {
            *latest = (*latest).max(after(now, self.delay));
        }
    }

    /// Its client sends CONNECT again at `now`. A clean start ends the session, which publishes a delayed will.
    pub fn on_reconnect(&mut self, now: u64, clean: bool) {
        if let Stage::Due(earliest, latest) = self.stage
            && clean
        {
            self.stage = Stage::Due(earliest.min(now), latest);
        }
    }

    /// That CONNECT was never answered: it may have come in time.
    pub fn unanswered(&mut self) {
        if matches!(self.stage, Stage::Due(..)) && self.delay > 0 {
            self.stage = Stage::Doubtful;
        }
    }

    /// Its client has come back: to its session, if that was `present`.
    pub fn resumed(&mut self, present: bool, sent: u64, now: u64) {
        self.stage = match self.stage {
            Stage::Due(earliest, _) if present && self.delay > 0 && now < earliest => {
                Stage::Cancelled
            }
            Stage::Due(_, latest) if self.accepted => {
                match !present || self.delay == 0 || sent > latest.saturating_add(SLACK) {
                    true => Stage::Certain,
                    false => Stage::Doubtful,
                }
            }
            Stage::Due(..) => Stage::Doubtful,
            other => other,
        };
    }

    /// Whether it may be seen at `now`; `gone`: its connection has ended.
    pub fn may_be_seen(&self, gone: bool, now: u64, crashes: u32) -> bool {
        match self.stage {
            Stage::Registered => gone,
            Stage::Due(earliest, _) => now + SLACK >= earliest,
            Stage::Left(before) => crashes > before,
            Stage::Cancelled => false,
            Stage::Doubtful | Stage::Certain => true,
        }
    }

    /// Whether it must have been sent by now. No crash or failover after CONNACK excuses the broker.
    pub fn must_be_sent(&self, now: u64) -> bool {
        let sent = match self.stage {
            Stage::Certain => true,
            Stage::Due(_, latest) => now > latest.saturating_add(SLACK),
            _ => false,
        };
        sent && self.accepted
    }
}
