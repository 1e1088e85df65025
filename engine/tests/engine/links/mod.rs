// SPDX-License-Identifier: Apache-2.0
//! Bridges, mirrors and scale-down.

mod bridge;
pub(crate) mod mirror;
mod repetitions;
mod scale_down;
