// SPDX-License-Identifier: Apache-2.0
//! A disk for measurements of the turn: it answers at once and keeps nothing.

use bytes::Bytes;
use hind_engine::journal::Content;
use hind_engine::journal::request::{Completion, PageCompletion, PageRequest, Request};

/// What the disk says to a request, if anything.
pub fn answer(request: Request) -> Option<Completion> {
    Some(match request {
        Request::Batch(batch) => Completion::Stored(batch.end),
        Request::Release(_) | Request::WriteManifest(_) | Request::ReadPart { .. } => return None,
        Request::ReadManifest => Completion::Manifest(None),
        Request::WriteState(_) => Completion::StateWritten,
        Request::ReadState => Completion::State(None),
        Request::ListSegments => Completion::Segments(Vec::new()),
        Request::ReadSegment(segment) => {
            Completion::Segment(segment, Content::of(segment, Bytes::new()))
        }
        Request::SyncAll => Completion::Synced,
        Request::Page(PageRequest::List) => Completion::Page(PageCompletion::Pages(Vec::new())),
        Request::Large(_) | Request::File(_) => return None,
        Request::Page(_)
        | Request::SetAside { .. }
        | Request::CopyAside(_)
        | Request::SetAsideAll { .. }
        | Request::DropAside(_)
        | Request::Cut { .. } => {
            unreachable!("nothing pages, and nobody follows: {request:?}")
        }
    })
}
