// SPDX-License-Identifier: Apache-2.0
//! The real host: the only crate of the broker that has sockets, files, threads and a clock.
//!
//! ```text
//!   acceptor ──▶ connection ──▶ runtime::turn ──▶ disk
//!   (listens)    (socket ↔      (runs the         (one thread,
//!                 machine)       node)             group commit)
//! ```
//!
//! [`broker::Broker`] puts them together and may be embedded. The top-level modules form a strict order, which
//! docs/internals/architecture.md lists: each imports only from those below it.
#![deny(unsafe_code)]

pub mod acceptor;
pub mod arbiter;
pub mod auth;
pub mod broker;
mod compat;
pub mod connection;
pub mod connector;
pub mod disk;
pub mod http;
pub mod import;
mod kubernetes;
pub mod logging;
pub mod network_check;
pub mod options;
mod outgoing;
pub mod peer;
pub mod recovery;
pub mod reporter;
pub mod runtime;
pub mod socket;
pub mod startup;
pub mod stored;
pub mod supervisor;
pub mod system;

/// The durable identity of a broker: the content of `node.state`.
pub use hind_ha::identity;

#[doc(hidden)]
pub use crate::compat::root::*;
