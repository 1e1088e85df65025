// SPDX-License-Identifier: Apache-2.0
//! The bytes of an archive: frames with a running checksum. FORMAT.md, "Archives".

use std::fmt::Display;
use std::io::{self, Read, Write};

use hind_engine::journal::file::File;
use hind_engine::journal::layout::{self, Sink};
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Level, Position};
use hind_ha::identity::NodeState;
use hind_model::id::{LargeId, PageId};

const MAGIC: [u8; 8] = *b"HINDARCH";
const VERSION: u32 = 1;
const PAYLOAD_MAX: usize = 16 << 20;
const PATH_MAX: usize = 1024;

const DESCRIPTION: u8 = 1;
const ENTRY: u8 = 2;
const DATA: u8 = 3;
const END: u8 = 4;

/// Where an archive comes from, and what it must hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Description {
    pub level: Level,
    /// When the snapshot was taken, in ms since 1970.
    pub time: u64,
    /// The last record of the journal.
    pub end: Position,
    /// The sum of the sizes of the data files.
    pub bytes: u64,
    pub broker: String,
    pub version: String,
    pub identity: NodeState,
    /// Ascending, and at least one.
    pub segments: Vec<Segment>,
}

impl Description {
    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.u32(self.level.0);
        out.u64s([self.time, self.end.0, self.bytes]);
        out.text(&self.broker);
        out.text(&self.version);
        out.block(&self.identity.encode_at(self.level));
        out.count(self.segments.len());
        self.segments.iter().for_each(|it| out.u64(it.0));
        out
    }

    fn decode(mut from: layout::Reader<'_>) -> Option<Self> {
        let it = Self {
            level: Level(from.u32()?),
            time: from.u64()?,
            end: Position(from.u64()?),
            bytes: from.u64()?,
            broker: from.text()?.to_owned(),
            version: from.text()?.to_owned(),
            identity: NodeState::decode(from.block()?).ok()?,
            segments: (0..from.count(8)?)
                .map(|_| from.u64().map(Segment))
                .collect::<Option<_>>()?,
        };
        from.end()?;
        let is_in_range = it.segments.first()?.0 > 0 && it.segments.last()?.0 < 1 << 62;
        (is_in_range && it.segments.is_sorted_by(|a, b| a < b)).then_some(it)
    }
}

/// What an entry holds. The entries of an archive ascend, so none comes twice.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Name {
    Segment(Segment),
    File(File),
    /// A file of the configuration, by its [safe](is_safe) path.
    Etc(String),
}

impl Name {
    fn decode(mut from: layout::Reader<'_>) -> Option<(Self, u64)> {
        let size = from.u64()?;
        let name = match from.u8()? {
            0 => Self::Segment(Segment(from.u64()?)),
            1 => Self::File(File::Page(PageId(from.u64()?))),
            2 => Self::File(File::Body(LargeId(from.u64()?))),
            3 => Self::Etc(from.text().filter(|it| is_safe(it))?.to_owned()),
            _ => return None,
        };
        from.end().map(|()| (name, size))
    }
}

/// Whether a path stays inside the directory that it is joined to.
pub(super) fn is_safe(path: &str) -> bool {
    path.len() <= PATH_MAX
        && !path.contains(char::is_control)
        && path.split('/').all(|it| !matches!(it, "" | "." | ".."))
}

pub(super) fn invalid(text: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text.into())
}

/// Writes an archive.
#[derive(Debug)]
pub(super) struct Writer<W> {
    pub out: W,
    checksum: u32,
}

impl<W: Write> Writer<W> {
    pub fn begin(out: W, description: &Description) -> io::Result<Self> {
        let mut writer = Self { out, checksum: 0 };
        writer.put(&MAGIC)?;
        writer.put(&VERSION.to_le_bytes())?;
        writer.frame(DESCRIPTION, &description.encode())?;
        Ok(writer)
    }

    /// Begins an entry. Exactly `size` bytes of [`data`](Self::data) must follow.
    pub fn entry(&mut self, name: &Name, size: u64) -> io::Result<()> {
        let mut out = Vec::new();
        out.u64(size);
        out.u8(match name {
            Name::Segment(_) => 0,
            Name::File(File::Page(_)) => 1,
            Name::File(File::Body(_)) => 2,
            Name::Etc(_) => 3,
        });
        match name {
            Name::Segment(Segment(id))
            | Name::File(File::Page(PageId(id)) | File::Body(LargeId(id))) => out.u64(*id),
            Name::Etc(path) => out.text(path),
        }
        self.frame(ENTRY, &out)
    }

    pub fn data(&mut self, bytes: &[u8]) -> io::Result<()> {
        bytes
            .chunks(PAYLOAD_MAX)
            .try_for_each(|it| self.frame(DATA, it))
    }

    pub fn end(&mut self) -> io::Result<()> {
        self.frame(END, &[])?;
        self.out.flush()
    }

    fn frame(&mut self, kind: u8, payload: &[u8]) -> io::Result<()> {
        let mut head = vec![kind];
        head.count(payload.len());
        self.put(&head)?;
        self.put(payload)?;
        self.out.write_all(&self.checksum.to_le_bytes())
    }

    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
        self.out.write_all(bytes)
    }
}

