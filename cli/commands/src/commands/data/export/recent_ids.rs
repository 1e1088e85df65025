// SPDX-License-Identifier: Apache-2.0
//! [`RecentIds`]: the duplicate ids that an import of the export will have seen.

use hind_core::codec::Value;
use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

/// How many ids are remembered at least: twenty times Artemis's default `id-cache-size`.
const GENERATION: usize = 400_000;

/// Hashes of the latest duplicate ids, in two generations so that their memory is bounded.
#[derive(Debug, Default)]
pub struct RecentIds {
    hasher: RandomState,
    newer: HashSet<u64>,
    older: HashSet<u64>,
}

impl RecentIds {
    /// Adds an id of an address, and returns whether it is new.
    pub fn insert(&mut self, address: &str, id: &Value<'_>) -> bool {
        let hash = |bytes: &[u8]| self.hasher.hash_one((address, bytes));
        // Hind compares a text in UTF-8, and another value by its text.
        let hash = match id {
            Value::Null => return true,
            Value::Bytes(bytes) => hash(bytes),
            other => hash(crate::client::message_file::typed(other).1.as_bytes()),
        };
        if self.newer.len() >= GENERATION {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert(hash) && !self.older.contains(&hash)
    }
}
