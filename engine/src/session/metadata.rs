// SPDX-License-Identifier: Apache-2.0
//! Counts of session metadata, for keys that must be unique such as a JMS client id.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Session;

/// How many sessions have each metadata key and value.
///
/// *Invariant*: counts what is in `metadata` of all sessions; no count is 0.
#[derive(Debug, Default)]
pub(crate) struct MetadataCounts {
    counts: BTreeMap<(Arc<str>, Arc<str>), usize>,
}

impl MetadataCounts {
    pub(crate) fn count(&self, key: &Arc<str>, value: &Arc<str>) -> usize {
        let said = (key.clone(), value.clone());
        self.counts.get(&said).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, key: Arc<str>, value: Arc<str>) {
        *self.counts.entry((key, value)).or_default() += 1;
    }

    pub(crate) fn subtract(&mut self, key: Arc<str>, value: Arc<str>) {
        let said = (key, value);
        if let Some(count) = self.counts.get_mut(&said) {
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&said);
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
