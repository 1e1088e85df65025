// SPDX-License-Identifier: Apache-2.0
//! The sessions of the console's users.

use std::sync::Arc;
use std::time::{Duration, Instant};

use dashmap::DashMap;
use hind_model::security::user::Credentials;

const SESSIONS_MAX: usize = 1000;
/// Keeps one user from displacing the sessions of all others.
const SESSIONS_PER_USER_MAX: usize = 50;
/// An open page refreshes itself, so the idle timeout alone would never end its session.
const LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

/// One login to the console.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    /// The validated name.
    pub user: Arc<str>,
    /// Presented to the login modules on each request, so that a changed password or role takes effect, also in LDAP.
    pub credentials: Credentials,
    /// The CSRF token.
    pub token: String,
    pub created: Instant,
    pub used: Instant,
}

/// The sessions by their ids. At a limit, the least recently used one ends.
#[derive(Debug)]
pub(crate) struct Sessions {
    by_id: DashMap<String, Session>,
    idle_timeout: Duration,
}

impl Sessions {
    pub fn new(idle_timeout: Duration) -> Self {
        Self {
            by_id: DashMap::new(),
            idle_timeout,
        }
    }

    pub fn open(&self, id: String, session: Session) {
        self.make_room(SESSIONS_PER_USER_MAX, |other| other.user == session.user);
        self.make_room(SESSIONS_MAX, |_| true);
        self.by_id.insert(id, session);
    }

    /// The session with this id, which counts as used.
    pub fn resume(&self, id: &str, now: Instant) -> Option<Session> {
        let mut session = self.by_id.get_mut(id).filter(|it| self.is_live(it, now))?;
        session.used = now;
        Some(session.clone())
    }

    pub fn close(&self, id: &str) {
        self.by_id.remove(id);
    }

    /// Drops the sessions that have expired, and with them their passwords.
    pub fn expire(&self, now: Instant) {
        self.by_id.retain(|_, session| self.is_live(session, now));
    }

    fn is_live(&self, session: &Session, now: Instant) -> bool {
        now.duration_since(session.used) < self.idle_timeout
            && now.duration_since(session.created) < LIFETIME
    }

    fn make_room(&self, limit: usize, counts: impl Fn(&Session) -> bool) {
        let counted = self.by_id.iter().filter(|it| counts(it.value()));
        let counted: Vec<_> = counted.map(|it| (it.used, it.key().clone())).collect();
        if let Some((_, oldest)) = counted.iter().min().filter(|_| counted.len() >= limit) {
            self.close(oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn session(user: &str, now: Instant) -> Session {
        Session {
            user: user.into(),
            credentials: Credentials::default(),
            token: String::new(),
            created: now,
            used: now,
        }
    }

    #[test]
    fn a_session_ends_when_idle_and_at_the_end_of_its_lifetime() {
        let (sessions, start) = (Sessions::new(2 * MINUTE), Instant::now());
        sessions.open("idle".into(), session("ann", start));
        sessions.open("busy".into(), session("ann", start));
        assert!(sessions.resume("idle", start + 2 * MINUTE).is_none());
        let end =
            (1..).find(|minutes| sessions.resume("busy", start + *minutes * MINUTE).is_none());
        assert_eq!(end, Some(12 * 60));
        sessions.expire(start + LIFETIME);
        assert!(sessions.by_id.is_empty());
    }

    #[test]
    fn the_number_of_sessions_is_bounded_and_a_user_displaces_only_their_own() {
        let (sessions, start) = (Sessions::new(MINUTE), Instant::now());
        sessions.open("first".into(), session("ann", start));
        for number in 0..=SESSIONS_MAX {
            sessions.open(number.to_string(), session("bob", start + MINUTE));
        }
        assert_eq!(sessions.by_id.len(), 1 + SESSIONS_PER_USER_MAX);
        for number in 0..SESSIONS_MAX {
            let user = format!("user{number}");
            sessions.open(user.clone(), session(&user, start + MINUTE));
        }
        assert_eq!(sessions.by_id.len(), SESSIONS_MAX);
        assert!(!sessions.by_id.contains_key("first"));
    }
}
