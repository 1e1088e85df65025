// SPDX-License-Identifier: Apache-2.0
//! The life cycle of a node: recovery, activation and shutdown.

mod recovery;
pub(crate) mod scale_down;
mod shutdown;
pub mod stage;
