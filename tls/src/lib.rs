// SPDX-License-Identifier: Apache-2.0
//! Artemis's TLS parameters for acceptors and connectors, the key stores that keytool and openssl write, and the
//! [`rustls`] configuration built from both.
//!
//! The crate opens no sockets: the owner of a connection takes the configuration from a [`Server`] or a [`Client`].
//! Certificates are validated against the system clock.
#![forbid(unsafe_code)]

mod certificate;
mod client;
mod error;
mod file_stamp;
mod identity;
mod ocsp;
mod options;
mod pem;
mod relaxed;
mod resumption;
#[doc(hidden)]
pub mod revocation;
mod server;
mod store;
mod suites;
mod trust;
mod weakness;

pub use certificate::Certificate;
pub use client::Client;
pub use error::Error;
pub use file_stamp::FileStamp;
/// The TLS implementation, for the owners of connections.
pub use rustls;

pub use options::{ClientAuth, Options, Secret, StoreFile};
pub use pem::Pem;
pub use server::Server;
pub use suites::suite_names;
