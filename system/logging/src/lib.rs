// SPDX-License-Identifier: Apache-2.0
//! The appenders of the log, the catalogue of messages, and the lines for the node's events.
#![forbid(unsafe_code)]

mod bridge_lines;
pub mod catalogue;
pub(crate) mod cluster_lines;
mod compat;
mod configuration_lines;
pub mod escape;
mod history_lines;
mod integrity_lines;
pub mod limit_lines;
pub mod line;
pub mod lines;
pub mod log;
mod mirror_lines;
pub(crate) mod network_check_lines;
pub mod pair_lines;
pub mod quota;
mod scale_down_lines;
mod shared_store_lines;
mod site_lines;
mod stall_lines;
#[doc(hidden)]
pub mod warnings;
