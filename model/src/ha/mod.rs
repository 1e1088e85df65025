// SPDX-License-Identifier: Apache-2.0
//! Typed settings for high availability and clustering.
//!
//! `hind-config` builds them from broker.xml and `hind-ha` uses them; neither crate depends on the other.

pub mod cluster;
pub mod connector;
pub mod kubernetes;
mod node_id;
pub mod policy;
mod settings;

pub use node_id::NodeId;
pub use settings::{NodeSettings, PairSettings, StoreSettings};
