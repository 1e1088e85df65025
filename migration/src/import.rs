// SPDX-License-Identifier: Apache-2.0
//! The steps of an import.

use hind_model::settings::{Clustered, EngineSettings};

use crate::{Error, Sink, Source, Summary};

/// How to import.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The settings of the broker that will serve the data.
    pub settings: Clustered<EngineSettings>,
    /// The time, ms since 1970.
    pub now: u64,
    /// Pass over what cannot be read, and list it in the summary.
    pub skips_unreadable: bool,
}

/// Reads Artemis's files, and gives the sink everything that Artemis would have at its next start.
///
/// # Errors
/// A record cannot be read, or the source or the sink fails.
pub fn import(
    _source: &mut dyn Source,
    _options: &Options,
    _sink: &mut dyn Sink,
) -> Result<Summary, Error> {
    Err(std::io::Error::other("not written yet").into())
}
