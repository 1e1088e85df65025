// SPDX-License-Identifier: Apache-2.0
//! Which queues a message reaches.

mod admission;
mod destinations;
pub(crate) mod diverts;
mod fan_out;
mod forwarded;
mod runs;