/// Reads an archive once, a frame at a time. It returns nothing that it has not verified.
#[derive(Debug)]
pub struct Reader<R> {
    pub description: Description,
    frames: Frames<R>,
    last: Option<Name>,
    /// The unread bytes of the current entry.
    left: u64,
}

impl<R: Read> Reader<R> {
    /// Reads up to the first entry.
    ///
    /// # Errors
    /// The input is no archive, is damaged or truncated, or has a newer format.
    pub fn open(input: R) -> io::Result<Self> {
        let newer = |what: &str, found: u32, known: u32| {
            invalid(format!(
                "the archive has {what} {found}, and this version of Hind reads up to {known}. Use the version that wrote it"
            ))
        };
        let mut frames = Frames {
            input,
            payload: Vec::new(),
            checksum: 0,
            offset: 0,
        };
        if frames.checked::<8>()? != MAGIC {
            return Err(invalid(
                "the input is no archive of `hind backup`. If it is compressed or encrypted, undo that first",
            ));
        }
        let version = u32::from_le_bytes(frames.checked()?);
        if version != VERSION {
            return Err(newer("version", version, VERSION));
        }
        let kind = frames.next()?;
        if let Some(level) = layout::Reader(&frames.payload)
            .u32()
            .filter(|it| *it > Level::HIGHEST.0)
        {
            return Err(newer("format level", level, Level::HIGHEST.0));
        }
        let description =
            Description::decode(layout::Reader(&frames.payload)).filter(|_| kind == DESCRIPTION);
        let description = description.ok_or_else(|| frames.damaged("invalid description"))?;
        Ok(Self {
            description,
            frames,
            last: None,
            left: 0,
        })
    }

    /// Skips to the next entry, and returns it with its size. `None` is the end of the archive and of the input.
    pub(super) fn next_entry(&mut self) -> io::Result<Option<(Name, u64)>> {
        while self.next_data()?.is_some() {}
        let frames = &mut self.frames;
        match (
            frames.next()?,
            Name::decode(layout::Reader(&frames.payload)),
        ) {
            (END, _) if frames.payload.is_empty() => match frames.input.read(&mut [0])? {
                0 => Ok(None),
                _ => Err(frames.damaged("other data follows its end")),
            },
            (ENTRY, Some((name, size))) if self.last.as_ref() < Some(&name) => {
                (self.last, self.left) = (Some(name.clone()), size);
                Ok(Some((name, size)))
            }
            _ => Err(frames.damaged("an entry is invalid, is out of order, or has an unsafe path")),
        }
    }

    /// The next bytes of the current entry.
    pub(super) fn next_data(&mut self) -> io::Result<Option<&[u8]>> {
        if self.left == 0 {
            return Ok(None);
        }
        let kind = self.frames.next()?;
        let left = self
            .left
            .checked_sub(self.frames.payload.len() as u64)
            .filter(|_| kind == DATA);
        self.left = left.ok_or_else(|| {
            self.frames
                .damaged("an entry has another size than it states")
        })?;
        Ok(Some(&self.frames.payload))
    }

    /// All bytes of the current entry, which may have `limit` at most.
    pub(super) fn whole(&mut self, limit: u64) -> io::Result<Vec<u8>> {
        if self.left > limit {
            return Err(self
                .frames
                .damaged(format_args!("an entry exceeds {limit} bytes")));
        }
        let mut bytes = Vec::new();
        while let Some(data) = self.next_data()? {
            bytes.extend_from_slice(data);
        }
        Ok(bytes)
    }
}

#[derive(Debug)]
struct Frames<R> {
    input: R,
    /// That of the last frame.
    payload: Vec<u8>,
    checksum: u32,
    offset: u64,
}

impl<R: Read> Frames<R> {
    /// Reads a frame, and returns its kind.
    fn next(&mut self) -> io::Result<u8> {
        let [kind] = self.checked::<1>()?;
        let length = u32::from_le_bytes(self.checked()?) as usize;
        if length > PAYLOAD_MAX {
            return Err(self.damaged("invalid length"));
        }
        let (mut payload, mut stated) = (vec![0; length], [0; 4]);
        self.fill(&mut payload)?;
        self.fill(&mut stated)?;
        self.checksum = crc32c::crc32c_append(self.checksum, &payload);
        self.payload = payload;
        match u32::from_le_bytes(stated) == self.checksum {
            true => Ok(kind),
            false => Err(self.damaged("bad checksum")),
        }
    }

    fn checked<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.fill(&mut bytes)?;
        self.checksum = crc32c::crc32c_append(self.checksum, &bytes);
        Ok(bytes)
    }

    fn fill(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.offset += bytes.len() as u64;
        self.input.read_exact(bytes).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => invalid(format!(
                "the archive is truncated: it ends before byte {}. The backup or a copy of it was interrupted; use another archive",
                self.offset
            )),
            _ => error,
        })
    }

    fn damaged(&self, why: impl Display) -> io::Error {
        invalid(format!(
            "the archive is damaged before byte {}: {why}. Use another archive",
            self.offset
        ))
    }
}
