// SPDX-License-Identifier: Apache-2.0
//! A voter's records of the node ids of pairs, and their file. `ha/PROTOCOL.md`, D13.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hind_disk::atomic_file::{recover, replace};
use hind_ha::arbiter::identity::{Identity, IdentityQuestion};
use hind_ha::quorum::pair_records::{Records, decode_file, encode_file};
use hind_ha::quorum::voter::NODES_MAX;
use parking_lot::Mutex;
use tokio::task::spawn_blocking;

use super::about;

/// *Invariant*: an answer shows only what is durable.
#[derive(Debug)]
pub(super) struct PairFile {
    path: PathBuf,
    stored: Mutex<Records>,
    /// Held during a write. A store that finds it taken fails, so that a disk that hangs blocks only one thread.
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl PairFile {
    /// Reads the file beside that of the votes.
    pub fn open(votes: &Path) -> io::Result<Self> {
        let path = votes.with_file_name("pairs.state");
        let stored = match recover(&path) {
            Ok(bytes) => {
                decode_file(&bytes).map_err(|it| io::Error::new(io::ErrorKind::InvalidData, it))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Records::new()),
            Err(error) => Err(error),
        };
        Ok(Self {
            stored: Mutex::new(stored.map_err(about(&path))?),
            writing: Arc::default(),
            path,
        })
    }

    /// May be cancelled. The test of the votes' disk reports a failure.
    pub async fn answer(self: &Arc<Self>, question: IdentityQuestion) -> Identity {
        let known = self.stored.lock().get(&question.key).copied();
        let Some(node) = question.store.filter(|it| known != Some(*it)) else {
            return known.map_or(Identity::New, Identity::Node);
        };
        let Ok(writing) = Arc::clone(&self.writing).try_lock_owned() else {
            return Identity::Unknown;
        };
        let file = Arc::clone(self);
        let store = move || {
            let (_writing, mut records) = (writing, file.stored.lock().clone());
            records.insert(question.key, node);
            if records.len() > NODES_MAX || replace(&file.path, &encode_file(&records)).is_err() {
                return Identity::Unknown;
            }
            *file.stored.lock() = records;
            Identity::Node(node)
        };
        spawn_blocking(store).await.unwrap_or(Identity::Unknown)
    }
}
