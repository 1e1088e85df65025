// SPDX-License-Identifier: Apache-2.0
//! The latest denied permissions, so that `explainQueue` can name clients that are not connected to the queue.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::security::permissions::Permission;
use hind_model::security::user::Identity;
use hind_model::time::Instant;

use crate::clients::session::Session;

/// The most denials that are kept.
const DENIALS_MAX: usize = 128;
/// Denials on longer names are not kept.
const NAME_MAX: usize = 1_024;

/// A permission that a user was denied.
#[derive(Debug)]
pub(crate) struct Denial {
    pub identity: Identity,
    pub client_id: Option<Arc<str>>,
    pub permission: Permission,
    /// The login was no longer valid, so no role would have helped.
    pub has_login_ended: bool,
    /// An address or FQQN.
    pub name: Arc<str>,
    /// `None` until the end of its turn.
    pub at: Option<Instant>,
}

/// The latest denials, oldest first, one for each user, permission and name.
#[derive(Debug, Default)]
pub(crate) struct Denials(VecDeque<Denial>);

impl Denials {
    pub fn add(&mut self, session: &Session, permission: Permission, name: &Arc<str>) {
        let identity = &session.identity;
        if name.len() > NAME_MAX {
            return;
        }
        self.0.retain(|it| {
            it.permission != permission || it.name != *name || it.identity.user != identity.user
        });
        if self.0.len() == DENIALS_MAX {
            self.0.pop_front();
        }
        // The session permit must not outlive its session.
        let identity = Identity {
            seat: None,
            ..identity.clone()
        };
        self.0.push_back(Denial {
            identity,
            client_id: session.client_id.clone(),
            permission,
            has_login_ended: session.is_withdrawn,
            name: Arc::clone(name),
            at: None,
        });
    }

    /// Dates the denials of this turn. Permission checks do not know the time.
    pub fn set_time(&mut self, now: Instant) {
        let undated = self.0.iter_mut().rev().take_while(|it| it.at.is_none());
        undated.for_each(|it| it.at = Some(now));
    }

    /// The latest first.
    pub fn iter(&self) -> impl Iterator<Item = &Denial> {
        self.0.iter().rev()
    }
}
