// SPDX-License-Identifier: Apache-2.0
//! The clock, entropy and memory of the operating system.

pub mod allocator;
pub mod clock;
pub mod entropy;
pub mod memory;
pub mod signals;
