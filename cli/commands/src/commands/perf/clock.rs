// SPDX-License-Identifier: Apache-2.0
//! Microseconds since 1970 that never run backwards, so that two programs can measure together.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// A clock that is set once.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    wall: i64,
    start: Instant,
}

impl Clock {
    pub fn start() -> Self {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH);
        Self {
            wall: wall.map_or(0, |wall| {
                i64::try_from(wall.as_micros()).unwrap_or(i64::MAX)
            }),
            start: Instant::now(),
        }
    }

    /// Now, in µs.
    pub fn now(&self) -> i64 {
        self.wall + i64::try_from(self.start.elapsed().as_micros()).unwrap_or(i64::MAX)
    }
}
