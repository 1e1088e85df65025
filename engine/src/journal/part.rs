// SPDX-License-Identifier: Apache-2.0
//! A part of a page or large body that is read, and whether what the disk returned for it is intact.

use bytes::Bytes;

use super::file::File;
use super::large_message::{CHUNK, chunk_is_intact};
use super::page::Entries;
use super::request::Request;

/// How much a scrub reads at once, unless one entry of a page is larger.
const SCRUBBED: u32 = 2 * CHUNK as u32;

/// A read of a page or large body. It begins at an entry or a chunk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Part {
    /// The file.
    pub file: File,
    /// From which byte on.
    pub offset: u64,
    /// How many bytes are asked for.
    pub length: u32,
    /// The size of the file, if it is known and final.
    pub file_size: Option<u64>,
}

/// What a read has shown about a page or large body.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reading<T> {
    /// The bytes have the right checksums.
    Intact(T),
    /// The disk has returned other bytes, or too few, as described. Only this, seen twice, may cost a message.
    Damaged(String),
    /// The disk has returned this error, which may be "no such file". The content may be intact.
    Unavailable(String),
}

impl<T> Reading<T> {
    /// Judges the disk's answer with `verify`, which describes the damage that it finds.
    pub fn of<B>(answer: Result<B, &str>, verify: impl FnOnce(B) -> Result<T, String>) -> Self {
        match answer.map(verify) {
            Ok(Ok(verified)) => Self::Intact(verified),
            Ok(Err(damage)) => Self::Damaged(damage),
            Err(cause) => Self::Unavailable(cause.to_owned()),
        }
    }
}

impl Part {
    /// Judges the disk's answer. An intact part comes with the one that follows, if the file goes on.
    #[doc(hidden)]
    pub fn judge(&self, answer: Result<&Bytes, &str>) -> Reading<Option<Self>> {
        Reading::of(answer, |bytes| self.verify(bytes))
    }

    /// What would follow these last bytes of a body, if they end between two chunks. A body of unknown size may have been
    /// truncated there without a trace.
    #[doc(hidden)]
    pub fn after_whole_chunks(&self, bytes: &Bytes) -> Option<Self> {
        let offset = self.offset + bytes.len() as u64;
        let is_in_doubt = matches!(self.file, File::Body(_)) && bytes.len().is_multiple_of(CHUNK);
        is_in_doubt.then_some(Self { offset, ..*self })
    }

    /// The first part that a scrub of the file reads.
    pub fn first(file: File, file_size: Option<u64>) -> Self {
        Self {
            file,
            offset: 0,
            length: SCRUBBED,
            file_size,
        }
    }

    /// The request that reads it.
    pub fn request(&self) -> Request {
        self.file.read(self.offset, self.length)
    }

    /// Verifies the bytes that were read. Returns the part that follows, if the file goes on.
    ///
    /// # Errors
    /// A description of the damage.
    pub fn verify(&self, bytes: &Bytes) -> Result<Option<Self>, String> {
        let end = self.offset + bytes.len() as u64;
        let wanted = self.offset + u64::from(self.length);
        // No file is empty.
        if end < wanted.min(self.file_size.unwrap_or(1)) {
            return Err(format!("the file ends at byte {end}"));
        }
        let is_last = end < wanted || self.file_size.is_some_and(|size| end >= size);
        let (offset, at_least) = match self.file {
            File::Page(page) => {
                let is_final = is_last && self.file_size.is_some();
                let mut entries = Entries::new(page, self.offset, bytes, is_final);
                entries.by_ref().for_each(drop);
                if let Some(range) = entries.damaged().first() {
                    return Err(format!("bad checksum at byte {}", range.start));
                }
                let resume = entries.resume();
                (resume.offset, resume.at_least)
            }
            File::Body(body) => {
                let mut chunks = (self.offset / CHUNK as u64..).zip(bytes.chunks(CHUNK));
                if let Some((number, _)) =
                    chunks.find(|(number, it)| !chunk_is_intact(body, *number, it))
                {
                    return Err(format!("bad checksum at byte {}", number * CHUNK as u64));
                }
                (end, 0)
            }
        };
        Ok((!is_last).then(|| Self {
            offset,
            length: SCRUBBED.max(u32::try_from(at_least).unwrap_or(u32::MAX)),
            ..*self
        }))
    }
}
