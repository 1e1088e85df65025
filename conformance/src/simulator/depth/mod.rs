// SPDX-License-Identifier: Apache-2.0
//! The runs that examine protocols in depth. Such a run has one node: a broker, or a replicated pair that may have spares.
//!
//! ```text
//! features, seed ─▶ plan (what goes wrong when) ─▶ hosts ◀─ bytes ─▶ clients ◀─ workload (what they do next)
//!                                                    │                  │
//!                                                    ▼                  ▼
//!                                                  check ◀─────────── model (what each client knows)
//! ```
//!
//! Start reading at `world/run.rs`. Each protocol has a folder for its client: [`stomp`], [`mqtt`], [`core`](self::core) and [`amqp`].
//! They connect to the active broker, and the clients in [`hints`] look for it. Outside [`amqp`], a *link* is a simulated TCP
//! connection. A *place* is a queue as the [`model`] tracks it.

pub mod amqp;
pub mod check;
pub mod context;
pub mod core;
mod features;
pub mod hints;
pub mod history;
mod layout;
pub mod limits;
pub mod model;
pub mod mqtt;
mod plan;
pub mod settings;
pub mod stomp;
mod world;

pub(super) use features::{check_features, draw};
pub(super) use world::run;
