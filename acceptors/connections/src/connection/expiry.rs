// SPDX-License-Identifier: Apache-2.0
//! Tells a protocol machine when a login ends. The machine keeps the deadline, and closes with its protocol's error.

use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use hind_model::event::Event;
use hind_model::security::login::LoginExpiry;

use super::Connection;
use crate::login_verdict::Expiry;
use crate::runtime::mailbox::Mailbox;

/// The expiry of the login that is being checked. It is set before [`Event::LoggedIn`] is posted. A machine has one such
/// login at a time.
pub(super) type PendingExpiry = Arc<OnceLock<Option<Expiry>>>;

impl Connection {
    /// The function to which the checker of a new login gives its expiry.
    pub(super) fn await_expiry(&mut self) -> impl FnOnce(&Mailbox, Option<Expiry>) + use<> {
        let pending = Arc::clone(self.pending_expiry.insert(Arc::default()));
        move |_, expiry| {
            pending.get_or_init(|| expiry);
        }
    }

    /// Passes the expiry on if the machine is about to get its login.
    #[cold]
    pub(super) fn pass_expiry_on(&mut self) {
        let Some(mut pending) = self.pending_expiry.take() else {
            return;
        };
        // Once the checker has dropped its reference, the value is final.
        let is_checked = Arc::get_mut(&mut pending).is_some();
        let user = self.events.iter().find_map(|event| match event {
            Event::LoggedIn(_, identity) => Some(Arc::clone(&identity.user)),
            _ => None,
        });
        match (pending.get(), user) {
            (Some(expiry), Some(user)) => {
                let limit = expiry.filter(|it| it.closes).map(|expiry| {
                    let left = expiry.at.duration_since(SystemTime::now());
                    let at = self.now().monotonic.after(left.unwrap_or_default());
                    Box::new(LoginExpiry { at, user })
                });
                self.machine.limit_login(limit);
            }
            // The login was refused.
            (None, _) if is_checked => {}
            _ => self.pending_expiry = Some(pending),
        }
    }
}
