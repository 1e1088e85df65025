// SPDX-License-Identifier: Apache-2.0
//! Applies the [`SharedThrottle`] to the logins of all bindings, and logs its refusals.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use hind_connections::login_throttle::{Attempt, SharedThrottle};
use hind_connections::login_verdict::Denial;
use hind_logging::catalogue::web;
use hind_model::security::user::Identity;
use hind_web::host::Unchecked;

/// The networks share this many locks.
const LOCKS: usize = 256;

#[derive(Debug)]
pub(super) struct Throttle {
    limits: Arc<SharedThrottle>,
    /// A network's passwords are checked one at a time, so that parallel connections get no further guesses.
    locks: [tokio::sync::Mutex<()>; LOCKS],
    hasher: RandomState,
}

impl Throttle {
    pub fn new(limits: Arc<SharedThrottle>) -> Self {
        Self {
            limits,
            locks: std::array::from_fn(|_| tokio::sync::Mutex::new(())),
            hasher: RandomState::new(),
        }
    }

    /// Runs `check` and counts its result, or returns how long the client must wait.
    pub async fn run(
        &self,
        attempt: Attempt<'_>,
        check: impl Future<Output = Result<Identity, Denial>>,
    ) -> Result<Option<Identity>, Unchecked> {
        let lock = &self.locks[self.hasher.hash_one(attempt.network()) as usize % LOCKS];
        let _only = lock.lock().await;
        if let Err(throttled) = self.limits.check(&attempt) {
            if let Some(client) = self.limits.count(&attempt, throttled) {
                web::LOGINS_THROTTLED.log(format!(
                    "Too many failed logins at the web server from {client}. Logins {} are throttled with status 429; \
                     correct the client's password, or block its address.",
                    throttled.scope.affected()
                ));
            }
            return Err(Unchecked::Throttled(throttled.retry_after));
        }
        let verdict = check.await;
        if verdict != Err(Denial::Unavailable) {
            self.limits.record(&attempt, verdict.is_ok());
        }
        outcome(verdict)
    }
}

pub(super) fn outcome(verdict: Result<Identity, Denial>) -> Result<Option<Identity>, Unchecked> {
    match verdict {
        Err(Denial::Unavailable) => Err(Unchecked::Unavailable),
        verdict => Ok(verdict.ok()),
    }
}
