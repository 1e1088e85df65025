// SPDX-License-Identifier: Apache-2.0
//! The ranks of the last values that have left a queue. An older value that another site sends afterwards is replaced already.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::Rank;

/// The size of one generation, and what an entry takes beside its key.
const GENERATION_BYTES: usize = 512 * 1024;
const ENTRY_BYTES: usize = 64;

/// The highest rank of each key, in two generations. When the newer one is full, the older one is forgotten.
#[derive(Debug, Default)]
pub(super) struct DepartedValues {
    newer: OrderedMap<Arc<str>, Rank>,
    older: OrderedMap<Arc<str>, Rank>,
    newer_bytes: usize,
}

impl DepartedValues {
    /// Notes a value that has left.
    pub fn note(&mut self, key: &str, rank: Rank) {
        let highest = self
            .get(key)
            .filter(|it| it.compare(rank).is_gt())
            .unwrap_or(rank);
        let bytes = ENTRY_BYTES + key.len();
        if let Some(known) = self.newer.get_mut(key) {
            *known = highest;
        } else if bytes <= GENERATION_BYTES {
            if self.newer_bytes + bytes > GENERATION_BYTES {
                (self.older, self.newer_bytes) = (std::mem::take(&mut self.newer), 0);
            }
            self.newer_bytes += bytes;
            self.newer.insert(key.into(), highest);
        }
    }

    /// Whether a later value of another node has left. Among one node's values, that node decides.
    pub fn replaces(&self, key: &str, rank: Rank) -> bool {
        self.get(key)
            .is_some_and(|it| it.node != rank.node && it.compare(rank).is_gt())
    }

    fn get(&self, key: &str) -> Option<Rank> {
        self.newer.get(key).or_else(|| self.older.get(key)).copied()
    }
}
