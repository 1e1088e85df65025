// SPDX-License-Identifier: Apache-2.0
//! Imports the data of a stopped Artemis broker, whose files stay unchanged beside Hind's.

mod survey;

pub use hind_migration::{Progress, QueueSummary, Summary};
pub use survey::{Plan, Space, Survey, survey};

/// The operator's choices for an import.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ImportOptions {
    /// `run --import-skip-unreadable`: pass over unreadable records, and list them.
    pub skips_unreadable: bool,
    /// `run --import-on`: which broker of a replicated pair imports.
    pub importer: Importer,
}

/// The broker of a replicated pair that imports its copy. The other one replicates from it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Importer {
    /// The one that was active last.
    #[default]
    LastActive,
    /// This broker (`--import-on this`).
    This,
    /// Its peer (`--import-on peer`).
    Peer,
}
