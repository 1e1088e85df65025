// SPDX-License-Identifier: Apache-2.0
//! Damaged and lost files: how a broker notices them, and how it repairs them. `ha/PROTOCOL.md`, §15.
//!
//! | file | when | job |
//! |---|---|---|
//! | `startup` | at the start | reads `node.state` with its copy; refuses or salvages a damaged journal |
//! | `checkpoint` | while running | keeps `journal.manifest` current |
//! | `scrub` | while running | reads all files again, slowly |
//! | `repair` | while running | replaces damaged parts of pages and large bodies with the peer's |

mod checkpoint;
mod repair;
mod scrub;
mod startup;

pub use crate::event::Integrity;
pub(crate) use checkpoint::Checkpoint;
pub(crate) use repair::{PeerCopy, Repairs, Round};
pub(crate) use scrub::Scrub;
pub(crate) use startup::Startup;
