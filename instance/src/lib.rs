// SPDX-License-Identifier: Apache-2.0
//! Reads the files of a broker instance, for the program `hind` and the library `hind`.
//!
//! This crate is internal: any release may change it. To embed a broker, use the crate `hind`.
#![forbid(unsafe_code)]

mod access;
mod directory_tls;
mod java_properties;
mod jvm_options;
mod kerberos;
mod late_files;

#[doc(hidden)]
pub mod broker_properties;
#[doc(hidden)]
pub mod configuration;
#[doc(hidden)]
pub mod dead_lines;
#[doc(hidden)]
pub mod definitions;
#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod guests;
#[doc(hidden)]
pub mod instance;
#[doc(hidden)]
pub mod launch;
#[doc(hidden)]
pub mod launcher;
#[doc(hidden)]
pub mod options;
#[doc(hidden)]
pub mod other_ends;
#[doc(hidden)]
pub mod owner;
#[doc(hidden)]
pub mod peer_search;
#[doc(hidden)]
pub mod production;
#[doc(hidden)]
pub mod profile;
#[doc(hidden)]
pub mod realms;
#[doc(hidden)]
pub mod user_files;
#[doc(hidden)]
pub mod variables;
#[doc(hidden)]
pub mod web;
