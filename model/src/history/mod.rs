// SPDX-License-Identifier: Apache-2.0
//! The history of an address: its settings, the names by which consumers read it as a stream, and the dates of a replay.
//!
//! A stream's options are part of its name, because JMS has no other place for them.

pub mod settings;
pub mod stream;
pub mod time_zone;
