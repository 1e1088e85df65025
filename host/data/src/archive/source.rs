// SPDX-License-Identifier: Apache-2.0
//! [`Source`]: reads the files of a running broker's snapshot into an archive, a part at a time.

use std::fs;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use hind_disk::foreign::named;
use hind_ha::snapshot::{ArchivePart, Snapshot};
use hind_startup::options::{BrokerOptions, Directories};

use super::format::{Description, Name, Writer};
use crate::recovery::files;

/// The first byte of every part but the last, which has 0. It does not belong to the archive.
pub const MORE_PARTS: u8 = 1;
/// The size of a part, without the frames' heads.
const PART: usize = 1 << 20;

/// The archive of a snapshot. It holds one part in memory, and has one file open.
#[derive(Debug)]
pub struct Source {
    snapshot: Arc<Snapshot>,
    directories: Directories,
    description: Description,
    /// `None` before the first part.
    writer: Option<Writer<Vec<u8>>>,
    /// The files that are read to their end.
    done: usize,
    /// The rest of the next one.
    open: Option<io::Take<fs::File>>,
}

impl Source {
    /// Reads nothing yet.
    pub fn new(snapshot: Arc<Snapshot>, options: &BrokerOptions) -> Self {
        let time = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
        Self {
            description: Description {
                level: snapshot.level,
                time: time.try_into().unwrap_or_default(),
                end: snapshot.end,
                bytes: 0,
                broker: options.name.clone(),
                version: options.version.clone(),
                identity: snapshot.identity.clone(),
                segments: snapshot.segments.iter().map(|it| it.0).collect(),
            },
            snapshot,
            directories: options.directories.clone(),
            writer: None,
            done: 0,
            open: None,
        }
    }

    /// Reads the next part. None follows an error.
    pub fn next_part(&mut self) -> ArchivePart {
        ArchivePart {
            bytes: self.read_part().map_err(|error| error.to_string()),
            number: self.snapshot.number,
            done: self.done,
        }
    }

    fn read_part(&mut self) -> io::Result<Bytes> {
        let mut writer = self.writer.take().map_or_else(|| self.begin(), Ok)?;
        writer.out.reserve(PART + 1024);
        while writer.out.len() < PART
            && let Some(entry) = self.entry(self.done)
        {
            self.read_some(&entry, &mut writer)
                .map_err(named("read", &entry.path))?;
        }
        if self.entry(self.done).is_none() {
            writer.end()?;
            writer.out[0] = 0;
        }
        Ok(std::mem::replace(&mut self.writer.insert(writer).out, vec![MORE_PARTS]).into())
    }

    fn begin(&mut self) -> io::Result<Writer<Vec<u8>>> {
        let entries = (0..).map_while(|index| self.entry(index));
        self.description.bytes = entries
            .map(|it| it.size().map_err(named("read", &it.path)))
            .sum::<io::Result<_>>()?;
        Writer::begin(vec![MORE_PARTS], &self.description)
    }

    fn read_some(&mut self, entry: &Entry, writer: &mut Writer<Vec<u8>>) -> io::Result<()> {
        let space = PART - writer.out.len();
        let mut file = if let Some(file) = self.open.take() {
            file
        } else {
            let size = entry.size()?;
            writer.entry(&entry.name, size)?;
            fs::File::open(&entry.path)?.take(size)
        };
        let mut data = vec![0; usize::try_from(file.limit()).map_or(space, |it| it.min(space))];
        file.read_exact(&mut data)?;
        match file.limit() {
            0 => self.done += 1,
            _ => self.open = Some(file),
        }
        writer.data(&data)
    }

    fn entry(&self, index: usize) -> Option<Entry> {
        if let Some(&(segment, limit)) = self.snapshot.segments.get(index) {
            let path = self.directories.journal.join(segment.file_name());
            return Some(Entry {
                name: Name::Segment(segment),
                path,
                limit,
            });
        }
        let file = *self
            .snapshot
            .files
            .get(index - self.snapshot.segments.len())?;
        Some(Entry {
            name: Name::File(file),
            path: files::path(file, &self.directories),
            limit: u64::MAX,
        })
    }
}

/// A file of the snapshot.
struct Entry {
    name: Name,
    path: PathBuf,
    /// The bytes from here on are not part of the snapshot.
    limit: u64,
}

impl Entry {
    fn size(&self) -> io::Result<u64> {
        Ok(fs::metadata(&self.path)?.len().min(self.limit))
    }
}
