// SPDX-License-Identifier: Apache-2.0
//! When a failed read of a page or large body is repeated.

use std::time::Duration;

/// How often a read is repeated for a reader whose client waits for an answer: for about five seconds.
pub(crate) const RETRIES_FOR_ANSWER: usize = 7;
/// The delay before a queue returns to messages that it has passed over.
pub(crate) const PASSED_OVER_DELAY: Duration = Duration::from_secs(10);

/// The delay before the next retry of a read that has been repeated so often.
pub(crate) fn delay(retries: usize) -> Duration {
    Duration::from_millis(match retries {
        0 => 50,
        1 => 250,
        _ => 1_000,
    })
}
