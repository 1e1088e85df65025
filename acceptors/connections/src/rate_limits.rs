// SPDX-License-Identifier: Apache-2.0
//! The rates at which users may send (`max-messages-per-second`, `max-bytes-per-second`), shared by all their connections.
//!
//! Connections take turns of 5 ms of the rate, or one message; an idle user may send one second of it at once. A message
//! counts with its body, address, properties and 64 bytes. Held messages are released at a stop, when management closes their
//! connection, and 0.5 s after an MQTT client has reconnected.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hind_logging::catalogue::limits;
use hind_logging::quota::Quota;
use hind_model::security::rates::{Rate, RateSettings, SlowedUser};
use hind_model::time::{Instant, Now};
use parking_lot::Mutex;

/// A user who has been idle may send this much of its rate at once.
const BURST: Duration = Duration::from_secs(1);
/// The most slowed users that are reported, and for how many ms after their last delay.
const REPORTED_MAX: usize = 100;
const REPORTED_FOR: u64 = 5 * 60_000;
/// The most addresses that are reported for one user.
const ADDRESSES_MAX: usize = 16;
/// A user is logged again after it has not been slowed for this many ms.
const LOGGED_AFTER: u64 = 60_000;
const LINES_PER_MINUTE: u32 = 10;

/// What some commands take of a rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Cost {
    pub messages: u64,
    pub bytes: u64,
}

impl std::ops::Add for Cost {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            messages: self.messages + other.messages,
            bytes: self.bytes + other.bytes,
        }
    }
}

/// The rate limits of a broker, with a [`Meter`] for each limited user who is connected or has just sent.
#[derive(Debug)]
pub struct RateLimits {
    /// Rises with each change of the settings; never 0.
    generation: AtomicU64,
    /// Requests to this address are free, so that a slowed user can still ask why.
    management: Arc<str>,
    meters: Mutex<Meters>,
    delayed_messages: AtomicU64,
    /// The users that were last slowed, the latest first.
    slowed: Mutex<VecDeque<Arc<Meter>>>,
    quota: Quota,
}

#[derive(Debug, Default)]
struct Meters {
    settings: RateSettings,
    /// The rate is part of the key, because two logins with one name can have different roles.
    by_user: HashMap<(Arc<str>, Rate), Arc<Meter>>,
    /// The size at which the unused ones are dropped.
    pruned_at: usize,
}

/// One user's token buckets for messages and for bytes.
#[derive(Debug)]
pub(crate) struct Meter {
    user: Arc<str>,
    pub rate: Rate,
    /// When each bucket is full again.
    full_at: Mutex<[Instant; 2]>,
    delays: Mutex<Delays>,
}

#[derive(Debug, Default)]
struct Delays {
    messages: u64,
    /// Until when messages wait, in ms of the monotonic clock.
    until: u64,
    /// When the meter was last put first among the slowed ones.
    listed_at: Option<Instant>,
    addresses: VecDeque<Arc<str>>,
}

impl RateLimits {
    /// No limits yet. `management` is the management address.
    pub fn new(management: Arc<str>) -> Self {
        Self {
            generation: AtomicU64::new(1),
            management,
            meters: Mutex::default(),
            delayed_messages: AtomicU64::new(0),
            slowed: Mutex::default(),
            quota: Quota::default(),
        }
    }

    /// Applies the settings to all connections. A user whose rate changes begins with full buckets.
    pub fn configure(&self, settings: &RateSettings) {
        let mut meters = self.meters.lock();
        if meters.settings != *settings {
            meters.settings.clone_from(settings);
            self.generation.fetch_add(1, Ordering::Release);
        }
    }

    #[inline]
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    pub(crate) fn is_free(&self, address: &str) -> bool {
        *self.management == *address
    }

    /// The meter of a user; `None` if it has no limit.
    pub(crate) fn meter(
        &self,
        user: &Arc<str>,
        roles: &BTreeSet<String>,
        now: Instant,
    ) -> Option<Arc<Meter>> {
        let mut meters = self.meters.lock();
        let rate = meters.settings.rate_of(user, roles);
        if rate == Rate::default() {
            return None;
        }
        if meters.by_user.len() >= meters.pruned_at {
            // A meter outlives its connections until it is full, so that reconnecting gives no new burst.
            let is_drawn = |meter: &Meter| meter.full_at.lock().iter().any(|at| *at > now);
            (meters.by_user).retain(|_, meter| Arc::strong_count(meter) > 1 || is_drawn(meter));
            meters.pruned_at = 2 * meters.by_user.len() + 64;
        }
        let meter = meters
            .by_user
            .entry((Arc::clone(user), rate))
            .or_insert_with(|| {
                Arc::new(Meter {
                    user: Arc::clone(user),
                    rate,
                    full_at: Mutex::default(),
                    delays: Mutex::default(),
                })
            });
        Some(Arc::clone(meter))
    }

