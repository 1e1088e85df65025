// SPDX-License-Identifier: Apache-2.0
//! The message engine: what a broker *means*, with no I/O.
#![forbid(unsafe_code)]

pub mod address;
pub mod audit;
pub mod client_session;
mod compat;
mod deadlines;
pub mod engine;
pub mod gate;
pub mod index_set;
mod jobs;
pub mod large_message;
pub mod management;
pub mod merge;
pub mod notice;
pub mod queue;
mod recent_map;
pub mod retained;
pub mod routing;
pub mod session;
pub mod settings;
pub mod state;
pub mod storage;
pub mod terminus;
pub mod transaction;

#[doc(hidden)]
pub use compat::root::*;
