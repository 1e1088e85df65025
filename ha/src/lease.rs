// SPDX-License-Identifier: Apache-2.0
//! The duration of a lease that a broker or a voter grants. `ha/PROTOCOL.md`, L1.

use std::time::Duration;

/// How long the holder trusts a lease, counted from the moment at which it sent the request.
pub const HELD: Duration = Duration::from_millis(1_500);
/// How long the grantor honours a lease: [`HELD`] with clock rates that are off by 1 %, plus 50 ms for scheduling.
pub const GRANTED: Duration = Duration::from_millis(1_581);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn l1_the_grantor_waits_longer_than_the_slowest_holder_trusts_the_lease() {
        let drift = HELD.as_secs_f64() * 1.01 / 0.99 + 0.050;
        assert!(GRANTED.as_secs_f64() >= drift);
    }
}
