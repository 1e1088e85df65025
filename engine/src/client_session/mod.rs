// SPDX-License-Identifier: Apache-2.0
//! Sessions that belong to a client id and not to a connection: MQTT's Session State.

pub mod packets;
pub mod sessions;
mod weight;

#[doc(hidden)]
pub use crate::compat::client_session::*;
pub use sessions::{ClientSession, ClientSessions};

/// The start of the name of a staging queue, which holds the new messages of an arriving session behind its older ones.
pub(crate) const STAGING: &str = "$.hind.internal.staging.";
