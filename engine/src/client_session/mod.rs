// SPDX-License-Identifier: Apache-2.0
//! Sessions that belong to a client id and not to a connection: MQTT's Session State.

mod attach;
mod claims;
mod deliver;
pub mod packets;
pub mod sessions;
mod subscribe;
mod weight;
mod will;

pub(crate) use claims::Claims;
pub use sessions::{ClientSession, ClientSessions};

#[doc(hidden)]
pub use crate::compat::client_session::*;
