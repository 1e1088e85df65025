// SPDX-License-Identifier: Apache-2.0
//! The pauses between the attempts of a link to another broker.

use std::time::Duration;

use crate::address::settings::Factor;
use crate::outgoing::Retry;

/// Pauses that grow with each failure in a row, up to a limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Backoff {
    pub first: Duration,
    pub multiplier: Factor,
    pub max: Duration,
}

impl Backoff {
    /// Keeps a configured pause of 0 from becoming a busy loop.
    pub const MIN: Duration = Duration::from_millis(10);

    pub const fn doubling(first: Duration, max: Duration) -> Self {
        Self {
            first,
            multiplier: Factor::from_millionths(2_000_000),
            max,
        }
    }

    pub const fn constant(pause: Duration) -> Self {
        Self::doubling(pause, pause)
    }

    /// The pause that follows this many earlier ones in a row.
    pub fn pause(self, earlier: u32) -> Duration {
        let grow = |pause, _| self.multiplier.times(pause);
        let pause = (0..earlier.min(256)).fold(self.first, grow);
        pause.min(self.max).max(Self::MIN)
    }

    /// Counts a failure in `failures`, and returns the pause before the next attempt.
    pub fn fail(self, failures: &mut u32) -> Duration {
        let earlier = std::mem::replace(failures, failures.saturating_add(1));
        self.pause(earlier)
    }
}

impl From<Retry> for Backoff {
    fn from(retry: Retry) -> Self {
        Self {
            first: retry.interval,
            multiplier: retry.multiplier,
            max: retry.max_interval,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses(backoff: Backoff) -> [u128; 5] {
        let mut failures = 0;
        [(); 5].map(|()| backoff.fail(&mut failures).as_millis())
    }

    #[test]
    fn pauses_grow_between_the_least_and_the_longest() {
        let ms = Duration::from_millis;
        assert_eq!(
            pauses(Backoff::doubling(ms(100), ms(500))),
            [100, 200, 400, 500, 500]
        );
        assert_eq!(
            pauses(Backoff::doubling(ms(4), ms(500))),
            [10, 10, 16, 32, 64]
        );
        assert_eq!(pauses(Backoff::constant(ms(0))), [10; 5]);
        assert_eq!(Backoff::doubling(ms(1), ms(70)).pause(u32::MAX), ms(70));
    }
}
