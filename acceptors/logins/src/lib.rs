// SPDX-License-Identifier: Apache-2.0
//! The login modules: properties files, certificates, guests, LDAP and SCRAM.
#![forbid(unsafe_code)]

mod compat;
mod ldap;
pub mod login_modules;
mod scram;
