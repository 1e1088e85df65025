// SPDX-License-Identifier: Apache-2.0
//! Addresses and queues: their creation, names and settings.

mod addresses;
mod reload;
mod resources;
mod retroactive;
mod stamps;
