// SPDX-License-Identifier: Apache-2.0
//! The stages of a node, its recovery, and the rules for a scale-down.

pub(crate) mod late_tail;
pub(crate) mod probation;
pub(crate) mod recovery;
pub(crate) mod scale_down;
pub mod stage;
