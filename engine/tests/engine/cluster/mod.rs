// SPDX-License-Identifier: Apache-2.0
//! Routing between the nodes of a cluster (manual, chapter Clusters).

mod artemis;
mod balancing;
mod failures;
mod golden_node;
mod grouping;
mod hops;
mod mqtt;
pub(crate) mod nodes;
mod notifications;
mod redistribution;
mod roaming;
mod shared_subscriptions;
mod store_and_forward;
