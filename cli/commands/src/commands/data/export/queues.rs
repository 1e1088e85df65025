// SPDX-License-Identifier: Apache-2.0
//! [`Queues`]: the queues that an export has.

use hind_acceptors::stored::{StoredAddress, StoredData};
use hind_model::id::QueueId;
use hind_model::message::Message;
use std::collections::BTreeSet;

/// Artemis keeps the retained message of a topic in a queue with this prefix.
const RETAINED: &str = "$sys.mqtt.retain.";

/// The queues that `--queue` names, or all if it names none.
pub struct Queues<'a> {
    /// Each with its selected queues. Only an export of all queues has addresses without one.
    pub addresses: Vec<StoredAddress<'a>>,
    /// Each is the only message of the queue with its [`retained_name`].
    pub retained: Vec<&'a Message>,
    names: BTreeSet<&'a str>,
    ids: BTreeSet<QueueId>,
}

impl<'a> Queues<'a> {
    pub fn select(data: &'a StoredData, names: &'a [String]) -> Self {
        let names = BTreeSet::from_iter(names.iter().map(String::as_str));
        let is_selected = |name: &str| names.is_empty() || names.contains(name);
        let mut addresses = Vec::from_iter(data.addresses());
        addresses.retain_mut(|address| {
            address.queues.retain(|queue| is_selected(&queue.name));
            names.is_empty() || !address.queues.is_empty()
        });
        let retained = data.retained().map(|message| &**message);
        let queues = addresses.iter().flat_map(|address| &address.queues);
        Self {
            retained: retained
                .filter(|it| is_selected(&retained_name(it)))
                .collect(),
            ids: queues.map(|queue| queue.id).collect(),
            addresses,
            names,
        }
    }

    pub fn is_all(&self) -> bool {
        self.names.is_empty()
    }

    pub fn contains(&self, queue: QueueId) -> bool {
        self.ids.contains(&queue)
    }

    /// The names that no queue has.
    pub fn unknown(&self) -> BTreeSet<&'a str> {
        let mut unknown = self.names.clone();
        for queue in self.addresses.iter().flat_map(|address| &address.queues) {
            unknown.remove(&*queue.name);
        }
        for message in &self.retained {
            unknown.remove(&*retained_name(message));
        }
        unknown
    }

    /// The messages of a complete export, counted once for each queue.
    pub fn message_count(&self, data: &StoredData) -> u64 {
        let queued = match self.is_all() {
            true => data.total_message_count(),
            false => self.ids.iter().map(|id| data.message_count(*id)).sum(),
        };
        queued + self.retained.len() as u64
    }
}

/// The name of the queue, and of the address, for a retained MQTT message.
pub fn retained_name(message: &Message) -> String {
    format!("{RETAINED}{}", message.address)
}
