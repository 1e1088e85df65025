// SPDX-License-Identifier: Apache-2.0
//! Access to management over HTTP: the roles of management.xml and the restrictions of jolokia-access.xml.

mod guarded;
mod member;
mod policy;
mod reader;
mod roles;

use hind_config::access::{Restrictions, RoleAccess};
use hind_model::management::{Caller, Cause, Fault};

pub use guarded::Guarded;
pub(crate) use member::Member;
pub(crate) use policy::Policy;

use crate::mbean::Names;
use crate::mbean::object_name::ObjectName;

/// The access rules of one broker. A request must pass all of them.
#[derive(Debug)]
pub struct Access {
    pub(crate) names: Names,
    /// `None`: no role is needed.
    roles: Option<RoleAccess>,
    /// If a file could not be read: the reason. Everything is denied then.
    policy: Result<Policy, String>,
    /// The engine checks the `view` and `edit` permissions.
    pub(crate) needs_permission: bool,
}

impl Access {
    /// The rules of the two files. With `needs_permission`, the engine checks the `view` and `edit` permissions as well.
    ///
    /// # Errors
    /// An ObjectName in the restrictions is malformed.
    pub fn new(
        names: Names,
        roles: Option<RoleAccess>,
        restrictions: Restrictions,
        needs_permission: bool,
    ) -> Result<Self, String> {
        Ok(Self {
            names,
            roles,
            policy: Ok(Policy::new(restrictions)?),
            needs_permission,
        })
    }

    /// Rules that deny everything, for a broker whose files could not be read.
    pub fn closed(names: Names, reason: String) -> Self {
        Self {
            names,
            roles: None,
            policy: Err(reason),
            needs_permission: false,
        }
    }

    /// Why everything is denied, if it is.
    pub fn why_closed(&self) -> Option<&str> {
        self.policy.as_ref().err().map(String::as_str)
    }

    pub(crate) fn policy(&self) -> Result<&Policy, Fault> {
        self.policy.as_ref().map_err(|_| {
            denied("Management is closed because management.xml or jolokia-access.xml could not be read; see the broker's log")
        })
    }

    /// The restrictions, if the caller's host may send requests at all.
    pub(crate) fn admit(&self, caller: &Caller) -> Result<&Policy, Fault> {
        let policy = self.policy()?;
        policy.check_host(caller.remote.ip())?;
        Ok(policy)
    }

    /// Checks that the caller may use all these members of an MBean.
    pub(crate) fn check(
        &self,
        caller: &Caller,
        name: &ObjectName,
        members: &[Member],
    ) -> Result<(), Fault> {
        let policy = self.admit(caller)?;
        members
            .iter()
            .try_for_each(|member| policy.check_member(name, member))?;
        match &self.roles {
            Some(roles) => roles::check(roles, &caller.identity.roles, name, members),
            None => Ok(()),
        }
    }

    /// Whether the rules can differ between the MBeans of one kind.
    fn depends_on_keys(&self) -> bool {
        self.roles.as_ref().is_some_and(roles::has_keys)
            || self.policy.as_ref().is_ok_and(Policy::has_mbean_rules)
    }
}

fn denied(message: impl Into<String>) -> Fault {
    Fault::new(Cause::Denied, message)
}
