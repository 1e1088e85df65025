// SPDX-License-Identifier: Apache-2.0
//! The disk interface: all requests and their completions. The real host and the simulator execute the same requests.

use bytes::Bytes;
use hind_model::id::{LargeId, PageId};

use super::file::{Directory, File};
use super::segments::HEADER;
use super::{Content, Position};

/// The number of a journal file, in the order of use. It is also the file's generation, so that the old content of a recycled
/// file is never read as new.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Segment(pub u64);

impl Segment {
    /// The name of its file in the journal directory.
    pub fn file_name(self) -> String {
        format!("hind-data-{}.hjn", self.0)
    }
}

/// A request to the disk. Requests are carried out in order; several batches may share one sync.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Write a batch. Answered by [`Completion::Stored`] when it and all earlier batches are written, and synced if required.
    Batch(Batch),
    /// The segment holds nothing live any more: its file may be recycled or deleted. No answer.
    Release(Segment),
    /// Replace `node.state` atomically: write new, sync, rename, sync the directory. Answered by
    /// [`Completion::StateWritten`].
    WriteState(Bytes),
    /// Read `node.state`. Answered by [`Completion::State`].
    ReadState,
    /// Write these bytes at the start of `journal.manifest`, in place, and sync them. The file is created if need be, and
    /// never shortened. No answer.
    WriteManifest(Bytes),
    /// Read `journal.manifest`. Answered by [`Completion::Manifest`].
    ReadManifest,
    /// List the segments. Answered by [`Completion::Segments`], ascending.
    ListSegments,
    /// Read a whole segment; a missing file reads as an empty one. Answered by [`Completion::Segment`].
    ReadSegment(Segment),
    /// Read a part of a segment for the scrub, from the device if possible. Answered by [`Completion::Part`]; a failure
    /// stops nothing.
    ReadPart {
        /// Which segment.
        segment: Segment,
        /// From which byte on.
        offset: u64,
        /// How many bytes; fewer come at the end of the file.
        length: u32,
    },
    /// Sync every segment that exists, and the directory (after a crash, what was read may not be on disk yet).
    /// Answered by [`Completion::Synced`].
    SyncAll,
    /// Copy this segment and all later ones into a new directory inside the journal's, and sync them. Answered by
    /// [`Completion::SetAside`].
    SetAside {
        /// The first of them.
        from: Segment,
        /// The directory's name without its number: `oldreplica` gives `oldreplica.1`, or the number above all existing ones.
        directory: String,
    },
    /// Copy exactly these segments into a new `oldreplica.N`, as [`Request::SetAside`] does. A failure stops nothing.
    /// Answered by [`Completion::CopiedAside`].
    CopyAside(Vec<Segment>),
    /// As [`Request::SetAside`], for all segments, `node.state`, the pages and the large bodies. The copies may be hard
    /// links, so the next request that changes a segment must be a [`Request::Cut`] of the whole journal.
    SetAsideAll {
        /// The directory's name without its number.
        directory: String,
    },
    /// Delete a directory that was set aside. Answered by [`Completion::Dropped`], also if it was not there.
    DropAside(String),
    /// Cut the log durably: truncate the segment's file at this byte, or delete it at offset 0, and delete all later segments.
    /// The removed content never reappears, not even in a recycled file. Answered by [`Completion::Cut`].
    Cut {
        /// The last segment that is left, or the first that is not.
        segment: Segment,
        /// In bytes from its start.
        offset: u64,
    },
    /// A request about page files.
    Page(PageRequest),
    /// A request about the bodies of large messages.
    Large(LargeRequest),
    /// A request that is the same for pages and large bodies.
    #[doc(hidden)]
    File(FileRequest),
}

/// A request that is the same for pages and large bodies. It is carried out in order with theirs.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileRequest {
    /// Have the next read of the file come from the device, and not from a cache. No answer.
    Reopen(File),
    /// Keep the file under a temporary name from its next creation until it is sealed. Only this process finds it there, and
    /// a file that has the real name stays until then. No answer.
    Stage(File),
    /// Find out whether a read would succeed. Answered by [`Completion::Probed`].
    Probe {
        /// Which file.
        file: File,
        /// From which byte on.
        offset: u64,
        /// How many bytes.
        length: u32,
    },
    /// The journal refers to files in this directory. If it has neither files nor a marker, it may be an empty mount point:
    /// create only staged files there, until the marker is back or [`FileRequest::Mark`] follows. No answer.
    Expect(Directory),
    /// No file of this directory is missing: give it the marker unless it has had one, and create files only while that is there. No answer.
    Mark(Directory),
}

