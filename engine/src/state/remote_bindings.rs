// SPDX-License-Identifier: Apache-2.0
//! The stored bindings of other nodes. FORMAT.md, "Remote bindings".
//!
//! Each is a message record without an address and without queues. Level 1 reads such a record and discards it, whereas
//! a new kind of record would keep release 0.1.0 from opening the journal, or from following it as a backup.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::MessageId;
use hind_model::message::{Kind, Message, Properties};

use crate::id_map::IdMap;
use crate::storage::Liveness;
use crate::storage::record::{Key, MessageRecord, Record};

/// The records of the remote bindings, by binding id.
#[derive(Debug, Default)]
pub(crate) struct StoredBindings(IdMap<MessageId, Arc<Message>>);

impl StoredBindings {
    /// The record that stores a binding with these properties. Without properties it removes the binding.
    pub fn record_of(id: u64, properties: Properties) -> Record {
        let mut message = Message::new(Arc::default(), Kind::Default, Bytes::new());
        message.id = MessageId(id);
        message.properties = properties;
        Record::Message(MessageRecord {
            message: message.into(),
            routes: Default::default(),
        })
    }

    /// Whether a message record is that of a binding. No address has the empty name.
    pub(super) fn is_binding(record: &MessageRecord) -> bool {
        record.routes.is_empty() && record.message.address.is_empty()
    }

    pub(super) fn apply(&mut self, message: &Arc<Message>, live: &mut Liveness) {
        if message.properties.is_empty() {
            self.0.remove(message.id);
            live.dead(Key::Message(message.id));
        } else {
            self.0.insert(message.id, message.clone());
        }
    }

    /// The record of a binding, for compaction.
    pub(super) fn record(&self, id: MessageId) -> Option<MessageRecord> {
        Some(MessageRecord {
            message: self.0.get(id)?.clone(),
            routes: Default::default(),
        })
    }

    /// The properties of a stored binding.
    pub fn get(&self, id: u64) -> Option<&Properties> {
        Some(&self.0.get(MessageId(id))?.properties)
    }

    /// All stored bindings with their ids, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &Properties)> {
        self.0.iter().map(|(id, it)| (id.0, &it.properties))
    }
}
