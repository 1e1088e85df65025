// SPDX-License-Identifier: Apache-2.0
//! The simulated host: it runs the real broker in virtual time, with disks and networks that fail. A run has one broker
//! or a replicated pair, which may have spares. The clients of the workload connect to the active broker, and those in
//! [`hints`] look for it. Runs with several nodes are in [`swarm`], where all features meet.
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
//!
//! Each protocol has a folder for its client: [`stomp`], [`mqtt`], [`core`](self::core) and [`amqp`]. Outside [`amqp`],
//! a *link* is a simulated TCP connection. A *place* is a queue as the [`model`] tracks it.

pub mod check;
pub mod clock;

pub mod counters;
pub mod depth;
pub mod disk;
pub mod feature;
pub mod growth;
mod hosts;
pub mod network;
pub mod node;
pub mod planted;
pub mod random;
pub mod seeds;
pub mod settings;
pub mod swarm;
pub mod trace;
