// SPDX-License-Identifier: Apache-2.0
//! The limits on how fast users send and clients log in, and the host's report of whom they have affected.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroU64;
use std::sync::Arc;

use super::user::Credentials;

/// How much one user may send in a second, on all connections together; `None`: no limit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Rate {
    /// `max-messages-per-second`.
    pub messages: Option<NonZeroU64>,
    /// `max-bytes-per-second`.
    pub bytes: Option<NonZeroU64>,
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let limits = [
            ("max-messages-per-second", self.messages),
            ("max-bytes-per-second", self.bytes),
        ];
        let mut separator = "";
        for (name, limit) in limits {
            if let Some(limit) = limit {
                write!(f, "{separator}{name} {limit}")?;
                separator = ", ";
            }
        }
        Ok(())
    }
}

/// What is written for a user or a role. `None`: nothing is; `Some(None)`: -1, for no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RateSetting {
    /// `max-messages-per-second`.
    pub messages: Option<Option<NonZeroU64>>,
    /// `max-bytes-per-second`.
    pub bytes: Option<Option<NonZeroU64>>,
}

/// The rate limits of broker.xml.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RateSettings {
    /// By user name.
    pub users: BTreeMap<String, RateSetting>,
    /// By role. Each user of a role has the rate for itself.
    pub roles: BTreeMap<String, RateSetting>,
    /// `login-throttling-enabled` is false.
    pub is_login_throttle_off: bool,
}

impl RateSettings {
    /// A user's rate. For messages and for bytes, the user's own setting applies, or else the highest among its roles.
    pub fn rate_of(&self, user: &str, roles: &BTreeSet<String>) -> Rate {
        let limit = |of: fn(&RateSetting) -> Option<Option<NonZeroU64>>| {
            let roles = roles.iter().filter_map(|role| of(self.roles.get(role)?));
            let highest = roles.max_by_key(|limit| limit.unwrap_or(NonZeroU64::MAX));
            self.users.get(user).and_then(of).or(highest).flatten()
        };
        Rate {
            messages: limit(|it| it.messages),
            bytes: limit(|it| it.bytes),
        }
    }
}

/// Applies the host's login throttle to a password that a protocol machine compares itself.
pub trait PasswordGuard: Send + fmt::Debug {
    /// Counts the attempt, and returns whether it succeeds. A throttled one fails even if its password `is_right`.
    fn admits(&self, credentials: &Credentials, is_right: bool) -> bool;
}

/// Whom the host's limits have affected since the broker started.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Throttling {
    /// The users that were slowed in the last 5 minutes: the 100 most recent.
    pub users: Vec<SlowedUser>,
    /// The messages of all users that had to wait.
    pub delayed_messages: u64,
    /// The logins that were delayed or refused after wrong passwords.
    pub logins: Throttled,
    /// The connections that were refused for `connectionAttemptsPerMinute`.
    pub connections: Throttled,
}

/// A user whose messages have had to wait for its rate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SlowedUser {
    /// Its name.
    pub user: Arc<str>,
    /// Its limits.
    pub rate: Rate,
    /// The messages that had to wait.
    pub delayed_messages: u64,
    /// Until when they wait or waited, in ms since 1970.
    pub until: u64,
    /// The latest of the addresses that they were for.
    pub addresses: Vec<Arc<str>>,
}

/// The attempts that a limit has delayed or refused.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Throttled {
    /// Their number.
    pub count: u64,
    /// When the last one was made, in ms since 1970.
    pub at: u64,
    /// Who made it.
    pub client: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_own_setting_applies_or_else_the_highest_of_the_roles_that_have_one() {
        let written = |limit: Option<u64>| limit.map(NonZeroU64::new);
        let setting = |(name, messages, bytes): (&str, _, _)| {
            let (messages, bytes) = (written(messages), written(bytes));
            (name.to_owned(), RateSetting { messages, bytes })
        };
        const UNLIMITED: Option<u64> = Some(0);
        let users = [("ann", Some(5), None), ("root", UNLIMITED, None)];
        let roles = [
            ("slow", Some(10), Some(1_000)),
            ("fast", Some(20), None),
            ("free", UNLIMITED, UNLIMITED),
        ];
        let settings = RateSettings {
            users: users.map(setting).into(),
            roles: roles.map(setting).into(),
            ..RateSettings::default()
        };
        for (user, roles, expected) in [
            ("bob", "other", (None, None)),
            ("bob", "slow other", (Some(10), Some(1_000))),
            ("bob", "slow fast", (Some(20), Some(1_000))),
            ("bob", "slow free", (None, None)),
            ("ann", "slow fast", (Some(5), Some(1_000))),
            ("ann", "free", (Some(5), None)),
            ("root", "slow", (None, Some(1_000))),
        ] {
            let rate = settings.rate_of(user, &roles.split(' ').map(str::to_owned).collect());
            let found = (rate.messages.map(u64::from), rate.bytes.map(u64::from));
            assert_eq!(found, expected, "{user} as {roles}");
        }
    }
}
