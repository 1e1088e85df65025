// SPDX-License-Identifier: Apache-2.0
//! The credentials and the authenticated identity of a client.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

#[doc(hidden)]
pub use crate::compat::user::*;

/// The user name and password that a client supplied. The host's login modules check them outside the turn.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Credentials {
    /// The user name, if one was given.
    pub user: Option<String>,
    /// The password, if one was given.
    pub password: Option<String>,
}

impl fmt::Debug for Credentials {
    /// Never shows the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

/// An authenticated user, with the roles that the login modules assigned.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Identity {
    /// The validated name.
    pub user: Arc<str>,
    /// The roles, to be compared with the security settings.
    pub roles: Arc<BTreeSet<String>>,
    /// The client is another broker of the cluster, and has every permission.
    pub is_member: bool,
    /// The session permit, if the user has a `max-sessions` limit.
    pub seat: Option<Arc<SessionPermit>>,
}

/// One of the sessions that `max-sessions` allows a user. It is released when its last holder drops it.
#[derive(PartialEq, Eq, Debug)]
pub struct SessionPermit {
    /// Connections with this client id share the permit, because each takes over from the previous one.
    pub client_id: Option<Arc<str>>,
}