    /// Records that `messages` for `address` wait until `due`.
    pub(crate) fn note_delay(
        &self,
        meter: &Arc<Meter>,
        messages: u64,
        address: Option<&Arc<str>>,
        due: Instant,
        now: Now,
    ) {
        self.delayed_messages.fetch_add(messages, Ordering::Relaxed);
        let mut delays = meter.delays.lock();
        let begins =
            delays.listed_at.is_none() || millis(now.monotonic) > delays.until + LOGGED_AFTER;
        delays.until = delays.until.max(millis(due));
        delays.messages += messages;
        if let Some(address) = address.filter(|it| !delays.addresses.contains(it)) {
            delays.addresses.truncate(ADDRESSES_MAX - 1);
            delays.addresses.push_front(Arc::clone(address));
        }
        if delays
            .listed_at
            .is_some_and(|at| now.monotonic.since(at) < BURST)
        {
            return;
        }
        delays.listed_at = Some(now.monotonic);
        drop(delays);
        let mut slowed = self.slowed.lock();
        slowed.retain(|other| other.user != meter.user);
        slowed.truncate(REPORTED_MAX - 1);
        slowed.push_front(Arc::clone(meter));
        drop(slowed);
        if begins && self.quota.admits("", "slowed", LINES_PER_MINUTE).is_some() {
            limits::USER_SLOWED.log(format!(
                "User {:?} has reached its rate limit ({}). Its producers are slowed; let them send less, or raise the limit.",
                meter.user, meter.rate
            ));
        }
    }

    /// The users that were lately slowed, by name, and the messages of all users that have had to wait.
    pub fn report(&self, now: Now) -> (Vec<SlowedUser>, u64) {
        let mut slowed = self.slowed.lock();
        slowed.retain(|meter| meter.delays.lock().until + REPORTED_FOR > millis(now.monotonic));
        let mut users = Vec::from_iter(slowed.iter().map(|meter| {
            let delays = meter.delays.lock();
            SlowedUser {
                user: Arc::clone(&meter.user),
                rate: meter.rate,
                delayed_messages: delays.messages,
                until: (now.wall + delays.until).saturating_sub(millis(now.monotonic)),
                addresses: delays.addresses.iter().cloned().collect(),
            }
        }));
        users.sort_by(|one, other| one.user.cmp(&other.user));
        (users, self.delayed_messages.load(Ordering::Relaxed))
    }
}

impl Meter {
    /// How long each bucket takes to regain `cost`.
    fn refill_times(&self, cost: Cost) -> [Duration; 2] {
        let time = |amount: u64, per_second: Option<NonZeroU64>| {
            let nanos = per_second.map_or(0, |rate| {
                (u128::from(amount) * 1_000_000_000).div_ceil(rate.get().into())
            });
            Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
        };
        [
            time(cost.messages, self.rate.messages),
            time(cost.bytes, self.rate.bytes),
        ]
    }

    /// How long `cost` takes at this rate.
    pub fn time_of(&self, cost: Cost) -> Duration {
        let [messages, bytes] = self.refill_times(cost);
        messages.max(bytes)
    }

    /// Takes `cost` from the buckets, and returns when it may be sent: after all earlier reservations. What exceeds a bucket
    /// waits until that is full, and overdraws it.
    pub fn reserve(&self, cost: Cost, now: Instant) -> Instant {
        let (mut full_at, times) = (self.full_at.lock(), self.refill_times(cost));
        let waits = full_at.iter().zip(times).map(|(full_at, time)| {
            full_at
                .since(now)
                .saturating_sub(BURST.saturating_sub(time))
        });
        let due = now.after(waits.max().unwrap_or_default());
        for (full_at, time) in full_at.iter_mut().zip(times) {
            *full_at = (*full_at).max(due).after(time);
        }
        due
    }
}