/// The result of a [`FileRequest::Probe`].
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Probed {
    /// Which file.
    pub file: File,
    /// Whether the read has succeeded.
    pub is_readable: bool,
    /// Whether anything can be read from the file's volume.
    pub is_volume_readable: bool,
}

/// A request about page files. They are carried out in order among themselves and with [`LargeRequest`]s, but not with
/// the journal's: nothing of the journal waits for them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PageRequest {
    /// List the page files. Answered by [`PageCompletion::Pages`].
    List,
    /// Write to the end of a page's file. A write at offset 0 creates the file, or empties the one there is. Not synced.
    /// Answered by [`PageCompletion::Appended`].
    Append {
        /// Which page.
        page: PageId,
        /// Where in its file, in bytes from its start: where the last write ended.
        offset: u64,
        /// The bytes, in consecutive pieces.
        pieces: Vec<Bytes>,
    },
    /// Sync the file and its directory entry; it is not written afterwards. Answered by [`PageCompletion::Sealed`].
    Seal(PageId),
    /// Read a part of a page. Answered by [`PageCompletion::Read`] or [`PageCompletion::Unreadable`].
    Read {
        /// Which page.
        page: PageId,
        /// From which byte on.
        offset: u64,
        /// How many bytes; fewer come at the end of the file.
        length: u32,
    },
    /// Overwrite a damaged part with the peer's copy of it, and sync. A missing file is created. No answer.
    Patch {
        /// Which page.
        page: PageId,
        /// From which byte on.
        offset: u64,
        /// The intact bytes.
        bytes: Bytes,
    },
    /// Delete the file, unless it was set aside. No answer.
    Delete(PageId),
    /// The file is damaged: keep it for the operator under another name; reads still find it. Answered by
    /// [`PageCompletion::SetAside`].
    SetAside(PageId),
}

/// A request about the bodies of large messages.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LargeRequest {
    /// List the files. Answered by [`LargeCompletion::Files`].
    List,
    /// Write to the end of a body's file; a write at offset 0 creates it. Not synced. Answered by
    /// [`LargeCompletion::Appended`].
    Append {
        /// Which body.
        body: LargeId,
        /// Where the last write ended.
        offset: u64,
        /// The bytes.
        bytes: Bytes,
    },
    /// Sync the file and its directory entry. Answered by [`LargeCompletion::Sealed`].
    Seal(LargeId),
    /// Read a part. Answered by [`LargeCompletion::Read`] or [`LargeCompletion::Unreadable`].
    Read {
        /// Which body.
        body: LargeId,
        /// From which byte on.
        offset: u64,
        /// How many bytes; fewer come at the end of the file.
        length: u32,
    },
    /// As [`PageRequest::Patch`].
    Patch {
        /// Which body.
        body: LargeId,
        /// From which byte on.
        offset: u64,
        /// The intact bytes.
        bytes: Bytes,
    },
    /// Delete the file, if it exists and was not set aside. No answer.
    Delete(LargeId),
    /// The file is damaged: keep it for the operator under another name; reads still find it. Answered by
    /// [`LargeCompletion::SetAside`].
    SetAside(LargeId),
}

/// The records of one or more turns, written and synced together.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Batch {
    /// Ascending by segment and offset. The first write of a segment is at offset 0 and creates its file.
    pub writes: Vec<Write>,
    /// Whether `Stored` has to wait for `fdatasync` of every segment written since the last sync.
    pub sync: bool,
    /// The position of the last record in it.
    pub end: Position,
}

impl Batch {
    /// The batch's bytes for a replica, shared and in consecutive pieces. Segment headers are omitted; notes are included.
    pub fn stream(&self) -> Vec<Bytes> {
        let mut stream = Vec::new();
        for write in &self.writes {
            let mut header = if write.offset == 0 { HEADER } else { 0 };
            for piece in &write.pieces {
                let skipped = header.min(piece.len());
                header -= skipped;
                if skipped < piece.len() {
                    stream.push(piece.slice(skipped..));
                }
            }
        }
        stream
    }
}

/// Bytes to write at one offset of one segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Write {
    /// Which segment.
    pub segment: Segment,
    /// Where in it, in bytes from its start.
    pub offset: u64,
    /// The bytes, in consecutive pieces.
    pub pieces: Vec<Bytes>,
}

