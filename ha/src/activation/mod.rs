// SPDX-License-Identifier: Apache-2.0
//! How a node becomes active or passive.

mod recovery;
mod shutdown;
pub mod stage;
