// SPDX-License-Identifier: Apache-2.0
//! The simulator: it runs real brokers in virtual time, with disks and networks that fail. A seed and a set of [`feature`]s determine
//! a whole run.
//!
//! ```text
//!                     ┌─▶ swarm (many nodes, all features) ──┐
//! seed, features ─▶ run                                      ├─▶ hosts (brokers, disks, networks, faults) ─▶ check
//!                     └─▶ depth (one node, whole protocols) ─┘
//! ```
//!
//! Start reading at [`run`]. [`swarm`] and [`depth`] are the two workloads, each with its clients and its model.

pub mod check;
pub mod clock;

pub mod counters;
pub mod depth;
pub mod disk;
pub mod draw;
pub mod feature;
pub mod growth;
pub mod hosts;
pub mod network;
pub mod planted;
pub mod random;
pub mod run;
pub mod scenarios;
pub mod seeds;
pub mod settings;
pub mod swarm;
pub mod trace;
