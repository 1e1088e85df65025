// SPDX-License-Identifier: Apache-2.0
//! The login modules: properties files, certificates, guests, LDAP, SCRAM, Kerberos, OpenID Connect, Kubernetes and HTTP.
#![forbid(unsafe_code)]

mod compat;
mod decision;
mod http;
#[doc(hidden)]
pub mod kerberos;
mod kubernetes;
mod ldap;
pub mod login_modules;
#[cfg(test)]
mod mutation;
mod oidc;
mod provider;
mod reloading;
mod request_queue;
mod scram;
mod user_files;

#[doc(hidden)]
pub use provider::check_ca_certificate;
