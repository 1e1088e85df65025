// SPDX-License-Identifier: Apache-2.0
//! A user of Artemis's basic security manager.

use std::fmt;

/// A user from the bindings journal. Hind keeps such users in files of the instance, which the host writes.
#[derive(Clone, PartialEq, Eq)]
pub struct User {
    /// The name.
    pub name: String,
    /// The password as a users file has it: a hash in `ENC(…)`, or plain text.
    pub password: String,
    /// The roles.
    pub roles: Vec<String>,
}

impl fmt::Debug for User {
    /// Leaves out the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut user = f.debug_struct("User");
        user.field("name", &self.name).field("roles", &self.roles);
        user.finish_non_exhaustive()
    }
}
