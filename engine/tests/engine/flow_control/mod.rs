// SPDX-License-Identifier: Apache-2.0
//! The limits of memory and disk.

mod disk_full;
mod disk_reserve;
mod limits;
mod memory_reserve;
