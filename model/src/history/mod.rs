// SPDX-License-Identifier: Apache-2.0
//! The history of an address: its settings, and the names by which consumers read it as a stream.

pub mod settings;
pub mod stream;
