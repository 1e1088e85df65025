// SPDX-License-Identifier: Apache-2.0
//! ENOSPC and EMFILE at any kind of request.
//!
//! The real host first repeats such a request from its reserves, which the node sees only as a slow disk. These faults are
//! what is left when the reserves are used up: the request fails, perhaps half done, and the broker stops and starts again.

use hind_engine::journal::request::{LargeRequest, PageRequest, Request};

use crate::simulator::random::Random;

/// The resource that is exhausted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Resource {
    /// ENOSPC.
    Space,
    /// EMFILE.
    Descriptors,
}

/// A kind of [`Request`]. Those named `…File` are about a page or a large body.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RequestKind {
    Batch,
    Release,
    WriteState,
    ReadState,
    ListSegments,
    ReadSegment,
    SyncAll,
    SetAside,
    DropAside,
    Cut,
    ListFiles,
    AppendFile,
    SealFile,
    ReadFile,
    DeleteFile,
    SetFileAside,
}

impl RequestKind {
    /// Every kind, with the counter of its failures.
    pub const ALL: [(Self, &str); 16] = [
        (Self::Batch, "exhausted.batch"),
        (Self::Release, "exhausted.release"),
        (Self::WriteState, "exhausted.write_state"),
        (Self::ReadState, "exhausted.read_state"),
        (Self::ListSegments, "exhausted.list_segments"),
        (Self::ReadSegment, "exhausted.read_segment"),
        (Self::SyncAll, "exhausted.sync_all"),
        (Self::SetAside, "exhausted.set_aside"),
        (Self::DropAside, "exhausted.drop_aside"),
        (Self::Cut, "exhausted.cut"),
        (Self::ListFiles, "exhausted.list_files"),
        (Self::AppendFile, "exhausted.append_file"),
        (Self::SealFile, "exhausted.seal_file"),
        (Self::ReadFile, "exhausted.read_file"),
        (Self::DeleteFile, "exhausted.delete_file"),
        (Self::SetFileAside, "exhausted.set_file_aside"),
    ];

    /// The kind of a request.
    pub fn of(request: &Request) -> Self {
        use {LargeRequest as Body, PageRequest as Page, Request::Large};
        match request {
            Request::Batch(_) => Self::Batch,
            Request::Release(_) => Self::Release,
            Request::WriteState(_) | Request::WriteManifest(_) => Self::WriteState,
            Request::ReadState | Request::ReadManifest => Self::ReadState,
            Request::ListSegments => Self::ListSegments,
            Request::ReadSegment(_) | Request::ReadPart { .. } => Self::ReadSegment,
            Request::SyncAll => Self::SyncAll,
            Request::SetAside { .. } | Request::SetAsideAll { .. } | Request::CopyAside(_) => {
                Self::SetAside
            }
            Request::DropAside(_) => Self::DropAside,
            Request::Cut { .. } => Self::Cut,
            Request::Page(Page::List) | Large(Body::List) => Self::ListFiles,
            Request::Page(Page::Append { .. }) | Large(Body::Append { .. }) => Self::AppendFile,
            Request::Page(Page::Seal(_) | Page::Patch { .. })
            | Large(Body::Seal(_) | Body::Patch { .. }) => Self::SealFile,
            Request::Page(Page::Read { .. }) | Large(Body::Read { .. }) | Request::File(_) => {
                Self::ReadFile
            }
            Request::Page(Page::Delete(_)) | Large(Body::Delete(_)) => Self::DeleteFile,
            Request::Page(Page::SetAside(_)) | Large(Body::SetAside(_)) => Self::SetFileAside,
        }
    }

    /// The counter of its failures.
    pub fn counter(self) -> &'static str {
        Self::ALL[self as usize].1
    }

    /// Whether only a diverged pair makes such a request, so that few runs have one.
    pub fn is_rare(self) -> bool {
        matches!(self, Self::SetAside | Self::DropAside | Self::Cut)
    }

    /// A resource that a request of this kind can lack. A read needs no space.
    pub fn resource(self, random: &mut Random) -> Resource {
        let reads = matches!(
            self,
            Self::ReadState
                | Self::ListSegments
                | Self::ReadSegment
                | Self::ListFiles
                | Self::ReadFile
        );
        match reads || random.chance(50) {
            true => Resource::Descriptors,
            false => Resource::Space,
        }
    }
}
