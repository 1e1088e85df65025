// SPDX-License-Identifier: Apache-2.0
//! The limit of concurrent sessions for each user (`max-sessions`; manual, chapter Resource Limits).

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use hind_model::event::Refusal;
use hind_model::security::user::{Identity, SessionPermit};
use parking_lot::Mutex;

#[doc(hidden)]
pub use crate::compat::session_permits::*;

/// The session permits of all users who have a `max-sessions` limit.
#[derive(Debug, Default)]
pub struct SessionPermits {
    by_user: BTreeMap<Arc<str>, UserLimit>,
}

#[derive(Debug)]
struct UserLimit {
    allowed: u32,
    /// At most `allowed` permits, some of which may have been released.
    taken: Mutex<Vec<Weak<SessionPermit>>>,
}

impl SessionPermits {
    /// Limits each of these users to the given number of sessions. Other users have no limit.
    pub fn new(allowed: impl IntoIterator<Item = (Arc<str>, u32)>) -> Self {
        let limit = |allowed| UserLimit {
            allowed,
            taken: Mutex::default(),
        };
        let limits = allowed
            .into_iter()
            .map(|(user, allowed)| (user, limit(allowed)));
        Self {
            by_user: limits.collect(),
        }
    }

    /// Adds a permit to the identity if its user has a limit. A connection that takes over the client id `takes_over` shares
    /// the permit of the earlier connection.
    ///
    /// # Errors
    /// All permits of the user are in use.
    pub fn take(
        &self,
        mut identity: Identity,
        takes_over: Option<Arc<str>>,
    ) -> Result<Identity, Refusal> {
        let limit = self.by_user.get(&identity.user);
        let Some(limit) = limit.filter(|_| !identity.is_member) else {
            return Ok(identity);
        };
        let mut taken = limit.taken.lock();
        taken.retain(|permit| permit.strong_count() > 0);
        let earlier = taken.iter().filter_map(Weak::upgrade);
        let mut earlier =
            earlier.filter(|permit| takes_over.is_some() && permit.client_id == takes_over);
        identity.seat = earlier.next();
        if identity.seat.is_none() {
            if taken.len() >= limit.allowed as usize {
                return Err(Refusal::SessionLimit {
                    user: identity.user,
                    allowed: limit.allowed,
                });
            }
            let permit = Arc::new(SessionPermit {
                client_id: takes_over,
            });
            taken.push(Arc::downgrade(&permit));
            identity.seat = Some(permit);
        }
        Ok(identity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ann() -> Identity {
        Identity {
            user: "ann".into(),
            ..Identity::default()
        }
    }

    #[test]
    fn a_permit_is_free_again_when_its_session_is_gone() {
        let permits = SessionPermits::new([("ann".into(), 2)]);
        let first = permits.take(ann(), None).expect("one of two");
        let _second = permits.take(ann(), None).expect("two of two");
        let refused = permits.take(ann(), None).expect_err("a third");
        assert_eq!(
            refused.to_string(),
            "AMQ229110: Too many sessions for user 'ann'. Sessions allowed: 2."
        );
        let copy = first.clone();
        drop(first);
        assert!(permits.take(ann(), None).is_err(), "a copy still holds it");
        drop(copy);
        assert!(permits.take(ann(), None).is_ok());
        assert!(permits.take(Identity::default(), None).is_ok(), "others");
    }

    #[test]
    fn a_connection_that_takes_over_a_client_id_inherits_its_permit() {
        let permits = SessionPermits::new([("ann".into(), 1)]);
        let first = permits.take(ann(), Some("c".into())).expect("the only one");
        assert!(permits.take(ann(), Some("d".into())).is_err());
        let second = permits
            .take(ann(), Some("c".into()))
            .expect("the same permit");
        drop(first);
        assert!(permits.take(ann(), None).is_err(), "it is still taken");
        drop(second);
        assert!(permits.take(ann(), None).is_ok());
    }
}