impl Write {
    /// How many bytes.
    #[inline]
    pub fn len(&self) -> u64 {
        self.pieces.iter().map(|piece| piece.len() as u64).sum()
    }

    /// Whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The completion of a [`Request`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Completion {
    /// All batches up to this position are written, and synced if required.
    Stored(Position),
    /// `node.state` has been replaced.
    StateWritten,
    /// The content of `node.state`; `None` if there is none.
    State(Option<Bytes>),
    /// The content of `journal.manifest`; `None` if there is none.
    Manifest(Option<Bytes>),
    /// A part of a segment's file, or why it cannot be read.
    Part(Segment, Result<Bytes, String>),
    /// The segments that exist, ascending.
    Segments(Vec<Segment>),
    /// The whole content of a segment's file.
    Segment(Segment, Content),
    /// Everything that exists is synced.
    Synced,
    /// The segments have been copied into this directory, and both they and the directory entry are synced.
    SetAside(String),
    /// The directory into which the segments have been copied and synced, or why they have not.
    CopiedAside(Result<String, String>),
    /// A directory that was set aside is gone.
    Dropped,
    /// The log has been cut, and that is synced.
    Cut,
    /// A read, write or sync failed, and no later request is carried out. The text gives the operation, the file and the error.
    Failed(String),
    /// The completion of a [`PageRequest`].
    Page(PageCompletion),
    /// The completion of a [`LargeRequest`].
    Large(LargeCompletion),
    /// The completion of a [`FileRequest::Probe`].
    #[doc(hidden)]
    Probed(Probed),
}

/// The disk's answer to a read of a page or large body.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct FileRead<'a> {
    /// Which file.
    pub file: File,
    /// From which byte on.
    pub offset: u64,
    /// The bytes, which are not verified yet, or the I/O error.
    pub result: Result<&'a Bytes, &'a str>,
}

impl Completion {
    /// The read of a page or large body that this answers, if any.
    #[doc(hidden)]
    pub fn file_read(&self) -> Option<FileRead<'_>> {
        let (file, offset, result) = match self {
            Self::Page(PageCompletion::Read {
                page,
                offset,
                bytes,
            }) => (File::Page(*page), *offset, Ok(bytes)),
            Self::Page(PageCompletion::Unreadable { page, offset, why }) => {
                (File::Page(*page), *offset, Err(why.as_str()))
            }
            Self::Large(LargeCompletion::Read {
                body,
                offset,
                bytes,
            }) => (File::Body(*body), *offset, Ok(bytes)),
            Self::Large(LargeCompletion::Unreadable { body, offset, why }) => {
                (File::Body(*body), *offset, Err(why.as_str()))
            }
            _ => return None,
        };
        Some(FileRead {
            file,
            offset,
            result,
        })
    }
}

/// The completion of a [`PageRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PageCompletion {
    /// The pages that have a file, ascending.
    Pages(Vec<PageId>),
    /// The next append to the page has been written, with its length in bytes.
    Appended(PageId, u64),
    /// The page's file and its directory entry are synced.
    Sealed(PageId),
    /// The result of a read.
    Read {
        /// The page.
        page: PageId,
        /// From which byte on.
        offset: u64,
        /// As many as asked for, or fewer at the end of the file.
        bytes: Bytes,
    },
    /// The page has no file, or reading it failed. That says nothing about its content.
    Unreadable {
        /// Which page.
        page: PageId,
        /// The requested offset.
        offset: u64,
        /// The I/O error.
        why: String,
    },
    /// The page's file has been kept under this name.
    SetAside(PageId, String),
}

/// The completion of a [`LargeRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LargeCompletion {
    /// The bodies that have a file, ascending.
    Files(Vec<LargeId>),
    /// The next append to the body has been written, with its length in bytes.
    Appended(LargeId, u64),
    /// The body's file and its directory entry are synced.
    Sealed(LargeId),
    /// The result of a read.
    Read {
        /// The body.
        body: LargeId,
        /// From which byte on.
        offset: u64,
        /// As many as asked for, or fewer at the end of the file.
        bytes: Bytes,
    },
    /// The body has no file, or reading it failed. That says nothing about its content.
    Unreadable {
        /// Which body.
        body: LargeId,
        /// The requested offset.
        offset: u64,
        /// The I/O error.
        why: String,
    },
    /// The body's file has been kept under this name; empty: there was none.
    SetAside(LargeId, String),
}
