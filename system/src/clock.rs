// SPDX-License-Identifier: Apache-2.0
//! The clock of the state machines and of all leases.

use std::time::Duration;

use hind_model::time::{self, Now};
use rustix::time::{ClockId, clock_gettime};

/// A lease runs out at its grantor while the holder's host is suspended, and Linux's `CLOCK_MONOTONIC` stops meanwhile.
#[cfg(target_os = "linux")]
const SOURCE: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const SOURCE: ClockId = ClockId::Monotonic;

/// Reads the machine's clocks. Its monotonic time starts at [`Clock::start`] and includes the time spent in suspension.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The uptime at the start, in nanoseconds.
    origin: u64,
}

impl Clock {
    /// A clock that starts now.
    pub fn start() -> Self {
        Self {
            origin: nanos(SOURCE),
        }
    }

    /// The current monotonic and wall-clock time.
    pub fn now(&self) -> Now {
        Now {
            monotonic: self.monotonic(),
            wall: nanos(ClockId::Realtime) / 1_000_000,
        }
    }

    /// The monotonic half of [`Clock::now`].
    pub fn monotonic(&self) -> time::Instant {
        time::Instant::from_nanos(nanos(SOURCE).saturating_sub(self.origin))
    }

    /// The same moment for the runtime's timers.
    ///
    /// Those stop during a suspension, so a timer that spans one fires late. Compare a lease with [`Clock::monotonic`] before
    /// relying on it; never conclude from a pending timer that it still runs.
    pub fn at(&self, instant: time::Instant) -> tokio::time::Instant {
        /// Timers refuse moments beyond their horizon; a year is never by any deadline's measure.
        const HORIZON: Duration = Duration::from_secs(365 * 24 * 3600);
        let now = self.monotonic();
        let runtime_now = tokio::time::Instant::now();
        // A moment in the past stays there: a timer set to the present would wait for the runtime's next tick.
        let base = runtime_now.checked_sub(now.since(instant));
        base.unwrap_or(runtime_now) + instant.since(now).min(HORIZON)
    }

    /// Sleeps until `deadline`, and at most 50 ms beyond the end of a suspension that has passed it.
    #[doc(hidden)]
    pub async fn sleep_until(&self, deadline: time::Instant) {
        const STEP: Duration = Duration::from_millis(50);
        loop {
            let left = deadline.since(self.monotonic());
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left.min(STEP)).await;
        }
    }
}

/// The time of a clock in nanoseconds; 0 before its epoch. `SystemTime` and `Duration` would cost more than the reading.
fn nanos(clock: ClockId) -> u64 {
    let time = clock_gettime(clock);
    let seconds = time.tv_sec.saturating_mul(1_000_000_000);
    u64::try_from(seconds.saturating_add(time.tv_nsec)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The two clocks differ on a host that was suspended, and under `unshare --time --boottime 1000`.
    #[cfg(target_os = "linux")]
    #[test]
    fn the_clock_includes_suspension_as_proc_uptime_does() {
        let proc_uptime = || {
            let text = std::fs::read_to_string("/proc/uptime").expect("readable");
            let seconds = text.split('.').next().expect("a number");
            seconds.parse::<u64>().expect("whole seconds")
        };
        let (before, read) = (proc_uptime(), nanos(SOURCE) / 1_000_000_000);
        // There is no upper bound: some container runtimes count /proc/uptime from the start of the container.
        assert!(before <= read, "{read} s is less than {before} s");
    }

    #[test]
    fn timers_are_set_by_the_time_left_and_not_by_the_time_since_the_start() {
        // As after a suspension: this clock has advanced, and the runtime's has not.
        let clock = Clock { origin: 0 };
        let second = Duration::from_secs(1);
        let before = tokio::time::Instant::now();
        let timer = clock.at(clock.monotonic().after(second));
        assert!(timer > before);
        assert!(timer <= tokio::time::Instant::now() + second);
    }
}
