// SPDX-License-Identifier: Apache-2.0
//! `data compact`: shrinks the journal of a stopped broker to its live records.

use super::location::Directories;
use crate::failure::{Failure, Outcome};
use crate::print_line;
use hind_acceptors::stored::{self, Compacted};

pub fn compact(directories: &Directories) -> Outcome {
    let (settings, instance) = directories.settings()?;
    let Compacted { before, after } = stored::compact(&settings, &instance)
        .map_err(|error| Failure::new(format!("Cannot compact: {error}")))?;
    print_line!(
        "Compacted the journal from {} files ({} bytes) to {} ({} bytes).",
        before.segments,
        before.total_bytes,
        after.segments,
        after.total_bytes
    );
    Ok(())
}
