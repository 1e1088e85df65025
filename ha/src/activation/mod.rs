// SPDX-License-Identifier: Apache-2.0
//! The life cycle of a node: recovery, activation and shutdown.

mod recovery;
mod shutdown;
pub mod stage;
