// SPDX-License-Identifier: Apache-2.0
//! The archives of `hind backup` and `hind restore`. FORMAT.md, "Archives".

mod contents;
mod etc;
mod format;
mod restore;
mod source;
#[cfg(test)]
mod tests;

pub use contents::{Contents, verify};
pub use etc::Etc;
pub use format::{Description, Reader};
pub use restore::{Restored, extract, restore};
pub use source::{MORE_PARTS, Source};

use std::io::{self, Read, Write};

/// Copies an archive while it verifies its checksums, and adds the files of `etc`.
///
/// # Errors
/// The archive is damaged or incomplete, or cannot be written.
pub fn copy(mut from: Reader<impl Read>, etc: &Etc, to: impl Write) -> io::Result<()> {
    let mut writer = format::Writer::begin(to, &from.description)?;
    while let Some((name, size)) = from.next_entry()? {
        writer.entry(&name, size)?;
        while let Some(data) = from.next_data()? {
            writer.data(data)?;
        }
    }
    etc.append_to(&mut writer)?;
    writer.end()
}
