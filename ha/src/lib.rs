// SPDX-License-Identifier: Apache-2.0
//! The broker as one pure value, [`Node`], and its high availability: activation, replication, quorum and cluster
//! membership. The rules are in `ha/PROTOCOL.md`.
//!
//! Reading order: [`node`], [`input`] and [`effect`], [`activation`], [`identity`], [`pair`], [`replication`],
//! [`arbiter`] and [`quorum`].
#![forbid(unsafe_code)]

pub mod activation;
pub mod arbiter;
mod archive;
mod compat;
mod discovery;
pub mod effect;
mod event;
pub mod identity;
pub mod input;
pub mod integrity;
pub mod lease;
pub mod members;
pub mod node;
pub mod pair;
pub mod peer;
pub mod query;
pub mod quorum;
mod reads;
mod rejoin;
pub mod replication;
mod settings;
pub mod shared_store;
#[doc(hidden)]
pub mod snapshot;
pub mod status;
mod store_lock;

pub use hind_model::ha::{cluster, connector, policy};
pub use node::{ClusteredSettings, Node, Seed, Settings};
