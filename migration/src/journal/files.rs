// SPDX-License-Identifier: Apache-2.0
//! The files of a journal in their order, as Artemis would find them after it has finished an interrupted compaction.

use std::collections::BTreeMap;

use super::frame::{Found, Frame, Frames, HEADER, Header};
use crate::context::Context;
use crate::fields::Fields;
use crate::{Directory, Error, FileName, Unreadable};

/// Exists from the moment a compaction's `.cmp` files are complete until they have replaced the old files.
const CONTROL_FILE: &str = "journal-rename-control.ctr";

/// Artemis addresses a journal file with an `int`.
const FILE_SIZE_MAX: u64 = i32::MAX as u64;

#[derive(Debug)]
pub(crate) struct File {
    pub name: FileName,
    pub size: usize,
    pub(super) header: Header,
}

/// The content of a control file.
#[derive(Debug, Default)]
struct Compaction {
    replaced: Vec<String>,
    /// The present and the final name of each file that is renamed.
    renamed: Vec<(String, String)>,
}

impl Compaction {
    fn read(mut from: Fields<'_>) -> Option<Self> {
        fn name(from: &mut Fields<'_>) -> Option<String> {
            let length = from.u16()?;
            Some(String::from_utf8_lossy(from.take(length.into())?).into())
        }
        let mut compaction = Self::default();
        for _ in 0..from.count()? {
            compaction.replaced.push(name(&mut from)?);
        }
        for _ in 0..from.count()? {
            let new = name(&mut from)?;
            let to = new.strip_suffix(".cmp")?.to_owned();
            compaction.renamed.push((new, to));
        }
        for _ in 0..from.count()? {
            compaction
                .renamed
                .push((name(&mut from)?, name(&mut from)?));
        }
        Some(compaction)
    }
}

/// Lists the journal whose files end with `suffix`.
pub(crate) fn list(
    cx: &mut Context<'_>,
    directory: Directory,
    suffix: &str,
) -> Result<Vec<File>, Error> {
    // By the name that Artemis would give each file.
    let mut present = BTreeMap::new();
    for entry in cx.source.list(directory, "")? {
        if let Some(size) = entry.size {
            let path = entry.name.clone();
            present.insert(entry.name, (FileName { directory, path }, size));
        }
    }
    if let Some((name, size)) = present.remove(CONTROL_FILE) {
        let compaction = read_control_file(cx, &name, size)?;
        for name in &compaction.replaced {
            present.remove(name);
        }
        for (from, to) in compaction.renamed {
            if let Some(file) = present.remove(&from) {
                present.insert(to, file);
            }
        }
    }
    let mut files = Vec::new();
    for (final_name, (name, size)) in present {
        if !final_name.ends_with(suffix) || size < HEADER as u64 {
            continue;
        }
        let header = match size <= FILE_SIZE_MAX {
            true => Header::read(&cx.source.read(&name, 0, HEADER)?),
            false => Err(format!("{size} bytes are too many for a journal file")),
        };
        let size = size as usize;
        match header {
            Ok(header) => files.push(File { name, size, header }),
            Err(what) => cx.skip(Unreadable::at(&name, 0, what))?,
        }
    }
    files.sort_by_key(|file| file.header.id);
    Ok(files)
}

/// A control file without a complete record was being written: the old files are still valid.
fn read_control_file(
    cx: &mut Context<'_>,
    name: &FileName,
    size: u64,
) -> Result<Compaction, Error> {
    let bytes = cx.source.read(name, 0, size.min(FILE_SIZE_MAX) as usize)?;
    for (offset, found) in Frames::new(&bytes, Header::CONTROL) {
        if let Found::Record(Frame::Write(None, write)) = found {
            if let Some(compaction) = Compaction::read(Fields(write.payload)) {
                return Ok(compaction);
            }
            let what = "the list of compacted files is malformed";
            cx.skip(Unreadable::at(name, offset as u64, what))?;
        }
    }
    Ok(Compaction::default())
}
