// SPDX-License-Identifier: Apache-2.0
//! Simulates a cluster: any number of nodes, each a single broker or a replicated pair, that forward messages to each
//! other.
//!
//! ```text
//! seed ─▶ layout ─▶ hosts: machines with a process and a disk; links that carry Core or AMQP; replication links
//!                     ▲ commands    │ events                ▲
//!                     │             ▼                       │
//!                   producers, consumers ─▶ model        faults
//! ```
//!
//! Start reading at `run.rs`. Between nodes, the real outgoing machine talks to the real server machine. Clients
//! send engine commands, because each protocol has seeds of its own. Only the MQTT clients that roam send packets.

mod consumer;
mod device;
mod devices;
mod faults;
pub mod growth;
mod layout;
mod model;
mod places;
mod producer;
mod run;
mod session;
mod settings;
mod sites;
mod view;

pub(super) use run::run;

type Hosts = super::hosts::Hosts<layout::Layout>;

/// The first seed that simulates a cluster.
pub const FIRST_SEED: u64 = 60_000_000;

/// The first seed of a cluster that is told to forget a node.
pub const FIRST_FORGETTING_SEED: u64 = 63_000_000;

/// The first seed of a cluster with MQTT clients that connect to any node.
pub const FIRST_ROAMING_SEED: u64 = 64_000_000;

/// The first seed of a cluster in which a node scales down.
pub const FIRST_SCALE_DOWN_SEED: u64 = 65_000_000;

/// The first seed of sites that are joined by federation and an AMQP bridge.
pub const FIRST_FEDERATION_SEED: u64 = 66_000_000;

/// Whether this seed simulates a cluster.
pub fn is_in(seed: u64) -> bool {
    (FIRST_SEED..FIRST_SEED + 10_000_000).contains(&seed)
}
