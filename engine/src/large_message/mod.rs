// SPDX-License-Identifier: Apache-2.0
//! Large messages: bodies that stream to a file of their own and out again, with a window of memory each.
//!
//! ```text
//! Upload Begin ▶ Append … ▶ End ──▶ Done ──▶ Send{upload}       in: one unfinished chunk, and what is on its way to disk
//! Deliver ──▶ Download Open ▶ Next … ──▶ Window, Window, …      out: the windows that were asked for
//! ```
//!
//! A body is deleted once it is durable that it has no [`References`] left.

pub(crate) mod download;
mod loss;
mod unavailable;
mod upload;

use std::collections::VecDeque;

use std::collections::BTreeSet;

use hind_model::id::LargeId;
use hind_model::ordered::OrderedMap;

use crate::clients::Clients;
use crate::gate::Held;
use crate::journal::request::{LargeCompletion, LargeRequest, Request};
use crate::keys::UploadKey;
use crate::notice::{Notice, RateLimitedCondition};
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;
use download::Read;
use unavailable::Stalls;

pub(crate) use download::Inspected;

pub use crate::body_references::References;
pub use crate::clients::session::transfer::{Download, Upload};

/// The uploads and reads of large bodies that are in progress.
#[derive(Debug, Default)]
pub(crate) struct LargeMessages {
    /// Uploads that have not been sent, by their file.
    uploading: OrderedMap<LargeId, UploadKey>,
    /// Until the files are listed at the start: the bodies that the journal had, whose release may not be synced yet, and those
    /// that a merge has begun to write.
    kept_from_listing: Option<BTreeSet<LargeId>>,
    /// Reads in progress, in the order of their requests.
    reads: VecDeque<Read>,
    stalls: Stalls,
    /// Bodies that have been unavailable for so long that queues go on without them, each with the offset that fails.
    passed_over: OrderedMap<LargeId, u64>,
    /// Bytes handed to the disk and not yet written.
    unwritten: u64,
    /// Limits the rate of [`Notice::NotInflated`].
    not_inflated: RateLimitedCondition,
}

impl LargeMessages {
    /// Bytes handed to the disk and not yet written, for back-pressure.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.unwritten
    }

    /// Handles a disk completion for a large body. Returns the result of a read that management has asked for.
    pub(crate) fn handle_completion(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        completion: LargeCompletion,
        turn: &mut Turn<'_>,
    ) -> Option<Inspected> {
        match completion {
            LargeCompletion::Files(files) => self.large_files_found(store.state(), &files, turn),
            LargeCompletion::Appended(body, length) => {
                self.appended(store, clients, body, length, turn)
            }
            LargeCompletion::Sealed(body) => self.sealed(store, clients, body, turn),
            LargeCompletion::Read {
                body,
                offset,
                bytes,
            } => return self.chunk_read(store, clients, body, offset, Ok(bytes), turn),
            LargeCompletion::Unreadable { body, offset, why } => {
                return self.chunk_read(store, clients, body, offset, Err(&why), turn);
            }
            LargeCompletion::SetAside(_, file) => {
                if !file.is_empty() {
                    turn.notices.push(Notice::BodySetAside { file });
                }
            }
        }
        None
    }

    /// Deletes unreferenced files, which a crash has left behind.
    fn large_files_found(&mut self, state: &State, files: &[LargeId], turn: &mut Turn<'_>) {
        // The listing predates this run's files, and an id that the journal lost in a crash may be in use again.
        let kept = self.kept_from_listing.take().unwrap_or_default();
        for file in files {
            let is_known = self.uploading.contains_key(file) || kept.contains(file);
            if state.large_count(*file) == 0 && !is_known {
                let delete = LargeRequest::Delete(*file);
                turn.storage.ask(Request::Large(delete));
            }
        }
    }

    /// Requests the list of body files after replay, in order to delete the unreferenced ones.
    pub(crate) fn find_files(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        store.state_mut().take_unneeded_bodies();
        self.kept_from_listing = Some(store.state().large_bodies());
        turn.storage.ask(Request::Large(LargeRequest::List));
    }

    /// A merge begins to write this body. Nothing refers to it until it is complete.
    pub(crate) fn note_merged(&mut self, body: LargeId) {
        if let Some(kept) = &mut self.kept_from_listing {
            kept.insert(body);
        }
    }
}

/// Deletes each unreferenced body as soon as that state is durable. Runs at the end of a turn.
pub(crate) fn delete_unreferenced(store: &mut Store, turn: &mut Turn<'_>) {
    let unneeded = store.state_mut().take_unneeded_bodies();
    if unneeded.is_empty() {
        return;
    }
    // Sync first: a crash could lose an unsynced acknowledgement, and restore a message without its file.
    turn.storage.sync_collected();
    let position = turn.storage.appended();
    for body in unneeded {
        if store.gate().is_open(position) {
            delete_large(store, body, turn);
        } else {
            store.gate_mut().hold(position, Held::LargeMessage(body));
        }
    }
}

/// Deletes the file of a body that is durably unreferenced.
pub(crate) fn delete_large(store: &Store, body: LargeId, turn: &mut Turn<'_>) {
    let needed = store.state().large_count(body) > 0;
    debug_assert!(!needed, "a released body is referenced again");
    let delete = Request::Large(LargeRequest::Delete(body));
    match (needed, turn.storage.synced() >= store.gate().durable()) {
        (true, _) => {}
        (false, true) => turn.storage.ask(delete),
        // A reader has kept the body beyond the turn of its last record, and that record needed no sync.
        (false, false) => turn.storage.ask_when_synced(delete),
    }
}
