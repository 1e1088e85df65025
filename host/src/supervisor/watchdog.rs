// SPDX-License-Identifier: Apache-2.0
//! Detects turns that take too long, because they stall all clients.

use std::time::Duration;

use hind_connections::runtime::turn::Turn;
use hind_logging::catalogue::server;
use hind_logging::line::Line;

/// The interval between two checks.
pub const PERIOD: Duration = Duration::from_secs(1);

/// Warns once about each slow turn.
#[derive(Debug, Default)]
pub struct Watchdog {
    has_warned: bool,
}

impl Watchdog {
    /// A turn is meant to take a millisecond.
    const TOO_LONG: Duration = Duration::from_secs(1);

    /// The warning to log, if the running turn is too slow and has not been reported yet.
    pub fn check(&mut self, turn: &Turn) -> Option<Line> {
        let Some(running) = turn.running_for().filter(|it| *it > Self::TOO_LONG) else {
            self.has_warned = false;
            return None;
        };
        if std::mem::replace(&mut self.has_warned, true) {
            return None;
        }
        Some(server::SLOW_TURN.line(format!(
            "The broker has been busy with one batch of commands for {:.1} seconds, and all clients wait. Check the host \
             for CPU starvation or swapping.",
            running.as_secs_f64()
        )))
    }
}
