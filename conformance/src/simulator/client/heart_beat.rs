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
pub const PATIENCE: u64 = 1_000;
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
    spoken: u64,
    heard: u64,
    /// The client has stopped sending heart-beats.
    mute: bool,
}

impl HeartBeat {
    /// Draws the intervals of a new connection.
    pub fn begin(now: u64, random: &mut Random) -> Self {
        Self {
            promised: random.pick(&[0, 300, 400]),
            wanted: random.pick(&[0, 50, 600]),
            spoken: now,
            heard: now,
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
    pub fn spoke(&mut self, now: u64) {
        self.spoken = now;
    }

    /// Notes received bytes, and returns whether they are a heart-beat: a lone end of line after a silence.
    pub fn hears(&mut self, now: u64, bytes: &[u8]) -> bool {
        let silence = now - std::mem::replace(&mut self.heard, now);
        bytes == b"\n" && silence > 300 * MS
    }

    /// Stops the client's heart-beats, if it has announced any.
    pub fn fall_silent(&mut self) {
        self.mute = self.promised > 0;
    }

    /// Whether a heart-beat is due, well before the interval ends.
    pub fn is_due(&self, now: u64) -> bool {
        self.promised > 0 && !self.mute && now - self.spoken >= self.promised * MS * 7 / 10
    }

    /// Whether the broker may close the connection for its timeout.
    pub fn is_missed(&self, now: u64) -> bool {
        self.mute && now - self.spoken >= PATIENCE * MS
    }

    /// Checks the timers of a connected client. With `may_wait`, a full address may block the client indefinitely; the
    /// broker then neither reads it nor times it out.
    ///
    /// # Errors
    /// The broker should have been heard by now, or should have given the client up.
    pub fn check(&self, now: u64, may_wait: bool) -> Result<(), Violation> {
        let (heard, spoken) = (now - self.heard, now - self.spoken);
        if self.interval() > 0 && heard > (self.interval() + SLACK) * MS {
            return broken(format!("nothing came for {heard} ns: {self:?}"));
        }
        if self.mute && !may_wait && spoken > (PATIENCE + SLACK + NOT_READ) * MS {
            return broken(format!("nobody missed a client for {spoken} ns: {self:?}"));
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
    fn a_broker_that_keeps_silent_is_found_and_so_is_one_that_is_too_patient() {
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
        mute.fall_silent();
        assert!(!mute.is_due(280 * MS));
        assert!(!mute.is_missed(999 * MS) && mute.is_missed(1_000 * MS));
        assert!(mute.check(1_000 * MS, false).is_ok());
        assert!(mute.check(1_600 * MS, false).is_err());
        assert!(mute.check(1_600 * MS, true).is_ok());
    }

    #[test]
    fn the_answer_announces_the_wish_within_the_brokers_bounds() {
        let wish = HeartBeat {
            promised: 400,
            wanted: 50,
            ..HeartBeat::default()
        };
        assert!(wish.agreed(Some("500,400")).is_ok());
        for wrong in [
            None,
            Some("50,400"),
            Some("500,300"),
            Some("500"),
            Some("a,b"),
        ] {
            assert!(wish.agreed(wrong).is_err(), "{wrong:?}");
        }
    }
}
