// SPDX-License-Identifier: Apache-2.0
//! The types that the engine and the protocols share: messages, commands, events, identifiers and time.
//!
//! A protocol depends on this crate and not on the engine, so an edit to the engine rebuilds no protocol.
#![forbid(unsafe_code)]

pub mod address;
pub mod client_session;
pub mod command;
mod compat;
pub mod event;
pub mod id;
pub mod message;
pub mod protocol;
pub mod random;
pub mod security;
pub mod selector;
pub mod terminus;
pub mod time;
pub mod topology;
pub mod uuid;
pub mod value;
pub mod xa;
