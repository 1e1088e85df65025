// SPDX-License-Identifier: Apache-2.0
//! The clock, entropy, memory and host names of the operating system, and the signals and marker files that stop a broker.
#![deny(unsafe_code)]

pub mod allocator;
#[doc(hidden)]
pub mod blocking;
pub mod clock;
mod compat;
#[doc(hidden)]
pub mod descriptors;
pub mod entropy;
#[doc(hidden)]
pub mod latencies;
#[doc(hidden)]
pub mod markers;
pub mod memory;
#[doc(hidden)]
pub mod process;
#[doc(hidden)]
pub mod resolver;
#[doc(hidden)]
pub mod restarts;
pub mod signals;
#[doc(hidden)]
pub mod systemd;
