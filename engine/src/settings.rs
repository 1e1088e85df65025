// SPDX-License-Identifier: Apache-2.0
//! The engine's settings, and their changes at run time by a reload or by management.

pub mod made;
pub mod reload;

pub use hind_model::settings::{
    AddressDeployment, EngineSettings as Settings, Limits, QueueDeployment,
};
