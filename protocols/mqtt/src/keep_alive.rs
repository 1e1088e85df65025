// SPDX-License-Identifier: Apache-2.0
//! Keep-alive: how long a client may be silent before its connection is closed [MQTT-3.1.2-22; MQTT-3.1.2-24 of 3.1.1].

use std::time::Duration;

use hind_model::time::{Instant, Now};

use crate::codec::Version;
use crate::options::Options;

/// The keep-alive timer of one connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeepAlive {
    last_received: Instant,
    /// One and a half times the negotiated Keep Alive; `None`: unlimited.
    silence_max: Option<Duration>,
}

impl KeepAlive {
    /// Starts the timer for a client that requests `seconds`. Also returns the Server Keep Alive, if that differs.
    ///
    /// Only MQTT 5.0 has a Server Keep Alive, so an older client always gets the value that it requests.
    pub fn negotiate(
        seconds: u16,
        version: Version,
        options: &Options,
        now: Now,
    ) -> (Self, Option<u16>) {
        let server = options
            .server_keep_alive
            .filter(|server| version == Version::V5 && (seconds == 0 || seconds > *server));
        let agreed = server.unwrap_or(seconds);
        let keep_alive = Self {
            last_received: now.monotonic,
            silence_max: (agreed > 0).then(|| Duration::from_millis(u64::from(agreed) * 1500)),
        };
        (keep_alive, server.filter(|server| *server != seconds))
    }

    /// Restarts the timer because bytes have arrived.
    pub fn received(&mut self, now: Now) {
        self.last_received = now.monotonic;
    }

    /// When the connection times out.
    pub fn deadline(&self) -> Option<Instant> {
        Some(self.last_received.after(self.silence_max?))
    }

    /// Whether the deadline has passed.
    pub fn is_overdue(&self, now: Now) -> bool {
        self.deadline()
            .is_some_and(|deadline| deadline <= now.monotonic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agreed(client: u16, server: Option<u16>, version: Version) -> (Option<u64>, Option<u16>) {
        let options = Options {
            server_keep_alive: server,
            ..Options::default()
        };
        let (keep_alive, server_keep_alive) =
            KeepAlive::negotiate(client, version, &options, Now::default());
        let silence = keep_alive.silence_max.map(|silence| silence.as_secs());
        (silence, server_keep_alive)
    }

    #[test]
    fn mqtt_3_2_2_22_the_server_keep_alive_replaces_what_is_larger_or_without_limit() {
        let v5 = |client, server| agreed(client, server, Version::V5);
        assert_eq!(v5(10, Some(60)), (Some(15), None));
        assert_eq!(v5(60, Some(60)), (Some(90), None));
        assert_eq!(v5(61, Some(60)), (Some(90), Some(60)));
        assert_eq!(v5(0, Some(60)), (Some(90), Some(60)));
        assert_eq!(v5(61, None), (Some(91), None));
        assert_eq!(v5(0, None), (None, None));
        assert_eq!(v5(61, Some(0)), (None, Some(0)));
        assert_eq!(agreed(61, Some(60), Version::V3_1_1), (Some(91), None));
        assert_eq!(agreed(0, Some(60), Version::V3_1), (None, None));
    }
}
