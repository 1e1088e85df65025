// SPDX-License-Identifier: Apache-2.0
//! Routing in a cluster: taking in the bindings of the members, waiting for the grouping handler, and putting
//! messages on store-and-forward queues.
//!
//! The bridges call [`members`] and [`inbound`]. The router calls the rest, and skips all of it while there are no members.

pub(super) mod delivery_count;
pub(crate) mod forward;
pub(crate) mod groups;
pub(crate) mod inbound;
mod kept;
pub(crate) mod members;
mod pass_on;
pub(crate) mod redistribute;
pub(super) mod relay;
pub(crate) mod remote_address;
pub(crate) mod reroute;
mod shared;
