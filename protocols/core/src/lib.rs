// SPDX-License-Identifier: Apache-2.0
//! Artemis's Core protocol and its predecessor, HornetQ's, for protocol versions 121 to 136: from HornetQ 2.4 and Artemis 1.5
//! to Artemis 2.57.
//!
//! ```text
//! bytes ◀─▶ codec ◀─▶ connection ─┬─ channels 0, 1, 3:  handshake, topology, reattach, failover
//!                                 └─ channels from 10:  session ─┬─ producer, upload
//!                                                                ├─ consumer, delivery, download
//!                                                                └─ transaction, resource
//! ```
//!
//! The [`codec`] knows neither the engine nor the state of a connection. It needs only the [`Version`](codec::Version), which
//! decides the layout of messages, the trailing fields of packets and the form of responses. [`Connection`] translates packets
//! into engine commands, and events into packets. A [`Channel`] belongs to a session and outlives its connection.
//!
//! There is no public specification. The reference is the traffic recorded between unmodified clients and Artemis 2.44, which
//! the tests replay frame by frame.
#![forbid(unsafe_code)]

mod admission;
mod blocked;
mod body;
mod channel;
pub mod client;
mod closing;
pub mod cluster;
pub mod codec;
mod compat;
mod connection;
mod consumer;
mod context;
mod convert;
mod credit;
mod delivered;
mod delivery;
mod download;
mod downstream;
pub mod exported;
mod failover;
pub mod forwarded;
mod greeting;
mod handshake;
mod hornetq;
mod large_text;
mod login;
mod login_expiry;
mod options;
pub mod outgoing;
mod producer;
mod reattach;
mod refusal;
pub mod relay;
mod requests;
mod resource;
mod response;
mod routing;
mod session;
mod topology;
mod transaction;
mod ttl;
mod upload;

#[doc(hidden)]
pub use compat::root::*;

pub use channel::{Channel, OutOfStep, SentFrame, is_confirmable};
pub use connection::Connection;
#[doc(hidden)]
pub use forwarded::tunnelled::tunnelling;
#[doc(hidden)]
pub use greeting::proof_opening;
#[doc(hidden)]
pub use login::BeforeLogin;
pub use options::Options;
pub use ttl::{ConnectionTtl, DEFAULT_TTL};
