// SPDX-License-Identifier: Apache-2.0
//! The real host: a whole broker with sockets, files, threads and a clock.
//!
//! This crate starts and supervises a broker ([`broker::Broker`]). The parts of that broker are the crates in the folders
//! beside `src` and in `acceptors`, which their READMEs list.
//! Programs name them through the re-exports here.
//!
//! To embed a broker, use the crate `hind`.
#![forbid(unsafe_code)]

pub mod broker;
mod clock_steps;
#[doc(hidden)]
pub mod colocation;
mod compat;
pub mod http;
pub mod reporter;
pub mod supervisor;

pub use hind_arbiters as arbiter;
pub use hind_connections::{acceptor, connection, connector, peer, runtime, socket};
#[doc(hidden)]
pub use hind_data::archive;
pub use hind_data::{import, recovery, stored};
pub use hind_disk as disk;
pub use hind_startup::options;
pub use hind_system as system;
#[doc(hidden)]
pub use hind_tracing::Exporter;

/// The durable identity of a broker: the content of `node.state`.
pub use hind_ha::identity;

#[doc(hidden)]
pub use crate::compat::root::*;

/// Logins: the login modules, their cache, and the limits on a user's sessions.
pub mod auth {
    pub use hind_connections::{login, session_permits};
    pub use hind_logins::login_modules;
    #[doc(hidden)]
    pub use hind_logins::{check_ca_certificate, kerberos};
}

/// The appenders of the log, the catalogue of messages, and the lines for the node's events.
pub mod logging {
    pub use hind_logging::*;

    /// The log lines of a broker's start and stop, and of the engine's notices.
    pub mod lines {
        #[doc(hidden)]
        pub use crate::compat::lines::*;
        pub use hind_logging::lines::*;
    }
}

/// The network pinger.
pub mod network_check {
    #[doc(hidden)]
    pub use crate::compat::network_check::*;
    pub use hind_network_check::*;
}

/// From the typed configuration to the options with which a broker starts.
pub mod startup {
    pub use hind_startup::{assembly, global_max_size, pairing};
}
