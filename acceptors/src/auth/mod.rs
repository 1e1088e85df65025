// SPDX-License-Identifier: Apache-2.0
//! Logins: the login modules, LDAP, SCRAM and the limits on a user's sessions.

pub(crate) mod ldap;
pub mod login;
pub mod login_modules;
pub(crate) mod scram;
pub mod session_permits;
