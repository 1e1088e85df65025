// SPDX-License-Identifier: Apache-2.0
//! What clients say of their sessions, for management to show and for client ids to be unique.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Session;

/// How many sessions of the broker say the same thing.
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

    /// The session has ended.
    pub fn forget(&mut self, session: Session) {
        for (key, value) in session.metadata {
            self.subtract(key, value);
        }
    }
}
