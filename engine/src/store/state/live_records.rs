// SPDX-License-Identifier: Apache-2.0
//! The current form of each live record, which compaction writes anew.

use hind_model::id::PageId;

use super::State;
use crate::journal::record::{Key, PageRecord, Record};

impl State {
    /// The record of a key with its current state, for compaction to rewrite.
    pub fn record(&self, key: &Key) -> Option<Record> {
        Some(match key {
            Key::Branch => Record::Branch(self.branch.clone()?),
            Key::Message(id) => Record::Message(self.message_record(*id)?),
            Key::DuplicateId(sequence) => Record::DuplicateId(self.duplicates.record(*sequence)?),
            Key::Address(id) => Record::Address(self.addresses.get(*id)?.record.clone()),
            Key::Queue(id) => Record::Queue(self.queues.get(*id)?.record().clone()),
            Key::IdCounter => Record::IdCounter(self.id_counter),
            Key::Page(id) => self.sealed_page_record(*id)?,
            Key::History(id) => Record::History(self.histories.record(*id)?),
            Key::OpenPage(_) => return None,
            Key::Retained(id) => Record::Retained(self.retained.record(*id)?),
            Key::ClientSession(id) => Record::ClientSession(self.client_sessions.record(*id)?),
            Key::Subscription(id) => {
                Record::Subscription(self.client_sessions.subscription_record(*id)?)
            }
            Key::Prepared(id) => self.prepared.record(*id)?,
            Key::PreparedSend(id) => Record::PreparedSend(self.prepared_send_record(*id)?),
            Key::Setting(id)
                if let Some(it) = &self.mirrors
                    && it.id == *id =>
            {
                Record::Mirrors(Box::new(it.clone()))
            }
            Key::Setting(id) if let Some(it) = self.drained.get(*id) => Record::Drained(it.clone()),
            Key::Setting(id) => match self.made.record(*id) {
                Some(record) => Record::Setting(record),
                None => Record::ClusterEntry(self.cluster_entries.get(*id)?.clone()),
            },
            Key::RemoteBinding(id) => Record::RemoteBinding(self.remote_bindings.get(*id)?.clone()),
            Key::Owner(id) => Record::Owner(self.owners.record(*id)?),
            Key::Merged => Record::Merged(self.merged?),
        })
    }

    /// The journal record of a sealed page.
    pub(crate) fn page_record(&self, id: PageId) -> Option<PageRecord> {
        let is_logged = |queue| {
            let queue = self.queues.get(queue);
            queue.is_some_and(|queue| queue.logs_page(id))
        };
        self.pages.record(id, is_logged)
    }
}
