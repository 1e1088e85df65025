// SPDX-License-Identifier: Apache-2.0
//! The checks of a depth run, one file per guarantee. Some run at every delivery, others once the broker is idle.

pub mod bounded_memory;
pub mod duplicates;
pub mod groups;
pub mod history_files;
pub mod large_files;
pub mod late_answers;
pub mod no_loss;
pub mod order;
pub mod routing;
pub mod time;
pub mod transactions;

pub use crate::simulator::check::Violation;
