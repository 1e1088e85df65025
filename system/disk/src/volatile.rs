// SPDX-License-Identifier: Apache-2.0
//! The disk of a broker without persistence (`persistence-enabled` is false).

use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::request::{Completion, Request};

use super::bulk::BulkQueue;

/// Answers every request at once and forgets what it was given, `node.state` excepted. Pages and large messages go to
/// files all the same: they are there because they do not fit in memory.
#[derive(Debug, Default)]
pub struct VolatileDisk {
    state: Option<Bytes>,
    bulk: Arc<BulkQueue>,
}

impl VolatileDisk {
    /// Leaves pages and large messages to the thread behind `bulk`.
    pub fn new(bulk: Arc<BulkQueue>) -> Self {
        Self { state: None, bulk }
    }

    /// The answer to one request, if it has one now.
    pub fn execute(&mut self, request: Request) -> Option<Completion> {
        match request {
            Request::Batch(batch) => Some(Completion::Stored(batch.end)),
            Request::Release(_) | Request::WriteManifest(_) => None,
            Request::ReadManifest => Some(Completion::Manifest(None)),
            Request::WriteState(state) => {
                self.state = Some(state);
                Some(Completion::StateWritten)
            }
            Request::ReadState => Some(Completion::State(self.state.clone())),
            Request::ListSegments => Some(Completion::Segments(Vec::new())),
            Request::ReadSegment(segment) | Request::ReadPart { segment, .. } => {
                Some(Completion::Failed(format!(
                    "cannot read journal segment {}: persistence-enabled is false",
                    segment.0
                )))
            }
            Request::SyncAll => Some(Completion::Synced),
            Request::CopyAside(_) => Some(Completion::CopiedAside(Err(
                "persistence-enabled is false".to_owned(),
            ))),
            Request::SetAside { directory, .. } | Request::SetAsideAll { directory } => {
                Some(Completion::SetAside(directory))
            }
            Request::DropAside(_) => Some(Completion::Dropped),
            Request::Cut { .. } => Some(Completion::Cut),
            Request::Page(_) | Request::Large(_) | Request::File(_) => {
                self.bulk.push(request);
                None
            }
        }
    }
}
