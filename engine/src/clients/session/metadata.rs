// SPDX-License-Identifier: Apache-2.0
//! Counts of session metadata, for keys that must be unique such as a JMS client id.

use std::sync::Arc;

use hind_model::ordered::OrderedMap;

use super::Session;

/// How many sessions have each metadata key and value.
///
/// *Invariant*: counts what is in `metadata` of all sessions; no count is 0.
#[derive(Debug, Default)]
pub(crate) struct MetadataCounts {
    counts: OrderedMap<(Arc<str>, Arc<str>), usize>,
}

impl MetadataCounts {
    /// How many sessions have this key with this value.
    pub(crate) fn count(&self, key: &Arc<str>, value: &Arc<str>) -> usize {
        let pair = (key.clone(), value.clone());
        self.counts.get(&pair).copied().unwrap_or(0)
    }

    /// Sets a key of a session's metadata, and updates the counts.
    pub(crate) fn set(&mut self, session: &mut Session, key: &Arc<str>, value: &Arc<str>) {
        if let Some(before) = session.metadata.insert(key.clone(), value.clone()) {
            self.subtract(key.clone(), before);
        }
        *self.counts.entry((key.clone(), value.clone())).or_default() += 1;
    }

    fn subtract(&mut self, key: Arc<str>, value: Arc<str>) {
        let pair = (key, value);
        if let Some(count) = self.counts.get_mut(&pair) {
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&pair);
            }
        }
    }

    /// Subtracts the metadata of a closed session.
    pub fn forget(&mut self, session: Session) {
        for (key, value) in session.metadata {
            self.subtract(key, value);
        }
    }
}
