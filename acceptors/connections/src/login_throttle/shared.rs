// SPDX-License-Identifier: Apache-2.0
//! The one [`LoginThrottle`] of a broker's acceptors and its web server, with its switch, counts and log lines.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Instant, SystemTime};

use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use hind_model::security::rates::{self, PasswordGuard};
use hind_model::security::user::Credentials;
use hind_model::text::shortened;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::{Attempt, LoginThrottle, Scope, Throttled, network};
use crate::token;

/// The passwords of one network that are checked at a time. The others wait for their verdicts, which may reach a limit.
const CHECKS_PER_NETWORK: usize = 16;
const BROKERS_MAX: usize = 1_024;
const LINES_PER_MINUTE: u32 = 10;
/// A client's user name is cut to this many characters.
const NAME_MAX: usize = 256;

/// A [`LoginThrottle`] for all threads.
#[derive(Debug, Default)]
pub struct SharedThrottle {
    is_off: AtomicBool,
    limits: Mutex<LoginThrottle>,
    checks: Mutex<Checks>,
    /// Where the right cluster password has come from, the latest first.
    brokers: Mutex<VecDeque<IpAddr>>,
    proofs: AtomicU64,
    throttled: Mutex<rates::Throttled>,
    quota: Quota,
}

#[derive(Debug, Default)]
struct Checks {
    by_network: HashMap<IpAddr, Weak<Semaphore>>,
    /// The size at which the unused ones are dropped.
    pruned_at: usize,
}

/// Whether the password is a token. Tokens cannot be guessed, and they expire for many clients of one address at once, so
/// they are neither counted nor throttled. Padding with spaces or NUL, which some hashes ignore, makes no token.
pub fn is_token(user: &str, password: &str) -> bool {
    let length_min = if user.is_empty() { 16 } else { 64 };
    password.len() >= length_min && password.bytes().all(|byte| byte.is_ascii_graphic())
}

