// SPDX-License-Identifier: Apache-2.0
//! The AMQP 1.0 protocol (OASIS Standard, 29 October 2012) as a pure state machine.
//!
//! ```text
//! bytes ─▶ codec::Frame ─▶ connection ─▶ handshake (headers, sasl, open)
//!                             └─ channels ─▶ session ─┬─ links: attach ─▶ receiver │ sender │ coordinator
//!                                                     ├─ incoming: transfers ─▶ convert ─▶ Send ─▶ outcome
//!                                                     └─ outgoing: Delivery ─▶ delivery ─▶ outbox ─▶ transfers
//!
//! large messages:  partial ─▶ upload ─▶ engine       engine ─▶ windows ─▶ outbox
//! ```
//!
//! Start reading at [`Connection`]. *Receiver* and *sender* are the broker's link endpoints: a client's producer
//! attaches to a receiver. Artemis's additions (capabilities, annotations, names of subscriptions) follow the AMQP
//! chapter of its manual.
#![forbid(unsafe_code)]

mod admission;
mod body;
mod channels;
pub mod codec;
mod connection;
mod context;
mod convert;
mod delivery;
mod delivery_tag;
mod disposition;
mod embedding;
mod endpoint;
mod failover;
mod fault;
mod filter;
mod handshake;
mod idle_timeout;
mod link;
mod open;
mod options;
mod outbox;
#[doc(hidden)]
pub mod outgoing;
mod partial;
mod partial_budget;
mod payload;
mod refusal;
mod routing;
mod sasl;
mod section_boundaries;
mod session;
mod site;
mod subscription;
mod terminus;
mod ticket;
mod transaction;
mod tunnel;
mod upload;

pub use connection::Connection;
pub use embedding::embedding;
pub use options::Options;
