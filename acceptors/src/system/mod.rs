// SPDX-License-Identifier: Apache-2.0
//! The clock, entropy and memory of the operating system.

pub mod allocator;
pub mod clock;
pub mod entropy;
pub(crate) mod latencies;
pub mod memory;
pub(crate) mod process;
pub mod signals;
pub(crate) mod systemd;