/// The time in ms since 1970.
pub fn wall_time() -> u64 {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

impl SharedThrottle {
    pub(crate) fn set_off(&self, is_off: bool) {
        self.is_off.store(is_off, Ordering::Relaxed);
    }

    /// Applies `login-throttling-strict`.
    pub fn set_strict(&self, is_strict: bool) {
        self.limits.lock().is_strict = is_strict;
    }

    /// `login-throttling-strict`.
    pub(crate) fn is_strict(&self) -> bool {
        self.limits.lock().is_strict
    }

    /// Whether another log line of this kind is within the limit.
    pub(crate) fn may_log(&self, kind: &'static str) -> bool {
        self.quota.admits("", kind, LINES_PER_MINUTE).is_some()
    }

    /// Whether `login-throttling-enabled` is false.
    pub fn is_off(&self) -> bool {
        self.is_off.load(Ordering::Relaxed)
    }

    /// See [`LoginThrottle::check`].
    ///
    /// # Errors
    /// A limit has been reached.
    pub fn check(&self, attempt: &Attempt<'_>) -> Result<(), Throttled> {
        match self.is_off() {
            true => Ok(()),
            false => self.limits.lock().check(attempt, Instant::now()),
        }
    }

    /// Records the verdict on a password.
    pub fn record(&self, attempt: &Attempt<'_>, is_right: bool) {
        match is_right {
            _ if self.is_off() => {}
            true => self.limits.lock().succeeded(attempt, Instant::now()),
            false => self.limits.lock().failed(attempt, Instant::now()),
        }
    }

    /// Counts a throttled login. Returns its client and user for a log line, if it deserves one.
    pub fn count(&self, attempt: &Attempt<'_>, throttled: Throttled) -> Option<String> {
        let peer = attempt.peer.to_canonical();
        let client = match attempt.forwarded {
            Some(client) => format!("{client} (forwarded by {peer})"),
            None => peer.to_string(),
        };
        let user = shortened(token::redacted(attempt.user), NAME_MAX).into_owned();
        let mut all = self.throttled.lock();
        *all = rates::Throttled {
            count: all.count + 1,
            at: wall_time(),
            client: format!("{client} as user {user:?}"),
        };
        let is_logged = throttled.is_first && self.may_log("logins");
        is_logged.then(|| format!("{client}, now as user {user:?}"))
    }

    /// Counts and logs a throttled login at an acceptor.
    pub(crate) fn note(&self, attempt: &Attempt<'_>, throttled: Throttled) {
        if let Some(client) = self.count(attempt, throttled) {
            security::LOGINS_THROTTLED_AT_ACCEPTOR.log(format!(
                "Too many failed logins from {client}. Logins {} are delayed or refused; correct the client's password, or \
                 block its address.",
                throttled.scope.affected()
            ));
        }
    }

    pub(crate) fn report(&self) -> rates::Throttled {
        self.throttled.lock().clone()
    }

    /// The permits for checking passwords from this address.
    pub(crate) fn checks_of(&self, peer: IpAddr) -> Arc<Semaphore> {
        let mut checks = self.checks.lock();
        if checks.by_network.len() >= checks.pruned_at {
            checks.by_network.retain(|_, it| it.strong_count() > 0);
            checks.pruned_at = 2 * checks.by_network.len() + 64;
        }
        let known = checks.by_network.entry(network(peer)).or_default();
        known.upgrade().unwrap_or_else(|| {
            let permits = Arc::new(Semaphore::new(CHECKS_PER_NETWORK));
            *known = Arc::downgrade(&permits);
            permits
        })
    }

    /// Stands for the password of a SCRAM proof, which the broker does not learn. So each proof counts as a new guess.
    pub(crate) fn unknown_password(&self) -> String {
        format!("\0{}", self.proofs.fetch_add(1, Ordering::Relaxed))
    }

    /// Counts a password that the caller has compared, and returns whether it is accepted.
    fn admits(&self, attempt: &Attempt<'_>, is_right: bool) -> bool {
        // The caller cannot wait, so only guesses for this very user count against it.
        let applies =
            |it: &Throttled| matches!(it.scope, Scope::Password | Scope::User) || self.is_strict();
        if let Some(throttled) = self.check(attempt).err().filter(applies) {
            self.note(attempt, throttled);
            return false;
        }
        self.record(attempt, is_right);
        is_right
    }

    /// Counts the cluster credentials in another broker's greeting, and returns whether they are accepted.
    pub fn admits_broker(
        &self,
        peer: Option<IpAddr>,
        (user, password): (&str, &str),
        is_right: bool,
    ) -> bool {
        // Without an address the socket is closed already.
        let Some(peer) = peer else { return false };
        let attempt = Attempt {
            peer,
            forwarded: None,
            user,
            password,
            realm: 0,
            is_of_broker: true,
            is_of_web: false,
        };
        let is_admitted = self.admits(&attempt, is_right);
        if is_admitted {
            self.add_broker(peer);
        }
        is_admitted
    }

    fn add_broker(&self, peer: IpAddr) {
        let (mut brokers, peer) = (self.brokers.lock(), peer.to_canonical());
        brokers.retain(|known| *known != peer);
        brokers.truncate(BROKERS_MAX - 1);
        brokers.push_front(peer);
    }

    /// Whether a broker has greeted with the right cluster password from this address.
    pub(crate) fn is_broker(&self, peer: IpAddr) -> bool {
        self.brokers.lock().contains(&peer.to_canonical())
    }

    /// The guard for the protocol machine of a client at this address.
    pub(crate) fn guard(self: &Arc<Self>, peer: IpAddr) -> Box<dyn PasswordGuard> {
        Box::new(Guard(Arc::clone(self), peer))
    }
}

/// Guards Core's `CLUSTER_CONNECT`, which has a password, and MQTT's re-authentication by SCRAM, which has none.
#[derive(Debug)]
struct Guard(Arc<SharedThrottle>, IpAddr);

impl PasswordGuard for Guard {
    fn admits(&self, credentials: &Credentials, is_right: bool) -> bool {
        let (Self(throttle, peer), user) = (self, credentials.user.as_deref().unwrap_or_default());
        if let Some(password) = &credentials.password {
            return throttle.admits_broker(Some(*peer), (user, password), is_right);
        }
        let password = &throttle.unknown_password();
        let attempt = Attempt {
            peer: *peer,
            forwarded: None,
            user,
            password,
            realm: 0,
            is_of_broker: false,
            is_of_web: false,
        };
        throttle.admits(&attempt, is_right)
    }
}

impl Scope {
    /// The logins that share the limit, for a log line.
    pub const fn affected(self) -> &'static str {
        match self {
            Self::Password => "with that password",
            Self::User => "of that client as that user",
            Self::Client => "of that client",
            Self::Network => "from that address or IPv6 prefix",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_or_nameless_password_is_a_token_unless_it_is_padded() {
        let long = "a.".repeat(32);
        assert!(is_token("ann", &long) && is_token("", &long[..16]));
        assert!(!is_token("ann", &long[..63]) && !is_token("", "1234"));
        for padding in [" ", "\0"] {
            assert!(!is_token("ann", &format!("guess{}", padding.repeat(64))));
        }
    }

    #[test]
    fn guesses_of_the_cluster_password_are_throttled_unless_that_is_turned_off() {
        let (throttle, peer) = (SharedThrottle::default(), IpAddr::from([192, 0, 2, 1]));
        let greet = |password: &str| {
            throttle.admits_broker(Some(peer), ("cluster", password), password == "right")
        };
        assert!(!(0..5).any(|guess| greet(&guess.to_string())));
        assert!(!greet("right") && !throttle.is_broker(peer));
        assert_eq!(throttle.report().client, "192.0.2.1 as user \"cluster\"");
        throttle.set_off(true);
        assert!(greet("right") && throttle.is_broker(peer));
        assert_eq!(throttle.report().count, 1);
    }
}
