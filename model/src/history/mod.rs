// SPDX-License-Identifier: Apache-2.0
//! The history of an address: its settings, the names by which consumers read it as a stream, and the dates of a replay.

pub mod settings;
pub mod stream;
pub mod time_zone;
