// SPDX-License-Identifier: Apache-2.0
//! Simulated Core clients. They share queues with the STOMP clients, so messages cross protocols.
//!
//! ```text
//! client ─ three sessions ─┬─ one acknowledges at once
//!                          ├─ one works in transactions
//!                          └─ one works on branches of distributed transactions, whose manager the client is:
//!                             what is prepared outlives the connection and the broker, and is ended by the next one
//! ```
//!
//! Some have a confirmation window: after a network link is lost their sessions reattach, and both ends resend what the
//! other has not received. The model counts that as one connection.
//!
//! Frames are encoded and decoded by the broker's own codec, which is tested against recorded frames.

pub mod branch;
mod browse;
pub mod client;
mod reattach;
mod receive;
mod resend_cache;
mod send;
mod session;
mod subscribe;
pub mod workload;

pub use client::{Client, ClientOutput, Stage};

use super::check::Violation;

/// The number of Core clients.
pub const CLIENTS: usize = 4;

/// The packet type and the length field of each frame.
pub fn frames(bytes: &[u8]) -> impl Iterator<Item = (u8, usize)> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let (length, behind) = rest.split_first_chunk::<4>()?;
        let length = u32::from_be_bytes(*length) as usize;
        rest = behind.get(length..).unwrap_or_default();
        Some((*behind.first()?, length))
    })
}

fn broken<T>(what: String) -> Result<T, Violation> {
    Err(Violation::new("core", what))
}
