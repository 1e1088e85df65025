// SPDX-License-Identifier: Apache-2.0
//! The connection TTL: how long a client may be silent before its connection is closed.

use std::time::Duration;

use hind_model::time::{Instant, Now};

use crate::codec::packet::connection::Ping;

/// The TTL until the client's first PING (manual, chapter Detecting Dead Connections).
pub const DEFAULT_TTL: Duration = Duration::from_secs(60);

/// The deadline by which a client must send data. Any byte moves it; a PING also sets the TTL.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConnectionTtl {
    /// The TTL that the client has asked for; `None`: no limit.
    requested: Option<Duration>,
    /// The broker's `connection-ttl-override`, which replaces the client's TTL.
    ttl_override: Option<Duration>,
    last_activity: Instant,
    /// The socket is gone, and the client may reattach over another.
    is_detached: bool,
}

impl ConnectionTtl {
    /// The TTL of a new connection. `ttl_override` is the broker's `connection-ttl-override`.
    pub const fn new(now: Now, ttl_override: Option<Duration>) -> Self {
        Self {
            requested: Some(DEFAULT_TTL),
            ttl_override,
            last_activity: now.monotonic,
            is_detached: false,
        }
    }

    /// Records that data has arrived.
    pub fn record_activity(&mut self, now: Now) {
        self.last_activity = now.monotonic;
    }

    /// Records a PING. A negative TTL in it means no limit.
    pub fn ping(&mut self, now: Now, ping: &Ping) {
        self.record_activity(now);
        let millis = u64::try_from(ping.connection_ttl).ok();
        self.requested = millis.map(Duration::from_millis);
    }

    /// The socket is gone. The client has its TTL to reattach, or [`DEFAULT_TTL`] if it has no limit.
    pub fn detach(&mut self) {
        self.is_detached = true;
    }

    /// The client has connected again to reattach.
    pub fn reattach(&mut self, now: Now) {
        self.is_detached = false;
        self.record_activity(now);
    }

    /// Whether the socket is gone.
    pub const fn is_detached(&self) -> bool {
        self.is_detached
    }

    /// The shorter of the two TTLs, so that a very long override does not count as the client's turning off its heartbeats.
    pub(crate) fn before_login(&self) -> Option<Duration> {
        self.requested.into_iter().chain(self.ttl_override).min()
    }

    /// The TTL that applies now.
    fn effective_ttl(&self) -> Option<Duration> {
        self.ttl_override
            .or(self.requested)
            .or(self.is_detached.then_some(DEFAULT_TTL))
    }

    /// When the connection is closed unless data arrives.
    pub fn deadline(&self) -> Option<Instant> {
        Some(self.last_activity.after(self.effective_ttl()?))
    }

    /// The TTL, if the client has been silent for that long.
    pub fn overdue(&self, now: Now) -> Option<Duration> {
        let deadline = self.deadline()?;
        (deadline <= now.monotonic).then_some(self.effective_ttl()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Now {
        Now {
            monotonic: Instant::from_nanos(millis * 1_000_000),
            wall: 0,
        }
    }

    #[test]
    fn a_connection_expires_after_the_ttl_of_its_last_ping() {
        let mut ttl = ConnectionTtl::new(at(0), None);
        assert_eq!(ttl.deadline(), Some(at(60_000).monotonic));
        let ping = Ping {
            connection_ttl: 5_000,
        };
        ttl.ping(at(1_000), &ping);
        assert_eq!(ttl.overdue(at(5_999)), None);
        assert_eq!(ttl.overdue(at(6_000)), Some(Duration::from_secs(5)));
        ttl.record_activity(at(6_000));
        assert_eq!(ttl.deadline(), Some(at(11_000).monotonic));
    }

    #[test]
    fn a_negative_ttl_never_expires_unless_the_broker_overrides_it() {
        let unlimited = Ping { connection_ttl: -1 };
        let mut ttl = ConnectionTtl::new(at(0), None);
        ttl.ping(at(0), &unlimited);
        assert_eq!((ttl.deadline(), ttl.overdue(at(1 << 40))), (None, None));
        let mut overridden = ConnectionTtl::new(at(0), Some(Duration::from_secs(9)));
        overridden.ping(at(500), &unlimited);
        assert_eq!(overridden.deadline(), Some(at(9_500).monotonic));
    }

    #[test]
    fn a_detached_client_without_a_ttl_expires_after_the_default() {
        let mut ttl = ConnectionTtl::new(at(0), None);
        ttl.ping(at(0), &Ping { connection_ttl: -1 });
        ttl.detach();
        assert_eq!(ttl.overdue(at(59_999)), None);
        assert_eq!(ttl.overdue(at(60_000)), Some(DEFAULT_TTL));
        ttl.reattach(at(60_000));
        assert_eq!(ttl.deadline(), None, "its own TTL applies again");
    }
}
