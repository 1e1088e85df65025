// SPDX-License-Identifier: Apache-2.0
//! Applies the [`LoginThrottle`] to the logins of all bindings, and logs its refusals.

use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use hind_connections::login_throttle::{Attempt, LoginThrottle, Scope, Throttled};
use hind_logging::catalogue::web;
use hind_logging::quota::Quota;
use hind_model::security::user::Identity;
use parking_lot::Mutex;

use super::logins::logged_name;

/// The networks share this many locks.
const LOCKS: usize = 256;
const LINES_PER_MINUTE: u32 = 10;

#[derive(Debug)]
pub(super) struct Throttle {
    limits: Mutex<LoginThrottle>,
    /// A network's passwords are checked one at a time, so that parallel connections get no further guesses.
    locks: [tokio::sync::Mutex<()>; LOCKS],
    hasher: RandomState,
    quota: Quota,
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            limits: Mutex::default(),
            locks: std::array::from_fn(|_| tokio::sync::Mutex::new(())),
            hasher: RandomState::new(),
            quota: Quota::default(),
        }
    }
}

impl Throttle {
    /// Runs `check` and counts its result, or returns how long the client must wait.
    pub async fn run(
        &self,
        attempt: Attempt<'_>,
        check: impl Future<Output = Option<Identity>>,
    ) -> Result<Option<Identity>, Duration> {
        let lock = &self.locks[self.hasher.hash_one(attempt.network()) as usize % LOCKS];
        let _only = lock.lock().await;
        let decision = self.limits.lock().check(&attempt, Instant::now());
        if let Err(throttled) = decision {
            self.log(&attempt, throttled);
            return Err(throttled.retry_after);
        }
        let identity = check.await;
        match identity {
            Some(_) => self.limits.lock().succeeded(&attempt, Instant::now()),
            None => self.limits.lock().failed(&attempt, Instant::now()),
        }
        Ok(identity)
    }

    fn log(&self, attempt: &Attempt<'_>, throttled: Throttled) {
        if !throttled.is_first || self.quota.admits("", "logins", LINES_PER_MINUTE).is_none() {
            return;
        }
        let (user, peer) = (logged_name(attempt.user), attempt.peer.to_canonical());
        let client = match attempt.forwarded {
            Some(client) => format!("{client} (forwarded by {peer})"),
            None => peer.to_string(),
        };
        let affected = match throttled.scope {
            Scope::Password => "with that password",
            Scope::User => "of that client as that user",
            Scope::Client => "of that client",
            Scope::Network => "from that address or IPv6 prefix",
        };
        web::LOGINS_THROTTLED.log(format!(
            "Too many failed logins at the web server from {client}, now as user {user:?}. Logins {affected} are throttled \
             with status 429; correct the client's password, or block its address."
        ));
    }
}
