// SPDX-License-Identifier: Apache-2.0
//! The real host: the only crate of the broker that has sockets, files, threads and a clock.
//!
//! ```text
//!   acceptor ──▶ connection ──▶ host::turn ──▶ host::disk
//!   (doors)      (socket ↔       (who runs      (one thread,
//!                 machine)        the node)      group commit)
//! ```
//!
//! [`broker::Broker`] puts them together and may be embedded.
#![deny(unsafe_code)]

pub mod acceptor;
pub mod arbiter;
pub mod assembly;
mod booth;
pub mod broker;
mod caretaker;
pub mod cluster;
pub mod connection;
pub mod dialer;
mod disks;
pub mod escape;
pub mod global_max_size;
pub mod host;
pub mod network_check;
pub mod options;
pub mod pairing;
pub mod peer;
pub mod recovery;
mod resolver;
pub mod socket;
pub mod witness;

/// What a broker writes down of itself.
pub use hind_ha::identity;
