// SPDX-License-Identifier: Apache-2.0
//! The simulated host: it runs the real broker in virtual time, with disks and networks that fail. A run has one broker
//! or a replicated pair, whose clients connect to the active one.
//!
//! ```text
//! seed ─▶ plan (what goes wrong when)          workload (what clients do next)
//!           │                                       │
//!           ▼                                       ▼
//!         world ◀──── event heap ────▶ clients ─ bytes ─ network ─ bytes ─▶ node (the broker under test)
//!           │                             │                                   │ requests
//!           │                             ▼                                   ▼
//!           └──────── check ◀────────── model (what each client knows)      disk (written, synced, torn)
//! ```
//!
//! Start reading at [`world`]. The seed determines the whole run.

pub mod amqp;
pub mod check;
pub mod client;
pub mod clock;
pub mod core;
pub mod counters;
pub mod disk;
pub mod limits;
pub mod model;
pub mod mqtt;
pub mod network;
pub mod node;
pub mod plan;
pub mod planted;
pub mod random;
pub mod seeds;
pub mod settings;
pub mod trace;
pub mod workload;
pub mod world;
