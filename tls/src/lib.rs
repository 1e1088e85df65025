// SPDX-License-Identifier: Apache-2.0
//! TLS as Artemis's acceptors and connectors write it: what their parameters say, the files that keytool and openssl have made,
//! and what [`rustls`] makes of both.
//!
//! No sockets: whoever has a connection takes the [`rustls`] configuration from a [`Server`] or a [`Client`]. The clock that
//! certificates are held against is that of the system.
#![forbid(unsafe_code)]

mod certificate;
mod client;
mod error;
mod file_stamp;
mod identity;
mod options;
mod pem;
mod relaxed;
mod server;
mod store;
mod suites;
mod trust;
mod weakness;

pub use certificate::Certificate;
pub use client::Client;
pub use error::Error;
pub use file_stamp::FileStamp;
/// What speaks it, for those who have a connection.
pub use rustls;

pub use options::{ClientAuth, Options, Secret, StoreFile};
pub use pem::Pem;
pub use server::Server;
