// SPDX-License-Identifier: Apache-2.0
//! From the typed configuration to the options and disks with which a broker starts.
#![forbid(unsafe_code)]

pub mod assembly;
mod compat;
#[doc(hidden)]
pub mod disk_scan;
#[doc(hidden)]
pub mod disks;
pub mod global_max_size;
#[doc(hidden)]
pub mod hosted;
pub mod network;
pub mod options;
pub mod pairing;
mod passive_ports;
#[doc(hidden)]
pub mod sites;
mod time_zone;
#[doc(hidden)]
pub mod trial;
#[doc(hidden)]
pub mod withdrawals;
