// SPDX-License-Identifier: Apache-2.0
//! The message engine: the broker's semantics, without I/O. Start at [`engine::Engine`].
#![forbid(unsafe_code)]

mod additions;
pub mod address;
mod age;
pub mod audit;
mod audit_log;
mod bindings;
mod body_references;
mod capacity;
mod clients;
mod cluster;
mod compat;
mod connector_url;
mod delivery;
pub mod engine;
mod failure;
mod fate;
pub mod flow_control;
#[doc(hidden)]
pub mod garbage;
pub mod gate;
mod history;
mod id_map;
mod incident;
pub mod journal;
mod keys;
pub mod large_message;
mod lifetime;
mod links;
pub mod management;
pub mod merge;
mod mqtt;
pub mod mqtt_state;
pub mod notice;
mod paging;
mod plugin_log;
pub mod queue;
mod queue_operation;
pub mod routing;
mod selector_index;
pub mod settings;
mod store;
mod tracer;
pub mod transaction;
mod turn;
mod wall_time;
pub mod work;

pub use clients::session;
#[doc(hidden)]
pub use compat::root::*;
pub use delivery::terminus;
pub use store::state;
