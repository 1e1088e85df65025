// SPDX-License-Identifier: Apache-2.0
//! The engine's settings, and their changes at run time by a reload or by management.

pub(crate) mod address_json;
pub(crate) mod bridge_json;
pub(crate) mod divert_json;
pub mod reload;
pub mod runtime;
pub(crate) mod security_json;
pub(crate) mod store_and_forward;

#[doc(hidden)]
pub use crate::compat::settings::*;
pub use hind_model::settings::{
    AddressDeployment, EngineSettings as Settings, Limits, QueueDeployment,
};

/// The engine's settings with those of the cluster.
pub type ClusteredSettings = hind_model::settings::Clustered<Settings>;