fn millis(instant: Instant) -> u64 {
    instant.as_nanos() / 1_000_000
}

#[cfg(test)]
pub(crate) mod tests {
    use hind_model::security::rates::RateSetting;

    use super::*;

    pub fn at(millis: u64) -> Now {
        Now {
            monotonic: Instant::from_nanos(millis * 1_000_000),
            wall: millis,
        }
    }

    /// The settings in which the role `limited` has this rate; 0 is no limit.
    pub fn settings(messages: u64, bytes: u64) -> RateSettings {
        let setting = RateSetting {
            messages: Some(NonZeroU64::new(messages)),
            bytes: Some(NonZeroU64::new(bytes)),
        };
        RateSettings {
            roles: [("limited".to_owned(), setting)].into(),
            ..RateSettings::default()
        }
    }

    pub fn limits(messages: u64, bytes: u64) -> RateLimits {
        let limits = RateLimits::new("activemq.management".into());
        limits.configure(&settings(messages, bytes));
        limits
    }

    fn meter(limits: &RateLimits, user: &str, millis: u64) -> Arc<Meter> {
        let meter = limits.meter(
            &user.into(),
            &["limited".to_owned()].into(),
            at(millis).monotonic,
        );
        meter.expect("the role has a limit")
    }

    /// When messages of these sizes, all offered at `millis`, are due.
    fn due(meter: &Meter, millis: u64, sizes: &[u64]) -> Vec<u64> {
        let reserve = |&bytes| meter.reserve(Cost { messages: 1, bytes }, at(millis).monotonic);
        sizes
            .iter()
            .map(reserve)
            .map(|it| it.as_nanos() / 1_000_000)
            .collect()
    }

    #[test]
    fn one_second_of_the_rate_passes_at_once_however_long_the_user_was_idle() {
        let meter = meter(&limits(4, 0), "ann", 0);
        assert_eq!(due(&meter, 0, &[1; 6]), [0, 0, 0, 0, 250, 500]);
        assert_eq!(due(&meter, 1_000, &[1; 3]), [1_000, 1_000, 1_250]);
        assert_eq!(
            due(&meter, 60_000, &[1; 5]),
            [60_000, 60_000, 60_000, 60_000, 60_250]
        );
    }

    #[test]
    fn the_tighter_of_both_limits_applies() {
        let meter = meter(&limits(2, 1_000), "ann", 0);
        assert_eq!(due(&meter, 0, &[10, 10, 10]), [0, 0, 500]);
        assert_eq!(due(&meter, 9_000, &[800, 800, 800]), [9_000, 9_600, 10_400]);
    }

    #[test]
    fn a_message_beyond_the_burst_waits_for_a_full_bucket_and_delays_the_next() {
        let meter = meter(&limits(0, 1_000), "ann", 0);
        assert_eq!(due(&meter, 0, &[500, 5_000, 100]), [0, 500, 4_600]);
    }

    #[test]
    fn a_meter_outlives_its_connections_only_until_it_is_full() {
        let limits = limits(1, 0);
        assert_eq!(due(&meter(&limits, "ann", 0), 0, &[1]), [0]);
        for number in 0..1_000 {
            meter(&limits, &number.to_string(), 0);
        }
        assert!(limits.meters.lock().by_user.len() < 100);
        assert_eq!(due(&meter(&limits, "ann", 0), 0, &[1]), [1_000]);
        assert_eq!(due(&meter(&limits, "bob", 0), 0, &[1]), [0]);
    }

    #[test]
    fn the_report_has_the_latest_users_and_addresses_for_five_minutes() {
        let limits = limits(1, 0);
        for user in 0..2 * REPORTED_MAX {
            let meter = meter(&limits, &format!("{user:03}"), 0);
            for address in 0..2 * ADDRESSES_MAX {
                let address = address.to_string().into();
                limits.note_delay(&meter, 1, Some(&address), at(500).monotonic, at(0));
            }
        }
        let (users, delayed) = limits.report(at(REPORTED_FOR));
        assert_eq!((users.len(), delayed), (REPORTED_MAX, 200 * 32));
        assert_eq!((&*users[0].user, users[0].delayed_messages), ("100", 32));
        assert_eq!(
            (users[0].addresses.len(), &*users[0].addresses[0]),
            (ADDRESSES_MAX, "31")
        );
        assert_eq!(limits.report(at(REPORTED_FOR + 500)).0, []);
    }
}
