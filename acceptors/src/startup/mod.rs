// SPDX-License-Identifier: Apache-2.0
//! From the typed configuration to the options and disks with which a broker starts.

pub mod assembly;
pub(crate) mod disks;
pub mod global_max_size;
pub mod pairing;
