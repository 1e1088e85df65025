// SPDX-License-Identifier: Apache-2.0
//! Heart-beats in both directions, and the connection TTL.

use std::time::Duration;

use hind_model::time::{Instant, Now};

use crate::codec::Version;
use crate::fault::Fault;
use crate::options::Options;

/// The broker does not beat more often than this.
const SERVER_INTERVAL_MIN: Duration = Duration::from_millis(500);

/// The two numbers of a client's `heart-beat` header, in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RequestedHeartBeat {
    /// The interval at which the client can send heart-beats; 0: it cannot.
    pub can_send: u64,
    /// The interval at which the client wants to receive them; 0: it wants none.
    pub wants: u64,
}

impl RequestedHeartBeat {
    /// Reads a `heart-beat` header [1.2 §Heart-beating].
    pub fn parse(header: &str) -> Result<Self, Fault> {
        let number = |text: &str| {
            // Artemis takes a negative interval for none.
            if text.parse::<i64>().is_ok_and(i64::is_negative) {
                return Some(0);
            }
            let digits = !text.is_empty() && text.bytes().all(|octet| octet.is_ascii_digit());
            // Longer intervals are capped at `u32::MAX` milliseconds, about 49 days.
            digits.then(|| text.parse::<u32>().unwrap_or(u32::MAX).into())
        };
        header
            .split_once(',')
            .and_then(|(can_send, wants)| {
                Some(Self {
                    can_send: number(can_send.trim())?,
                    wants: number(wants.trim())?,
                })
            })
            .ok_or_else(|| {
                Fault::header_value(
                    "STOMP 1.2 §Heart-beating",
                    "heart-beat",
                    header,
                    "two numbers of milliseconds, separated by a comma",
                )
            })
    }
}

/// The timers for the connection TTL and for the broker's heart-beats.
///
/// *Invariants*: the numbers announced in CONNECTED are the ones acted upon.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct HeartBeat {
    /// How long the client may be silent.
    ttl: Option<Duration>,
    /// How long the broker may be silent.
    interval: Option<Duration>,
    last_received: Instant,
    last_sent: Instant,
}

impl HeartBeat {
    /// Starts the timers. Also returns the `heart-beat` values for CONNECTED, if the client sent that header.
    pub fn negotiate(
        options: &Options,
        version: Version,
        requested: Option<RequestedHeartBeat>,
        now: Now,
    ) -> (Self, Option<(u64, u64)>) {
        let mut agreed = Self {
            ttl: options.connection_ttl,
            interval: None,
            last_received: now.monotonic,
            last_sent: now.monotonic,
        };
        let Some(requested) = requested.filter(|_| version >= Version::V1_1) else {
            return (agreed, None);
        };
        if requested.can_send > 0 {
            agreed.ttl = Some(ttl_of(options, requested.can_send));
        }
        if requested.wants > 0 {
            agreed.interval = Some(Duration::from_millis(requested.wants).max(SERVER_INTERVAL_MIN));
        }
        let expected = agreed.ttl.map_or(0, |ttl| {
            scale(millis(ttl), 1000, options.heart_beat_to_ttl_thousandths)
        });
        (
            agreed.clone(),
            Some((agreed.interval.map_or(0, millis), expected)),
        )
    }

    /// Restarts the TTL. Any received bytes count as a heart-beat [1.2 §Heart-beating].
    pub fn received(&mut self, now: Now) {
        self.last_received = now.monotonic;
    }

    /// Restarts the heart-beat timer because bytes were sent.
    pub fn sent(&mut self, now: Now) {
        self.last_sent = now.monotonic;
    }

    /// The next deadline. The TTL counts only while the socket is being read.
    pub fn deadline(&self, reading: bool) -> Option<Instant> {
        let silence = self.ttl_deadline().filter(|_| reading);
        [silence, self.beat_due()].into_iter().flatten().min()
    }

    /// Whether a heart-beat is due.
    pub fn must_beat(&self, now: Now) -> bool {
        self.beat_due().is_some_and(|due| due <= now.monotonic)
    }

    /// The TTL, if it has expired.
    pub fn overdue(&self, now: Now) -> Option<Duration> {
        let end = self.ttl_deadline()?;
        (end <= now.monotonic).then_some(self.ttl?)
    }

    fn ttl_deadline(&self) -> Option<Instant> {
        Some(self.last_received.after(self.ttl?))
    }

    /// A tenth early, so that a timer that is a little late still keeps the promise.
    fn beat_due(&self) -> Option<Instant> {
        let interval = self.interval?;
        Some(self.last_sent.after(interval - interval / 10))
    }
}

fn ttl_of(options: &Options, beat_ms: u64) -> Duration {
    Duration::from_millis(scale(beat_ms, options.heart_beat_to_ttl_thousandths, 1000))
        .clamp(options.connection_ttl_min, options.connection_ttl_max)
}

fn scale(value: u64, by: u64, per: u64) -> u64 {
    u64::try_from(u128::from(value) * u128::from(by) / u128::from(per)).unwrap_or(u64::MAX)
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
