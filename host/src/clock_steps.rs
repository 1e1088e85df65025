// SPDX-License-Identifier: Apache-2.0
//! Logs each step of the host's wall clock, also on a backup.

use std::time::Duration;

use hind_logging::catalogue::server;
use hind_model::time::{Now, format_uptime};
use hind_system::clock::Clock;

/// The time between two readings, and the smallest step that is logged.
const PERIOD: Duration = Duration::from_secs(1);

/// Compares the wall clock with the monotonic one for as long as the runtime lasts.
pub(crate) async fn log_clock_steps() {
    let clock = Clock::start();
    let mut before = clock.now();
    loop {
        tokio::time::sleep(PERIOD).await;
        let now = clock.now();
        // A pause of the process between the readings of the two clocks would look like a step.
        if clock.monotonic().since(now.monotonic) > PERIOD / 10 {
            continue;
        }
        if let Some(step) = describe_step(before, now) {
            server::CLOCK_STEPPED.log(format!(
                "The host's clock was set {step}. Message expiry, scheduled delivery and new timestamps follow it. Unless this \
                 was a correction, check the host's time synchronisation."
            ));
        }
        before = now;
    }
}

fn describe_step(before: Now, now: Now) -> Option<String> {
    let expected = Duration::from_millis(before.wall) + now.monotonic.since(before.monotonic);
    let shown = Duration::from_millis(now.wall);
    let direction = if shown > expected { "forward" } else { "back" };
    // In whole seconds, or the rounding of the readings would make an hour 59 minutes.
    let step = Duration::from_secs((shown.abs_diff(expected) + PERIOD / 10).as_secs());
    (step >= PERIOD).then(|| format!("{direction} by {}", format_uptime(step)))
}

#[cfg(test)]
mod tests {
    use hind_model::time::Instant;

    use super::*;

    #[test]
    fn a_step_is_described_and_a_pause_is_none() {
        let at = |seconds: u64, wall| Now {
            monotonic: Instant::from_nanos(seconds * 1_000_000_000),
            wall,
        };
        let step = |now| describe_step(at(0, 600_000), now);
        assert_eq!(step(at(60, 660_001)), None);
        assert_eq!(step(at(1, 4_200_999)).as_deref(), Some("forward by 1 hour"));
        assert_eq!(step(at(1, 1_000)).as_deref(), Some("back by 10 minutes"));
    }
}
