// SPDX-License-Identifier: Apache-2.0
//! `bootstrap.xml`, `login.config`, the users and roles files, and masked passwords.

pub mod authentication;
pub mod bootstrap;
pub(crate) mod distinguished_name;
#[doc(hidden)]
pub mod kerberos;
pub(crate) mod ldap_servers;
#[doc(hidden)]
pub mod login_chain;
pub mod login_config;
pub(crate) mod login_grammar;
pub(crate) mod login_modules;
pub(crate) mod login_notes;
pub(crate) mod login_tokens;
pub mod masked;
#[doc(hidden)]
pub mod provider_logins;
pub mod scram;
pub(crate) mod secrets;
pub mod users;
