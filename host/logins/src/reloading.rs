// SPDX-License-Identifier: Apache-2.0
//! The content of a login module's files, which a login reloads if they have changed, unless they hang.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use hind_system::blocking::CallQueue;
use parking_lot::Mutex;

/// How long a check on a thread of the blocking pool waits for the files.
pub(crate) const CHECK_WAIT: Duration = Duration::from_secs(2);
/// The same for a step of SCRAM or Kerberos, which runs on a worker.
pub(crate) const STEP_WAIT: Duration = Duration::from_millis(250);
/// The same for a worker that can leave the login to a check.
const BRIEF_WAIT: Duration = Duration::from_millis(50);

/// A look at the files costs more than the rest of a cached login. So in a burst of logins, only so many look within one period.
const BRIEF_LOOKS: u32 = 16;
const LOOK_PERIOD: Duration = Duration::from_millis(10);

/// Gets the content in force, and returns a new one if the files have changed and can be used.
type Reload<T> = Box<dyn FnMut(&T) -> Option<T> + Send>;

/// While the files hang, the previous content stays in force, and only the first callers wait.
pub(crate) struct Reloading<T> {
    /// `None` for files that are never read again.
    calls: Option<CallQueue>,
    shared: Arc<Shared<T>>,
    looks: Mutex<Looks>,
}

/// The brief looks that have begun since a moment, and have ended in time.
struct Looks {
    since: Instant,
    count: u32,
}

impl Looks {
    fn are_enough(&self, now: Instant) -> bool {
        self.count >= BRIEF_LOOKS && now.saturating_duration_since(self.since) < LOOK_PERIOD
    }

    fn add(&mut self, began: Instant) {
        if began.saturating_duration_since(self.since) >= LOOK_PERIOD {
            (self.since, self.count) = (began, 0);
        }
        self.count += u32::from(began >= self.since);
    }
}

struct Shared<T> {
    content: Mutex<Arc<T>>,
    reloads: AtomicU64,
    reload: Mutex<Reload<T>>,
}

impl<T: Send + Sync + 'static> Reloading<T> {
    /// `paths` are the files that `reload` looks at.
    pub fn new(
        content: T,
        paths: &[PathBuf],
        reload: impl FnMut(&T) -> Option<T> + Send + 'static,
    ) -> Self {
        let paths = Vec::from_iter(paths.iter().map(|it| it.display().to_string()));
        let consequence = "Logins use what was read before.";
        Self {
            calls: (!paths.is_empty()).then(|| CallQueue::new(paths.join(" or "), consequence)),
            shared: Arc::new(Shared {
                content: Mutex::new(Arc::new(content)),
                reloads: AtomicU64::new(0),
                reload: Mutex::new(Box::new(reload)),
            }),
            looks: Mutex::new(Looks {
                since: Instant::now(),
                count: 0,
            }),
        }
    }

    /// The content after a look at the files that takes at most `limit`.
    pub fn current(&self, limit: Duration) -> Arc<T> {
        self.refresh(limit);
        self.last()
    }

    pub fn last(&self) -> Arc<T> {
        Arc::clone(&self.shared.content.lock())
    }

    /// How often the content has been replaced.
    pub fn reloads(&self) -> u64 {
        self.shared.reloads.load(Ordering::Acquire)
    }

    /// See [`Authenticator::refresh_briefly`](hind_connections::login::Authenticator::refresh_briefly).
    pub fn refresh_briefly(&self) -> bool {
        let now = Instant::now();
        if self.calls.is_none() || self.looks.lock().are_enough(now) {
            return true;
        }
        if !self.refresh(BRIEF_WAIT) {
            return self.calls.iter().any(|it| it.is_late(CHECK_WAIT));
        }
        self.looks.lock().add(now);
        true
    }

    /// Looks at the files, and returns whether that has ended within `limit`.
    pub fn refresh(&self, limit: Duration) -> bool {
        let Some(calls) = &self.calls else {
            return true;
        };
        let shared = Arc::clone(&self.shared);
        let look = move || {
            let before = Arc::clone(&shared.content.lock());
            if let Some(content) = shared.reload.lock()(&before) {
                *shared.content.lock() = Arc::new(content);
                shared.reloads.fetch_add(1, Ordering::Release);
            }
        };
        calls.call_blocking(limit, look).is_ok()
    }
}

impl<T> fmt::Debug for Reloading<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reloading").field(&self.calls).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_burst_of_logins_skips_looks_and_only_until_its_period_ends() {
        let since = Instant::now();
        let mut looks = Looks { since, count: 0 };
        let spread = (0..100).map(|it| since + LOOK_PERIOD / 8 * it);
        for now in spread {
            assert!(!looks.are_enough(now));
            looks.add(now);
        }
        let burst = since + LOOK_PERIOD * 100;
        for _ in 0..BRIEF_LOOKS {
            assert!(!looks.are_enough(burst));
            looks.add(burst);
        }
        assert!(looks.are_enough(burst + LOOK_PERIOD / 2));
        assert!(!looks.are_enough(burst + LOOK_PERIOD));
    }
}
