// SPDX-License-Identifier: Apache-2.0
//! Simulated MQTT clients. They share one topic with the STOMP clients and have others of their own.
//!
//! ```text
//! workload ─▶ client ── send ─▶ packet ─ bytes ─▶ broker
//!               ▲                                   │
//!               └──── receive ◀── packet ◀─ bytes ──┘
//!                        │
//!                        ▼
//!             model: subscriptions, retained messages, wills     known: what a client knows of its session
//! ```
//!
//! Every message has a [`Uid`](super::model::Uid) in the reference model, whichever protocol sent it. The guarantees
//! that only MQTT has are tracked in the [`MqttModel`].

pub mod client;
pub mod known;
pub mod model;
pub mod packet;
mod receive;
pub mod retained;
mod send;
pub mod subscription;
pub mod will;
pub mod workload;

pub use client::Client;
pub use model::{MqttModel, TopicGroup};

use super::check::Violation;

/// The number of MQTT clients with a workload. One more checks the retained messages at the end.
pub const CLIENTS: usize = 5;
/// Nanoseconds of a second.
pub const SECOND: u64 = 1_000_000_000;
/// The allowance for network delay, a client's polling and a suspended process, in nanoseconds.
pub const SLACK: u64 = 100_000_000;
/// The keep alive that clients announce, in seconds.
pub const KEEP_ALIVE: u16 = 1;
/// The longest time that the broker takes to time a client out.
pub const MISSED: u64 = SECOND * 3 / 2 + SLACK;
/// A time that never comes, in seconds.
pub const NEVER: u32 = u32::MAX;

/// So many seconds later.
pub fn after(time: u64, seconds: u32) -> u64 {
    match seconds {
        NEVER => u64::MAX,
        seconds => time.saturating_add(u64::from(seconds) * SECOND),
    }
}

fn broken<T>(what: String) -> Result<T, Violation> {
    Err(Violation::new("mqtt", what))
}
