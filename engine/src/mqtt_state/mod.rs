// SPDX-License-Identifier: Apache-2.0
//! The stored state of MQTT: sessions with their subscriptions and packet ids, and retained messages.
//!
//! Queues and the store use this state, so it lies below them. [`mqtt`](crate::mqtt) has the behaviour.

pub mod packets;
pub mod retained;
pub mod sessions;
mod weight;

#[doc(hidden)]
pub use crate::compat::client_session::*;
pub use sessions::{ClientSession, ClientSessions};

/// The start of the name of a staging queue, which holds the new messages of an arriving session behind its older ones.
pub(crate) const STAGING: &str = "$.hind.internal.staging.";
