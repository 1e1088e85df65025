// SPDX-License-Identifier: Apache-2.0
//! Clients of the Core protocol in the simulator, byte for byte: they work on the same queues as those of STOMP, so that
//! what one protocol sends the other receives.
//!
//! ```text
//! client ─ three sessions ─┬─ one acknowledges at once
//!                          ├─ one works in transactions
//!                          └─ one works on branches of distributed transactions, whose manager the client is:
//!                             what is prepared outlives the connection and the broker, and is ended by the next one
//! ```
//!
//! Half of them have a confirmation window: their sessions go on over another link when one is lost, and both ends say again
//! what the other has not received. To the model that is one connection.
//!
//! Their frames are made and read by the codec of the protocol itself, which is proved on recorded ones.

pub mod branch;
mod browse;
pub mod client;
mod receive;
mod returning;
mod say;
mod session;
mod subscribe;
mod tally;
pub mod workload;

pub use client::{Client, ClientOutput, Stage};

use super::check::Violation;
use super::limits::Limits;

/// Seeds from this one on have clients of Core beside those of STOMP.
pub const FIRST_SEED: u64 = 3_000_000;
/// How many of them work.
pub const CLIENTS: usize = 4;

/// Whether a seed has clients of Core.
pub fn is_in(seed: u64) -> bool {
    (FIRST_SEED..Limits::FIRST_OF_KINDS).contains(&seed)
}

/// Whether clients of MQTT work beside them.
pub fn is_with_mqtt(seed: u64) -> bool {
    is_in(seed) && seed % 4 == 1
}

/// Whether there is little memory, so that what they send and receive goes through pages.
pub fn is_with_limits(seed: u64) -> bool {
    is_in(seed) && seed % 4 == 2
}

/// The type of each frame, and how long it is behind its length.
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
