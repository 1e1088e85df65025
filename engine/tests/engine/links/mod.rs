// SPDX-License-Identifier: Apache-2.0
//! Bridges, federation, mirrors and scale-down.

mod bridge;
mod federation;
pub(crate) mod mirror;
mod repetitions;
mod scale_down;
