// SPDX-License-Identifier: Apache-2.0
//! Limits how often one address may connect to an acceptor (`connectionAttemptsPerMinute`).

use std::collections::HashMap;
use std::net::IpAddr;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use hind_engine::management::client_events::Reason;
use hind_logging::catalogue::acceptors;
use hind_model::security::rates::Throttled;
use parking_lot::Mutex;

use super::options::AcceptorOptions;
use super::proxy::Origin;
use super::{Acceptor, LINES_PER_MINUTE};
use crate::login_throttle::{make_room, network, wall_time};

const MINUTE: Duration = Duration::from_secs(60);

/// A token bucket of one minute's attempts for each IPv4 address or IPv6 /64. A full table forgets the fullest buckets.
#[derive(Debug)]
pub(super) struct Attempts {
    per_minute: NonZeroU32,
    /// When each bucket is full again.
    full_at: Mutex<HashMap<IpAddr, Instant>>,
}

impl Attempts {
    /// `None` if the acceptor has no limit.
    pub fn of(options: &AcceptorOptions) -> Option<Self> {
        Some(Self {
            per_minute: options
                .params
                .get("connectionAttemptsPerMinute")?
                .parse()
                .ok()?,
            full_at: Mutex::default(),
        })
    }

    /// Counts an attempt, unless it is beyond the limit.
    fn admits(&self, source: IpAddr, now: Instant) -> bool {
        let mut buckets = self.full_at.lock();
        make_room(&mut buckets, |full_at| *full_at);
        let full_at = buckets.entry(network(source)).or_insert(now);
        let then = now.max(*full_at) + MINUTE / self.per_minute.get();
        let is_within = then <= now + MINUTE;
        if is_within {
            *full_at = then;
        }
        is_within
    }
}

impl Acceptor {
    /// Whether a new connection is beyond the limit of its address. If so, that is counted and logged.
    pub(super) fn refuses_attempt(&self, origin: Origin) -> bool {
        let (Some(attempts), source) = (&self.attempts, origin.peer.ip().to_canonical()) else {
            return false;
        };
        let is_health_check = self.options.proxy_protocol && origin.proxy.is_none();
        if is_health_check || attempts.admits(source, Instant::now()) || self.is_broker(source) {
            return false;
        }
        let (name, limit) = (&self.options.name, attempts.per_minute);
        let mut refused = self.context.refused_connections.lock();
        *refused = Throttled {
            count: refused.count + 1,
            at: wall_time(),
            client: format!("{source} at the acceptor {name}"),
        };
        drop(refused);
        self.report(
            origin.peer,
            Reason::AttemptLimit,
            &format!("connectionAttemptsPerMinute is {limit}"),
        );
        self.log_limited("attempts", LINES_PER_MINUTE, || {
            acceptors::ATTEMPTS_EXCEEDED.line(format!(
                "Refused a connection from {source} on acceptor {name}: that address has exceeded \
                 connectionAttemptsPerMinute={limit}. Let the client reconnect less often, or raise the limit."
            ))
        });
        true
    }

    /// Whether another broker has this address. A refusal of its link or vote request could delay a failover.
    fn is_broker(&self, source: IpAddr) -> bool {
        let peers = &self.context.peers;
        let is_source = |address: &String| {
            let known = peers
                .dialer()
                .resolver()
                .cached(address)
                .unwrap_or_default();
            known.iter().any(|it| it.ip().to_canonical() == source)
        };
        self.context.throttle.is_broker(source) || peers.addresses().iter().any(is_source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_or_prefix_has_a_minute_of_attempts_at_once_and_survives_a_flood_of_others() {
        let mut options = AcceptorOptions::new("a", "localhost", 0, Vec::new());
        options
            .params
            .insert("connectionAttemptsPerMinute".into(), "3".into());
        let (attempts, start) = (Attempts::of(&options).expect("a limit"), Instant::now());
        let admitted = |source: &str, seconds, tries| {
            let (source, now) = (
                source.parse().expect("an address"),
                start + Duration::from_secs(seconds),
            );
            (0..tries).filter(|_| attempts.admits(source, now)).count()
        };
        assert_eq!(admitted("192.0.2.1", 0, 9), 3);
        assert_eq!(admitted("::ffff:192.0.2.1", 19, 9), 0);
        assert_eq!(admitted("192.0.2.1", 20, 9), 1);
        assert_eq!(
            admitted("2001:db8::1", 20, 2) + admitted("2001:db8::2", 20, 2),
            3
        );
        for number in 1..40_000 {
            assert_eq!(admitted(&format!("2001:db8:{number:x}::1"), 20, 1), 1);
        }
        assert!(attempts.full_at.lock().len() <= 16_384);
        assert_eq!(admitted("192.0.2.1", 20, 9), 0);
        assert_eq!(admitted("192.0.2.1", 900, 9), 3);
    }
}
