// SPDX-License-Identifier: Apache-2.0
//! Damaged and lost files: how a broker notices them, and how it repairs them. `ha/PROTOCOL.md`, §15.
//!
//! | file | when | job |
//! |---|---|---|
//! | `startup` | at the start | reads `node.state` with its copy; refuses or salvages a damaged journal |
//! | `checkpoint` | while running | keeps `journal.manifest` current |
//! | `scrub` | while running | reads all files again, slowly |
//! | `repair` | while running | replaces damaged parts of pages and large bodies with another broker's |
//! | `holders` | while running | knows which brokers may have a copy of a file |
//! | `unavailable` | while running | lists the pages and large bodies that cannot be read at present |

mod checkpoint;
mod holders;
mod repair;
mod scrub;
mod startup;
mod unavailable;

use hind_engine::journal::file::File;
use hind_engine::state::State;

pub use crate::event::Integrity;
pub(crate) use checkpoint::Checkpoint;
pub(crate) use holders::Holders;
pub(crate) use repair::{PeerCopy, Repairs, Round, RoundContext, ask};
pub(crate) use scrub::Scrub;
pub(crate) use startup::Startup;
pub(crate) use unavailable::UnavailableFiles;

/// Whether the file is in use. One that is not may be deleted at any time, and must not be written.
pub(crate) fn has_file(state: &State, file: File) -> bool {
    match file {
        File::Page(page) => state.pages.get(page).is_some(),
        File::Body(_) => state.needs(file),
    }
}
