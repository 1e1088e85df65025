// SPDX-License-Identifier: Apache-2.0
//! When a failed read of a page or large body is repeated.

use std::time::Duration;

/// The delays before the first retries.
const FIRST_DELAYS: [Duration; 4] = [
    Duration::from_millis(50),
    Duration::from_millis(250),
    Duration::from_secs(1),
    Duration::from_secs(4),
];
const LATER_DELAY: Duration = Duration::from_secs(2);

/// How often a read is repeated for a reader whose client waits for an answer.
pub(crate) const RETRIES_FOR_ANSWER: usize = FIRST_DELAYS.len();
/// The delay before a queue returns to messages that it has passed over.
pub(crate) const PASSED_OVER_DELAY: Duration = Duration::from_secs(10);

/// The delay before the next retry of a read that has been repeated so often.
pub(crate) fn delay(retries: usize) -> Duration {
    FIRST_DELAYS.get(retries).copied().unwrap_or(LATER_DELAY)
}
