// SPDX-License-Identifier: Apache-2.0
//! Limits how fast a client can guess passwords.
//!
//! A repeated wrong password counts once, except with SCRAM, where the broker does not see it. A user who has logged in from
//! an address is subject only to the per-user limit there. A broker's greeting and an MQTT re-authentication cannot wait, so
//! that limit refuses them.

mod shared;

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

pub use shared::{SharedThrottle, is_token, wall_time};

/// The entries of each table. A full table drops the half whose times are the oldest.
const ENTRIES_MAX: usize = 16_384;
/// All failures are forgiven after this time, however many were checked in parallel.
const DEBT_MAX: Duration = Duration::from_secs(300);

/// A login with a password.
#[derive(Clone, Copy)]
pub struct Attempt<'a> {
    /// The other end of the connection.
    pub peer: IpAddr,
    /// The client that the peer claims to forward. It need not be true: see [`Scope::Network`].
    pub forwarded: Option<IpAddr>,
    /// The name as the client has sent it.
    pub user: &'a str,
    /// Kept only as part of a keyed hash.
    pub password: &'a str,
    /// Differs between realms, and after a change of their users. A password that was wrong may be right then.
    pub realm: u64,
    /// It is another broker's greeting, which the failures of other users must not hold up.
    pub is_of_broker: bool,
    /// It is a login at the web server, which refuses beyond a limit. So failures of other users at the acceptors do not count.
    pub is_of_web: bool,
}

impl std::fmt::Debug for Attempt<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut tuple = f.debug_tuple("Attempt");
        tuple.field(&self.peer).field(&self.user).finish()
    }
}

impl Attempt<'_> {
    /// The peer's IPv4 address or IPv6 /64. Attempts of different networks share no limit.
    pub fn network(&self) -> IpAddr {
        network(self.peer)
    }
}

/// The attempts that share a limit. A client is a peer's address together with the network that it forwards.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Scope {
    /// Of one client, with one user and password.
    Password,
    /// Of one client, with one user.
    User,
    /// Of one client.
    Client,
    /// Of one [network](Attempt::network). This bounds a guesser who changes the IPv6 address or invents forwarded clients.
    Network,
}

impl Scope {
    const ALL: [Self; 4] = [Self::Password, Self::User, Self::Client, Self::Network];

    /// The failures that are free, and the time after which one more is. Each scope allows more than the one before, so one
    /// user or client cannot exhaust the limit that it shares with others.
    const fn limit(self) -> (u32, Duration) {
        match self {
            Self::Password | Self::User => (5, Duration::from_secs(10)),
            Self::Client => (15, Duration::from_secs(5)),
            Self::Network => (30, Duration::from_secs(2)),
        }
    }
}

impl Throttled {
    /// How long a login waits before it is checked anyway, unless throttling is strict. The limits that users share are also
    /// reached by many clients with an outdated password each, so their wait is below any client's timeout.
    pub fn delay(self) -> Duration {
        let delay_max = match self.scope {
            Scope::Password | Scope::User => Duration::from_secs(5),
            Scope::Client | Scope::Network => Duration::from_secs(2),
        };
        self.retry_after.min(delay_max)
    }
}

/// A limit that an attempt has reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Throttled {
    /// The limit that has been reached.
    pub scope: Scope,
    /// When the attempt would be checked.
    pub retry_after: Duration,
    /// It is the first refusal since this limit was last unused, and so worth a log line.
    pub is_first: bool,
}

/// A token bucket of failed logins for each [`Scope`].
///
/// Call [`check`](Self::check), then the login modules, then [`failed`](Self::failed) or [`succeeded`](Self::succeeded). For
/// exact limits, do so for one attempt of a [network](Attempt::network) at a time.
///
/// *Invariants*
/// - Unless it is strict, a limit ends one period after the last new wrong password.
/// - Whether an attempt is throttled does not depend on whether its password is right. Otherwise that would answer a guess.
/// - A repeated wrong password counts only against itself, so a client with an outdated one does not lock out its neighbours.
/// - A success refills no bucket that a guesser uses.
#[derive(Debug, Default)]
pub struct LoginThrottle {
    /// Failures that were checked beyond a limit count too.
    pub is_strict: bool,
    hasher: RandomState,
    buckets: HashMap<u64, Bucket>,
    /// When each client last logged in as a user. For that user, it is exempt from the limits that it shares with others.
    admitted: HashMap<u64, Instant>,
}

