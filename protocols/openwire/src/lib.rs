// SPDX-License-Identifier: Apache-2.0
//! OpenWire, the protocol of ActiveMQ Classic's clients, in wire format versions 1 to 12, as a state machine without I/O.
//! Start with [`Connection`].
//!
//! ```text
//! bytes ─▶ codec ─▶ connection (dispatch by state)
//!                     ├─ handshake, inactivity   wire format, login, keep-alives
//!                     └─ client
//!                          ├─ session, resource  sessions, destinations, unsubscribing
//!                          ├─ producer, sending  convert; upload if large or compressed; deferred while the destination is full
//!                          ├─ consumer           source, virtual_topic; prefetch for windows, pulls and browsers
//!                          ├─ advisory           announcements; temporary destinations that the client may send to
//!                          ├─ acknowledgement    dispatched, reordering, old_copies; attempts when a consumer closes
//!                          └─ transaction, xa    replay after a failover
//! events ─▶ connection ─▶ requests (responses) or delivery (dispatches; download if large) ─▶ codec ─▶ bytes
//! ```
//!
//! There is no formal specification. The reference is the traffic recorded between unmodified clients and both Artemis 2.44 and
//! ActiveMQ Classic 5.18, which the tests replay frame by frame.
#![forbid(unsafe_code)]

mod acknowledgement;
mod advisory;
mod attempts;
mod client;
pub mod codec;
mod connection;
mod consumer;
mod context;
mod convert;
mod deferred;
mod delivery;
mod destination;
mod dispatched;
mod download;
mod failover;
mod handshake;
mod inactivity;
mod old_copies;
mod options;
mod producer;
mod refusal;
mod reordering;
mod replay;
mod requests;
mod resource;
mod session;
mod source;
mod ticket;
mod upload;
mod virtual_topic;
mod wildcards;
mod xid;

pub use connection::Connection;
pub use convert::persisted::restore_persisted;
pub use options::Options;
pub use virtual_topic::VirtualTopics;
