// SPDX-License-Identifier: Apache-2.0
//! AMQP 1.0 (OASIS Standard, 29 October 2012) as a pure connection machine.
//!
//! ```text
//! bytes ─▶ codec::Frame ─▶ connection (headers, sasl, open, idle)
//!                             └─ channels ─▶ session ─┬─ attach ─▶ receiver │ sender │ coordinator
//!                                                     ├─ arriving: transfers ─▶ convert ─▶ Send ─▶ outcome
//!                                                     └─ leaving:  Delivery ─▶ delivery ─▶ outbox ─▶ transfers
//!
//! large messages:  partial ─▶ engine       engine ─▶ windows ─▶ outbox
//! ```
//!
//! Reading order: [`Connection`], then the nouns. *Receiver* and *sender* are the broker's ends of a link: a client's producer
//! meets a receiver. What Artemis adds (capabilities, annotations, names of subscriptions) follows its manual's chapter AMQP.
#![forbid(unsafe_code)]

mod attach;
mod body;
mod channels;
pub mod codec;
mod connection;
mod context;
mod convert;
mod coordinator;
mod deliveries;
mod delivery;
mod delivery_tag;
mod failover;
mod fault;
mod filter;
mod idle;
mod ids;
mod native;
mod open;
mod options;
mod outbox;
mod partial;
mod partial_budget;
mod payload;
mod receiver;
mod refusal;
mod resume;
mod sasl;
mod section_boundaries;
mod sender;
mod session;
mod settle;
mod subscription;
mod terminus;
mod ticket;
mod transactions;

pub use connection::Connection;
pub use options::Options;