#[derive(Clone, Copy, Debug)]
struct Bucket {
    /// When all its failures are forgiven.
    full_at: Instant,
    has_refused: bool,
}

impl LoginThrottle {
    /// Decides whether the password may be checked.
    ///
    /// # Errors
    /// A limit has been reached. The refused attempt does not count.
    pub fn check(&mut self, attempt: &Attempt<'_>, now: Instant) -> Result<(), Throttled> {
        let is_known = self.admitted.contains_key(&self.key(Scope::User, attempt));
        let scopes = if is_known || attempt.is_of_broker {
            &[Scope::Password, Scope::User][..]
        } else {
            &Scope::ALL
        };
        let waits = scopes.iter().filter_map(|scope| {
            let (key, (free, period)) = (self.key(*scope, attempt), scope.limit());
            let debt = self.buckets.get(&key)?.full_at.duration_since(now);
            let wait = debt.saturating_sub(period * (free - 1));
            (!wait.is_zero()).then_some((wait, *scope, key))
        });
        let Some((retry_after, scope, key)) = waits.max_by_key(|(wait, ..)| *wait) else {
            return Ok(());
        };
        let bucket = self.buckets.get_mut(&key);
        Err(Throttled {
            scope,
            retry_after,
            is_first: bucket.is_some_and(|it| !std::mem::replace(&mut it.has_refused, true)),
        })
    }

    /// Counts a wrong password.
    pub fn failed(&mut self, attempt: &Attempt<'_>, now: Instant) {
        let password = self.key(Scope::Password, attempt);
        let scopes = match self.buckets.contains_key(&password) {
            true => &[Scope::Password][..],
            false => &Scope::ALL,
        };
        make_room(&mut self.buckets, |bucket| bucket.full_at);
        for scope in scopes {
            let unused = Bucket {
                full_at: now,
                has_refused: false,
            };
            let key = self.key(*scope, attempt);
            let bucket = self.buckets.entry(key).or_insert(unused);
            if bucket.full_at < now {
                *bucket = unused;
            }
            let (free, period) = scope.limit();
            // Parallel attempts overdraw a bucket. With one password they are no further guesses.
            let debt_max = match self.is_strict && *scope != Scope::Password {
                true => DEBT_MAX,
                false => period * free,
            };
            bucket.full_at = (bucket.full_at + period).min(now + debt_max);
        }
    }

    /// Records a right password.
    pub fn succeeded(&mut self, attempt: &Attempt<'_>, now: Instant) {
        self.buckets.remove(&self.key(Scope::Password, attempt));
        make_room(&mut self.admitted, |last| *last);
        self.admitted.insert(self.key(Scope::User, attempt), now);
    }

    fn key(&self, scope: Scope, attempt: &Attempt<'_>) -> u64 {
        let client = match attempt.is_of_broker {
            true => (attempt.network(), None),
            false => (attempt.peer.to_canonical(), attempt.forwarded.map(network)),
        };
        // LDAP ignores case and surrounding spaces.
        let user = || attempt.user.trim().to_lowercase();
        match scope {
            Scope::Password => self.hash(
                scope,
                (client, attempt.realm, attempt.user, attempt.password),
            ),
            Scope::User => self.hash(scope, (client, user())),
            Scope::Client => self.hash(scope, (client, attempt.is_of_web)),
            Scope::Network => self.hash(scope, (attempt.network(), attempt.is_of_web)),
        }
    }

    fn hash(&self, scope: Scope, parts: impl Hash) -> u64 {
        self.hasher.hash_one((scope, parts))
    }
}

