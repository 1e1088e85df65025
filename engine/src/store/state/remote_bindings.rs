// SPDX-License-Identifier: Apache-2.0
//! The stored bindings of other nodes. FORMAT.md, "Remote bindings".

use hind_model::id::QueueId;

use crate::id_map::IdMap;
use crate::journal::Liveness;
use crate::journal::record::{Key, RemoteBindingRecord};

/// The records of the remote bindings, by binding id.
#[derive(Debug, Default)]
pub(crate) struct StoredBindings(IdMap<QueueId, Box<RemoteBindingRecord>>);

impl StoredBindings {
    pub(super) fn put(&mut self, record: &RemoteBindingRecord) {
        self.0.insert(record.id, Box::new(record.clone()));
    }

    pub(super) fn remove(&mut self, id: QueueId, live: &mut Liveness) {
        self.0.remove(id);
        live.dead(Key::RemoteBinding(id));
    }

    pub fn get(&self, id: QueueId) -> Option<&RemoteBindingRecord> {
        self.0.get(id).map(|it| &**it)
    }

    /// All stored bindings, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &RemoteBindingRecord> {
        self.0.values().map(|it| &**it)
    }
}
