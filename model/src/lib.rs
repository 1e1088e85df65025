// SPDX-License-Identifier: Apache-2.0
//! The types that the engine, the protocols and the configuration share: messages, commands, events, identifiers, time and settings.
//!
//! The protocols and the configuration depend on this crate and not on the engine, so an edit to the engine rebuilds neither.
#![forbid(unsafe_code)]

pub mod address;
pub mod advisory;
#[doc(hidden)]
pub mod backoff;
pub mod client_session;
pub mod command;
mod compat;
pub mod event;
#[doc(hidden)]
pub mod finding;
pub mod ha;
#[doc(hidden)]
pub mod history;
pub mod id;
#[doc(hidden)]
pub mod java_number;
pub mod json;
pub mod management;
#[doc(hidden)]
pub mod measurement;
pub mod message;
#[doc(hidden)]
pub mod ordered;
pub mod outgoing;
pub mod protocol;
pub mod random;
#[doc(hidden)]
pub mod run;
pub mod scale_down;
pub mod security;
pub mod selector;
pub mod settings;
#[doc(hidden)]
pub mod site;
pub mod terminus;
#[doc(hidden)]
pub mod text;
pub mod time;
pub mod topology;
#[doc(hidden)]
pub mod trace;
pub mod uuid;
pub mod value;
pub mod xa;
