// SPDX-License-Identifier: Apache-2.0
//! A rate limit for the log lines that clients can provoke.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::catalogue::server::LIST_CUT;

/// Warns, at most once a minute, that there are more of `what` than `limit`.
#[doc(hidden)]
pub fn warn_of_cut(what: &'static str, limit: usize) {
    static QUOTA: LazyLock<Quota> = LazyLock::new(Quota::default);
    if QUOTA.admits("", what, 1).is_some() {
        LIST_CUT.log(format!("There are more than {limit} {what}. The further ones are ignored; remove those that are not needed."));
    }
}

/// Limits the lines of one kind and one acceptor that are logged in a minute.
///
/// Bounded: its keys are acceptors of the configuration times the kinds of lines in the code.
#[derive(Debug, Default)]
pub struct Quota {
    minutes: Mutex<BTreeMap<(String, &'static str), Minute>>,
}

#[derive(Debug)]
struct Minute {
    began: Instant,
    logged: u32,
    suppressed: u64,
}

impl Quota {
    const MINUTE: Duration = Duration::from_secs(60);

    /// Whether a line of this kind may be logged, and how many like it were suppressed since the last one.
    pub fn admits(&self, acceptor: &str, kind: &'static str, per_minute: u32) -> Option<u64> {
        self.admits_at(Instant::now(), acceptor, kind, per_minute)
    }

    fn admits_at(
        &self,
        now: Instant,
        acceptor: &str,
        kind: &'static str,
        per_minute: u32,
    ) -> Option<u64> {
        let mut minutes = self.minutes.lock();
        let minute = minutes
            .entry((acceptor.to_owned(), kind))
            .or_insert(Minute {
                began: now,
                logged: 0,
                suppressed: 0,
            });
        if now.duration_since(minute.began) >= Self::MINUTE {
            minute.began = now;
            minute.logged = 0;
        }
        if minute.logged >= per_minute {
            minute.suppressed += 1;
            return None;
        }
        minute.logged += 1;
        Some(std::mem::take(&mut minute.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minute_admits_its_number_of_lines_and_the_next_counts_how_many_were_suppressed() {
        let quota = Quota::default();
        let start = Instant::now();
        let at =
            |seconds, kind| quota.admits_at(start + Duration::from_secs(seconds), "a", kind, 2);
        assert_eq!(at(0, "x"), Some(0));
        assert_eq!(at(1, "x"), Some(0));
        assert_eq!(at(2, "x"), None);
        assert_eq!(at(59, "x"), None);
        assert_eq!(at(59, "y"), Some(0), "another kind has a quota of its own");
        assert_eq!(at(61, "x"), Some(2));
        assert_eq!(at(62, "x"), Some(0));
        assert_eq!(at(63, "x"), None);
    }
}
