// SPDX-License-Identifier: Apache-2.0
//! The broker as one pure value, [`Node`], and its high availability: activation, replication, quorum and cluster
//! membership. The rules are in `docs/internals/ha-protocol.md`.
//!
//! Reading order: [`node`], [`input`] and [`effect`], [`activation`], [`identity`], [`pair`], [`replication`],
//! [`arbiter`] and [`quorum`].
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
mod node_request;
pub mod pair;
pub mod peer;
pub mod query;
pub mod quorum;
pub mod replication;
pub mod shared_store;
pub mod status;

pub use hind_model::ha::{cluster, connector, policy};
pub use node::{ClusteredSettings, Node, Seed, Settings};
