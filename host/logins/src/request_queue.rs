// SPDX-License-Identifier: Apache-2.0
//! The logins that wait for one provider's answer.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use hind_connections::login_verdict::{Pending, Reply, Resume};
use hind_logging::catalogue::security;
use hind_logging::quota::Quota;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::provider;

/// The requests to one provider that run at once.
const REQUESTS_MAX: usize = 16;
/// How long a login waits for another's request to show that a silent provider is back.
const PROBE_WAIT: Duration = Duration::from_millis(250);

/// Runs blocking requests on threads of their own, so that a slow provider takes nothing from other logins.
///
/// *Invariants*
/// - A login waits at most `wait` for its turn, and twice that for a request that does not keep its own time limit.
/// - After a request has timed out with no answer to any other meanwhile, the provider is *silent*: one login at a time asks
///   it, and the others fail after [`PROBE_WAIT`].
#[derive(Debug)]
pub(crate) struct RequestQueue {
    /// Names the provider in the log.
    name: String,
    timeout: Duration,
    wait: Duration,
    turns: Arc<Semaphore>,
    probe: Arc<Semaphore>,
    health: Mutex<Health>,
    quota: Quota,
}

#[derive(Debug, Default)]
struct Health {
    answered_at: Option<Instant>,
    is_silent: bool,
}

impl RequestQueue {
    /// `timeout` is the time limit that each request keeps by itself.
    pub(crate) fn new(name: String, timeout: Duration) -> Arc<Self> {
        Self::with_wait(name, timeout, timeout)
    }

    /// For requests of several steps, each of which keeps `timeout`.
    pub(crate) fn with_wait(name: String, timeout: Duration, wait: Duration) -> Arc<Self> {
        Arc::new(Self {
            name,
            timeout,
            wait,
            turns: Arc::new(Semaphore::new(REQUESTS_MAX)),
            probe: Arc::new(Semaphore::new(1)),
            health: Mutex::default(),
            quota: Quota::default(),
        })
    }

    /// Runs `request` once `ready` has ended. An error is logged once a minute, and refuses the login.
    pub(crate) fn ask(
        self: &Arc<Self>,
        ready: impl Future<Output = ()> + Send + 'static,
        request: impl FnOnce() -> Result<Reply, String> + Send + 'static,
    ) -> Pending {
        let queue = Arc::clone(self);
        Box::pin(async move {
            // If it is not ready in time, the request fails and says why.
            let _ = timeout(queue.timeout, ready).await;
            let result = queue.run(request).await;
            Box::new(move || result.unwrap_or_else(|error| queue.fail(&error))) as Resume
        })
    }

    async fn run(
        self: &Arc<Self>,
        request: impl FnOnce() -> Result<Reply, String> + Send + 'static,
    ) -> Result<Reply, String> {
        let silence = || format!("no answer within {:?}", self.timeout);
        let mut probe = None;
        if self.is_silent() {
            let turn = timeout(PROBE_WAIT, Arc::clone(&self.probe).acquire_owned()).await;
            probe = turn.ok().and_then(Result::ok).filter(|_| self.is_silent());
            if probe.is_none() && self.is_silent() {
                return Err(silence());
            }
        }
        let turn = timeout(self.wait, Arc::clone(&self.turns).acquire_owned()).await;
        let turn = turn.map_err(|_| {
            format!(
                "its {REQUESTS_MAX} connections were busy for {:?}",
                self.wait
            )
        })?;
        if probe.is_none() && self.is_silent() {
            return Err(silence());
        }
        let (queue, (sender, result)) = (Arc::clone(self), oneshot::channel());
        let thread = thread::Builder::new().name("hind-login".to_owned());
        let spawned = thread.spawn(move || {
            let began = Instant::now();
            let result = request();
            let unavailable = provider::unavailable().answer;
            queue.record(
                began,
                result.as_ref().is_ok_and(|it| it.answer != unavailable),
            );
            drop((turn, probe));
            drop(sender.send(result));
        });
        spawned.map_err(|error| format!("cannot start a thread: {error}"))?;
        let (began, limit) = (Instant::now(), self.wait.saturating_mul(2));
        let result = timeout(limit, result).await.map_err(|_| {
            self.record(began, false);
            format!("no answer within {limit:?}")
        })?;
        result.map_err(|_| "the request panicked".to_owned())?
    }

    fn is_silent(&self) -> bool {
        self.health.lock().is_silent
    }

    fn record(&self, began: Instant, is_answered: bool) {
        let mut health = self.health.lock();
        // A socket's timer may end a little early. A quick failure holds up no login.
        if is_answered || began.elapsed() < self.timeout.mul_f32(0.9) {
            health.answered_at = Some(Instant::now());
        }
        health.is_silent = health.answered_at.is_none_or(|at| at < began);
    }

    fn fail(&self, error: &str) -> Reply {
        if self.quota.admits("", "failure", 1).is_some() {
            security::PROVIDER_FAILED.log(format!(
                "Cannot check a login with {}: {error}. Logins that depend on it are refused; check the server and \
                 login.config (logged once a minute)",
                self.name
            ));
        }
        provider::unavailable()
    }
}
