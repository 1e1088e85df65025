// SPDX-License-Identifier: Apache-2.0
//! Reads an archive in one pass: replays its journal as a start would, and verifies each page and large body.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use hind_disk::foreign::named;
use hind_engine::journal::part::Part;
use hind_engine::journal::record::HistoryId;
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Content, JournalSettings, Manifest, Storage};
use hind_engine::state::State;
use hind_startup::options::Directories;

use super::etc::{self, Etc};
use super::format::{Description, Name, Reader, invalid};
use crate::recovery::{files, journal};

/// A segment is read whole, as at a start.
const SEGMENT_MAX: u64 = 4 << 30;

/// What an archive holds.
#[derive(Debug)]
pub struct Contents {
    pub description: Description,
    /// The queues with their numbers of messages, by name.
    pub queues: Vec<(String, u64)>,
    /// The same for the addresses that have a history.
    pub histories: Vec<(String, u64)>,
    /// The XA branches that are in doubt, or were ended heuristically.
    pub branches: usize,
    pub etc: Etc,
    /// What was already damaged on the broker's disk.
    pub damage: Vec<String>,
}

/// Checks an archive, and writes nothing.
///
/// # Errors
/// The archive is damaged or truncated, or has a newer format.
pub fn verify(archive: Reader<impl Read>) -> io::Result<Contents> {
    read(archive, None)
}

/// As [`verify`], and writes the data files to the empty directories `into`.
pub(super) fn read(
    mut archive: Reader<impl Read>,
    into: Option<&Directories>,
) -> io::Result<Contents> {
    let (state, damage) = read_journal(&mut archive, into)?;
    let mut missing = if damage.is_none() {
        state.files()
    } else {
        BTreeSet::new()
    };
    let (mut damage, mut etc) = (Vec::from_iter(damage), Etc::default());
    while let Some((name, _)) = archive.next_entry()? {
        match name {
            Name::Segment(it) => {
                return Err(invalid(format!(
                    "the archive does not list its {}",
                    it.file_name()
                )));
            }
            Name::Etc(path) => etc.add(path, archive.whole(etc::BYTES_MAX)?)?,
            Name::File(file) => {
                // The journal does not name the files of non-durable messages.
                let first = missing
                    .remove(&file)
                    .then(|| Part::first(file, state.file_size(file)));
                let mut check = FileCheck {
                    next: Ok(first),
                    window: BytesMut::new(),
                };
                let mut output = Output::create(into.map(|it| files::path(file, it)))?;
                while let Some(data) = archive.next_data()? {
                    check.push(data, false);
                    output.write(data)?;
                }
                check.push(&[], true);
                output.sync()?;
                damage.extend(
                    check
                        .next
                        .err()
                        .map(|why| format!("{}: {why}", file.name())),
                );
            }
        }
    }
    damage.extend(missing.iter().map(|it| format!("{} is missing", it.name())));
    let queues = state
        .queues
        .iter()
        .map(|it| (it.name().to_string(), state.message_count(it.id())));
    let mut queues = Vec::from_iter(queues);
    queues.sort_unstable();
    let histories = state.histories.after(HistoryId(0));
    let histories = histories.map(|it| {
        (
            it.bounds().address.to_string(),
            it.bounds().next.saturating_sub(it.bounds().first),
        )
    });
    Ok(Contents {
        description: archive.description,
        queues,
        histories: histories.collect(),
        branches: state.prepared.of_clients().count(),
        etc,
        damage,
    })
}

/// The manifest of an archive's journal.
pub(super) fn manifest(of: &Description) -> Manifest {
    Manifest {
        oldest: of.segments.first().copied().unwrap_or_default(),
        newest: of.segments.last().copied().unwrap_or_default(),
        synced: of.end,
        ..Manifest::default()
    }
}

/// The state, and the damage at which the replay has stopped.
fn read_journal(
    archive: &mut Reader<impl Read>,
    into: Option<&Directories>,
) -> io::Result<(State, Option<String>)> {
    let (segments, manifest) = (
        archive.description.segments.clone(),
        manifest(&archive.description),
    );
    let identity = archive.description.identity.clone();
    let mut take = |segment: Segment| {
        if archive
            .next_entry()?
            .is_none_or(|it| it.0 != Name::Segment(segment))
        {
            return Err(invalid(format!(
                "the archive lacks {}",
                segment.file_name()
            )));
        }
        let bytes = archive.whole(SEGMENT_MAX)?;
        let mut output = Output::create(into.map(|it| it.journal.join(segment.file_name())))?;
        output.write(&bytes)?;
        output.sync().map(|()| bytes)
    };
    let mut state = State::new(Arc::default());
    let (mut storage, mut taken) = (Storage::new(JournalSettings::default()), 0);
    let mut read = |segment| {
        taken += 1;
        Ok(Content::of(segment, take(segment)?.into()))
    };
    let described = (Some(&identity), &manifest);
    let damage = journal::replay(&mut read, &segments, described, &mut state, &mut storage)?;
    // `data recover` can use what follows the damage.
    segments[taken..]
        .iter()
        .try_for_each(|it| take(*it).map(drop))?;
    if damage.is_none() {
        state.remove_orphans(storage.live());
    }
    Ok((state, damage))
}

/// Verifies a page or body whose bytes arrive in pieces.
struct FileCheck {
    next: Result<Option<Part>, String>,
    /// The bytes from the start of the next part.
    window: BytesMut,
}

impl FileCheck {
    fn push(&mut self, data: &[u8], is_last: bool) {
        if let Ok(Some(_)) = self.next {
            self.window.extend_from_slice(data);
        }
        while let Ok(Some(part)) = self.next
            && (is_last || self.window.len() >= part.length as usize)
        {
            let length = self.window.len().min(part.length as usize);
            self.next = part.verify(&Bytes::copy_from_slice(&self.window[..length]));
            if let Ok(Some(next)) = self.next {
                self.window.advance(
                    usize::try_from(next.offset - part.offset).map_or(length, |it| it.min(length)),
                );
            }
        }
    }
}

/// The file that an entry is unpacked to, if any.
struct Output(Option<(fs::File, PathBuf)>);

impl Output {
    fn create(path: Option<PathBuf>) -> io::Result<Self> {
        let file = path
            .as_ref()
            .map(|it| fs::File::create_new(it).map_err(named("create", it)))
            .transpose()?;
        Ok(Self(file.zip(path)))
    }

    fn write(&mut self, data: &[u8]) -> io::Result<()> {
        self.0.as_mut().map_or(Ok(()), |(file, path)| {
            file.write_all(data).map_err(named("write", path))
        })
    }

    fn sync(self) -> io::Result<()> {
        self.0.map_or(Ok(()), |(file, path)| {
            file.sync_all().map_err(named("sync", &path))
        })
    }
}
