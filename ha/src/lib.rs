// SPDX-License-Identifier: Apache-2.0
//! A node among nodes: the broker as one value, how it becomes active, and what it is to other nodes.
//!
//! Reading order: [`node`], [`input`] and [`effect`], [`activation`], [`identity`], [`policy`] and [`cluster`].
#![forbid(unsafe_code)]

pub mod activation;
pub mod arbiter;
mod compat;
pub mod effect;
pub mod identity;
pub mod input;
pub mod integrity;
mod late_tail;
pub mod lease;
pub mod members;
pub mod node;
pub mod pair;
pub mod peer;
pub mod quorum;
pub mod replication;
pub mod shared_store;

pub use hind_model::ha::{cluster, connector, policy};
pub use node::{Node, Seed, Settings};
