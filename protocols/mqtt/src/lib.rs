// SPDX-License-Identifier: Apache-2.0
//! The MQTT 3.1, 3.1.1 and 5.0 protocols as a state machine without I/O. Start with [`Connection`].
//!
//! ```text
//! bytes ─▶ codec ─▶ connection (dispatch by state)
//!                     ├─ handshake, authentication, failover   CONNECT, AUTH and CONNACK
//!                     ├─ keep_alive                            closes a silent connection
//!                     └─ session
//!                          ├─ publish     in_flight, alias, convert; upload for a large payload
//!                          ├─ subscribe   subscription, shared_subscription, stream, bridge, topic, printable
//!                          └─ replies     PUBACK … UNSUBACK, in the order of the requests
//! events ─▶ connection ─▶ delivery (download for a large payload) ─▶ codec ─▶ bytes
//!
//! outgoing: the client of an MQTT bridge
//! ```
//!
//! The specifications are those of OASIS (3.1.1, 5.0) and of IBM and Eurotech (3.1). Clause ids refer to 5.0 unless stated
//! otherwise. Queue names, property names, parameters and defaults follow the chapter MQTT of the Artemis manual.
//!
//! The engine owns the client's session state (subscriptions, packet identifiers, the will), because that outlives
//! connections and restarts. A connection keeps only what it needs to validate the next packet.
#![forbid(unsafe_code)]

mod alias;
mod authentication;
mod bridge;
pub mod codec;
mod compat;
mod connection;
mod convert;
mod delivery;
mod download;
mod failover;
mod fault;
mod handshake;
mod in_flight;
mod keep_alive;
mod options;
#[doc(hidden)]
pub mod outgoing;
mod printable;
mod publish;
mod refusal;
mod replies;
mod routing;
mod session;
mod shared_subscription;
mod stream;
mod subscribe;
mod subscription;
mod token;
mod topic;
mod upload;

pub use connection::Connection;
pub use options::Options;
