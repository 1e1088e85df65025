// SPDX-License-Identifier: Apache-2.0
//! How many sessions single users may have at a time (`max-sessions`; manual, chapter Resource Limits).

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
    by_user: BTreeMap<Arc<str>, Row>,
}

#[derive(Debug)]
struct Row {
    allowed: u32,
    /// Never more than allowed; some may be free again.
    taken: Mutex<Vec<Weak<SessionPermit>>>,
}

impl SessionPermits {
    /// So many for each of these users, and any number for everybody else.
    pub fn new(allowed: impl IntoIterator<Item = (Arc<str>, u32)>) -> Self {
        let row = |allowed| Row {
            allowed,
            taken: Mutex::default(),
        };
        let rows = allowed
            .into_iter()
            .map(|(user, allowed)| (user, row(allowed)));
        Self {
            by_user: rows.collect(),
        }
    }

    /// Gives the user a seat, if he needs one. `takes_over`: the client id whose earlier connection leaves the seat to this
    /// one.
    ///
    /// # Errors
    /// All of his are taken.
    pub fn take(
        &self,
        mut identity: Identity,
        takes_over: Option<Arc<str>>,
    ) -> Result<Identity, Refusal> {
        let row = self.by_user.get(&identity.user);
        let Some(row) = row.filter(|_| !identity.is_member) else {
            return Ok(identity);
        };
        let mut taken = row.taken.lock();
        taken.retain(|seat| seat.strong_count() > 0);
        let earlier = taken.iter().filter_map(Weak::upgrade);
        let mut earlier =
            earlier.filter(|seat| takes_over.is_some() && seat.client_id == takes_over);
        identity.seat = earlier.next();
        if identity.seat.is_none() {
            if taken.len() >= row.allowed as usize {
                return Err(Refusal::SessionLimit {
                    user: identity.user,
                    allowed: row.allowed,
                });
            }
            let seat = Arc::new(SessionPermit {
                client_id: takes_over,
            });
            taken.push(Arc::downgrade(&seat));
            identity.seat = Some(seat);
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
    fn a_seat_is_free_again_when_its_session_is_gone() {
        let seats = SessionPermits::new([("ann".into(), 2)]);
        let first = seats.take(ann(), None).expect("one of two");
        let _second = seats.take(ann(), None).expect("two of two");
        let refused = seats.take(ann(), None).expect_err("a third");
        assert_eq!(
            refused.to_string(),
            "AMQ229110: Too many sessions for user 'ann'. Sessions allowed: 2."
        );
        let copy = first.clone();
        drop(first);
        assert!(seats.take(ann(), None).is_err(), "a copy still holds it");
        drop(copy);
        assert!(seats.take(ann(), None).is_ok());
        assert!(seats.take(Identity::default(), None).is_ok(), "others");
    }

    #[test]
    fn whoever_takes_a_client_id_over_takes_its_seat() {
        let seats = SessionPermits::new([("ann".into(), 1)]);
        let first = seats.take(ann(), Some("c".into())).expect("the only one");
        assert!(seats.take(ann(), Some("d".into())).is_err());
        let second = seats.take(ann(), Some("c".into())).expect("the same seat");
        drop(first);
        assert!(seats.take(ann(), None).is_err(), "it is still taken");
        drop(second);
        assert!(seats.take(ann(), None).is_ok());
    }
}
