// SPDX-License-Identifier: Apache-2.0
//! The client's side of heart-beating (STOMP 1.2, Heart-beating), and checks that the broker keeps to the negotiated
//! intervals.

use crate::simulator::check::Violation;
use crate::simulator::random::Random;

/// Nanoseconds of a millisecond.
const MS: u64 = 1_000_000;
/// The broker's shortest heart-beat interval, in milliseconds.
const BROKERS_INTERVAL_MIN: u64 = 500;
/// The broker's timeout for a client whose interval is shorter than half of it (`connectionTtlMin`), in milliseconds.
pub const CONNECTION_TTL_MIN: u64 = 1_000;
/// The allowance for network delay, a client's polling and a suspended process, in milliseconds.
const SLACK: u64 = 80;
/// The allowance for a slow disk, in milliseconds: while a client's large message waits for the disk, the broker
/// neither reads the client nor times it out.
const NOT_READ: u64 = 400;

/// The heart-beat intervals of one connection in milliseconds, and its last traffic in nanoseconds of virtual time.
#[derive(Clone, Copy, Default, Debug)]
pub struct HeartBeat {
    /// The client sends at least this often; 0: it sends no heart-beats.
    promised: u64,
    /// The client expects traffic at least this often; 0: it expects none.
    wanted: u64,
    last_sent: u64,
    last_received: u64,
    /// The client has stopped sending heart-beats.
    mute: bool,
}

impl HeartBeat {
    /// Draws the intervals of a new connection.
    pub fn begin(now: u64, random: &mut Random) -> Self {
        Self {
            promised: random.pick(&[0, 300, 400]),
            wanted: random.pick(&[0, 50, 600]),
            last_sent: now,
            last_received: now,
            mute: false,
        }
    }

    /// The header of CONNECT.
    pub fn header(&self) -> String {
        format!("{},{}", self.promised, self.wanted)
    }

    /// Checks the `heart-beat` header of CONNECTED.
    ///
    /// # Errors
    /// It announces other beats than it is to send, or expects more than was promised.
    pub fn agreed(&self, answer: Option<&str>) -> Result<(), Violation> {
        let numbers = answer.and_then(|answer| answer.split_once(','));
        let numbers = numbers.and_then(|(sends, expects)| {
            Some((sends.parse::<u64>().ok()?, expects.parse::<u64>().ok()?))
        });
        let right = numbers.is_some_and(|(sends, expects)| {
            sends == self.interval() && (self.promised == 0 || expects >= self.promised)
        });
        if right {
            return Ok(());
        }
        broken(format!("{:?} was answered by {answer:?}", self.header()))
    }

    /// The interval at which the broker must send.
    fn interval(&self) -> u64 {
        match self.wanted {
            0 => 0,
            wanted => wanted.max(BROKERS_INTERVAL_MIN),
        }
    }

    /// Notes that the client sends something.
    pub fn on_send(&mut self, now: u64) {
        self.last_sent = now;
    }

    /// Notes received bytes, and returns whether they are a heart-beat: a lone end of line after a silence.
    pub fn on_receive(&mut self, now: u64, bytes: &[u8]) -> bool {
        let silence = now - std::mem::replace(&mut self.last_received, now);
        bytes == b"\n" && silence > 300 * MS
    }

    /// Stops the client's heart-beats, if it has announced any.
    pub fn stop_sending(&mut self) {
        self.mute = self.promised > 0;
    }

    /// Whether a heart-beat is due, well before the interval ends.
    pub fn is_due(&self, now: u64) -> bool {
        self.promised > 0 && !self.mute && now - self.last_sent >= self.promised * MS * 7 / 10
    }

    /// Whether the client has been silent for a good part of the shortest TTL, which applies without heart-beats too.
    pub fn is_idle(&self, now: u64) -> bool {
        now - self.last_sent >= CONNECTION_TTL_MIN * MS / 4
    }

    /// Whether the broker may close the connection for its timeout.
    pub fn has_timed_out(&self, now: u64) -> bool {
        self.mute && now - self.last_sent >= CONNECTION_TTL_MIN * MS
    }

    /// Checks the timers of a connected client. With `may_wait`, a full address may block the client indefinitely; the
    /// broker then neither reads it nor times it out.
    ///
    /// # Errors
    /// The broker has been idle for too long, or has failed to time the client out.
    pub fn check(&self, now: u64, may_wait: bool) -> Result<(), Violation> {
        let (broker_idle, client_idle) = (now - self.last_received, now - self.last_sent);
        if self.interval() > 0 && broker_idle > (self.interval() + SLACK) * MS {
            return broken(format!("nothing came for {broker_idle} ns: {self:?}"));
        }
        if self.mute && !may_wait && client_idle > (CONNECTION_TTL_MIN + SLACK + NOT_READ) * MS {
            return broken(format!(
                "the broker kept a client that was idle for {client_idle} ns: {self:?}"
            ));
        }
        Ok(())
    }
}

fn broken<T>(what: String) -> Result<T, Violation> {
    Err(Violation::new("heart_beats", what))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_heart_beat_and_a_missing_timeout_are_violations() {
        let quiet = HeartBeat {
            wanted: 600,
            ..HeartBeat::default()
        };
        assert!(quiet.check(600 * MS, true).is_ok());
        assert!(quiet.check(700 * MS, true).is_err());
        let mut mute = HeartBeat {
            promised: 400,
            ..HeartBeat::default()
        };
        assert!(mute.is_due(280 * MS) && !mute.is_due(279 * MS));
        mute.stop_sending();
        assert!(!mute.is_due(280 * MS));
        assert!(!mute.has_timed_out(999 * MS) && mute.has_timed_out(1_000 * MS));
        assert!(mute.check(1_000 * MS, false).is_ok());
        assert!(mute.check(1_600 * MS, false).is_err());
        assert!(mute.check(1_600 * MS, true).is_ok());
    }

    #[test]
    fn connected_must_announce_the_requested_intervals_within_the_brokers_bounds() {
        let negotiated = HeartBeat {
            promised: 400,
            wanted: 50,
            ..HeartBeat::default()
        };
        assert!(negotiated.agreed(Some("500,400")).is_ok());
        for wrong in [
            None,
            Some("50,400"),
            Some("500,300"),
            Some("500"),
            Some("a,b"),
        ] {
            assert!(negotiated.agreed(wrong).is_err(), "{wrong:?}");
        }
    }
}