/// An IPv4 address, or the /64 of an IPv6 address.
pub(crate) fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    }
}

/// Makes room for the entries of one attempt.
pub(crate) fn make_room<K: Copy + Ord + Hash, T>(
    table: &mut HashMap<K, T>,
    time: impl Fn(&T) -> Instant,
) {
    if table.len() + Scope::ALL.len() > ENTRIES_MAX {
        let mut entries = Vec::from_iter(table.iter().map(|(key, it)| (time(it), *key)));
        let (older, ..) = entries.select_nth_unstable(ENTRIES_MAX / 2);
        for (_, key) in older {
            table.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RIGHT: &str = "right";

    struct Logins {
        throttle: LoginThrottle,
        now: Instant,
        guesses: u32,
    }

    impl Logins {
        fn new() -> Self {
            Self {
                throttle: LoginThrottle::default(),
                now: Instant::now(),
                guesses: 0,
            }
        }

        /// `from` is a peer, or `CLIENT via PEER`.
        fn attempt(&mut self, from: &str, user: &str, password: &str) -> Result<(), Throttled> {
            let mut addresses = from
                .rsplit(" via ")
                .map(|it| it.parse().expect("an address"));
            let attempt = Attempt {
                peer: addresses.next().expect("a peer"),
                forwarded: addresses.next(),
                user,
                password,
                realm: 0,
                is_of_broker: user == "cluster",
                is_of_web: false,
            };
            self.throttle.check(&attempt, self.now)?;
            match password {
                RIGHT => self.throttle.succeeded(&attempt, self.now),
                _ => self.throttle.failed(&attempt, self.now),
            }
            Ok(())
        }

        /// Tries 100 new passwords, each with a client and user, and counts those that are checked.
        fn guess(&mut self, by: impl Fn(u32) -> (String, String)) -> usize {
            let checked = (0..100).filter(|_| {
                self.guesses += 1;
                let (from, user) = by(self.guesses);
                self.attempt(&from, &user, &self.guesses.to_string())
                    .is_ok()
            });
            checked.count()
        }

        fn guess_for(&mut self, from: &str, user: &str) -> usize {
            self.guess(|_| (from.into(), user.into()))
        }

        fn admits(&mut self, from: &str, user: &str) -> bool {
            self.attempt(from, user, RIGHT).is_ok()
        }
    }

    #[test]
    fn after_five_wrong_passwords_even_the_right_one_waits_for_the_stated_time() {
        let mut logins = Logins::new();
        assert!(logins.admits("192.0.2.1", "ann"));
        assert_eq!(logins.guess_for("192.0.2.1", "ann"), 5);
        logins.now += Duration::from_secs(3);
        let refusal = logins.attempt("::ffff:192.0.2.1", " Ann", RIGHT);
        let wait = refusal.expect_err("it is throttled").retry_after;
        assert_eq!(wait, Duration::from_secs(7));
        logins.now += wait;
        assert!(logins.admits("192.0.2.1", "ann"));
        assert_eq!(logins.guess_for("192.0.2.1", "ann"), 1);
    }

    #[test]
    fn a_guesser_locks_out_no_other_user_address_or_client_of_its_proxy() {
        for (guesser, other) in [
            ("192.0.2.1", "192.0.2.2"),
            ("2001:db8::1", "2001:db8::2"),
            ("192.0.2.1 via ::1", "192.0.2.2 via ::1"),
            ("192.0.2.1 via 192.0.2.9", "192.0.2.1"),
        ] {
            let mut logins = Logins::new();
            for _ in 0..600 {
                logins.now += Duration::from_secs(1);
                logins.guess_for(guesser, "ann");
            }
            assert!(logins.admits(guesser, "bob"), "{guesser}");
            for _ in 0..600 {
                logins.now += Duration::from_secs(1);
                logins.guess(|number| (guesser.into(), number.to_string()));
            }
            assert!(logins.admits(other, "ann"), "{other}");
        }
    }

    #[test]
    fn changing_the_user_the_address_or_the_forwarded_client_meets_a_wider_limit() {
        type By = fn(u32) -> (String, String);
        let cases: [(By, usize); 4] = [
            (|it| ("192.0.2.1".into(), it.to_string()), 15),
            (|it| (format!("2001:db8::{it}"), "ann".into()), 30),
            (|it| (format!("192.0.2.{it} via ::1"), "ann".into()), 30),
            (|it| (format!("2001:db8::{it} via ::1"), "ann".into()), 5),
        ];
        for (by, checked) in cases {
            let mut logins = Logins::new();
            assert_eq!(logins.guess(by), checked, "{:?}", by(1));
            assert!(logins.admits("2001:db8:0:1::1", "ann"));
        }
    }

    #[test]
    fn a_client_that_has_logged_in_is_exempt_from_the_limit_of_its_network() {
        let mut logins = Logins::new();
        assert!(logins.admits("2001:db8::a:1", "ann"));
        logins.guess(|it| (format!("2001:db8::{it}"), "ann".into()));
        assert!(logins.admits("2001:db8::a:1", "ann"));
        assert!(!logins.admits("2001:db8::a:2", "ann"));
    }

    #[test]
    fn an_outdated_password_is_throttled_and_reported_once_without_affecting_the_right_one() {
        let (mut logins, mut refusals) = (Logins::new(), Vec::new());
        for _ in 0..100 {
            refusals.extend(logins.attempt("192.0.2.1", "ann", "outdated").err());
            assert!(logins.admits("192.0.2.1", "ann"));
            logins.now += Duration::from_secs(1);
        }
        assert_eq!(refusals.len(), 100 - 5 - 9);
        assert_eq!(refusals.iter().filter(|it| it.is_first).count(), 1);
    }

    #[test]
    fn a_fleet_with_outdated_passwords_delays_a_new_client_briefly_and_only_until_each_is_known() {
        for is_strict in [false, true] {
            let mut logins = Logins::new();
            logins.throttle.is_strict = is_strict;
            for round in 0..10 {
                for device in 0..1_000 {
                    let (user, peer) = (device.to_string(), [192, 0, 2, 1].into());
                    let attempt = Attempt {
                        peer,
                        forwarded: None,
                        user: &user,
                        password: &user,
                        realm: 0,
                        is_of_broker: false,
                        is_of_web: false,
                    };
                    logins.throttle.failed(&attempt, logins.now);
                }
                let throttled = logins
                    .attempt("192.0.2.1", &format!("new{round}"), RIGHT)
                    .err();
                let expected = (round < 3 || is_strict).then_some(true);
                assert_eq!(
                    throttled.map(|it| it.delay() <= Duration::from_secs(2)),
                    expected,
                    "{round}"
                );
                logins.now += Duration::from_secs(2);
            }
        }
    }

    #[test]
    fn a_broker_is_held_up_only_by_guesses_of_its_own_password_from_its_network() {
        let mut logins = Logins::new();
        logins.guess(|it| ("2001:db8::1".into(), it.to_string()));
        assert!(logins.admits("2001:db8::1", "cluster"));
        assert_eq!(
            logins.guess(|it| (format!("2001:db8::{it}"), "cluster".into())),
            5
        );
        assert!(!logins.admits("2001:db8::1", "cluster"));
    }

    #[test]
    fn the_tables_are_bounded_and_keep_a_client_that_is_throttled() {
        let mut logins = Logins::new();
        logins.guess_for("192.0.2.1", "ann");
        for number in 0..2 * ENTRIES_MAX {
            let from = format!("2001:db8:{number:x}::1");
            assert!(logins.attempt(&from, "ann", "wrong").is_ok() && logins.admits(&from, "ann"));
            let LoginThrottle {
                buckets, admitted, ..
            } = &logins.throttle;
            assert!(buckets.len().max(admitted.len()) <= ENTRIES_MAX);
        }
        assert!(!logins.admits("192.0.2.1", "ann"));
    }
}
