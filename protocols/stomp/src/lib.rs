// SPDX-License-Identifier: Apache-2.0
//! The STOMP 1.0, 1.1 and 1.2 protocols as a state machine without I/O. Start with [`Connection`].
//!
//! ```text
//! bytes ─▶ codec ─▶ connection (dispatch by state)
//!                     ├─ handshake, failover   CONNECT, version negotiation, login
//!                     ├─ heart_beat            heart-beats and the connection TTL
//!                     └─ session
//!                          ├─ SEND             convert; upload for a large body; deferred while producers are blocked
//!                          ├─ SUBSCRIBE, ACK   subscription, unsettled
//!                          ├─ BEGIN, COMMIT    transaction
//!                          └─ RECEIPT          receipt
//! events ─▶ connection ─▶ delivery (download for a large body) ─▶ codec ─▶ bytes
//! ```
//!
//! The specifications are those of stomp.github.io. Clauses refer to 1.2 unless stated otherwise. Additional headers, error
//! texts and defaults follow the chapter STOMP of the Artemis manual.
#![forbid(unsafe_code)]

mod body;
pub mod codec;
mod compat;
mod connection;
mod convert;
mod deferred;
mod delivery;
mod destination;
mod download;
mod failover;
mod fault;
mod handshake;
mod heart_beat;
mod options;
mod receipt;
mod refusal;
mod session;
mod stream;
mod subscription;
mod transaction;
mod unsettled;
mod upload;

pub use connection::Connection;
pub use options::Options;
