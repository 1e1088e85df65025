// SPDX-License-Identifier: Apache-2.0
//! Stand-ins for the queue and address records that a damaged journal has lost, so that their messages can be consumed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, PageId, QueueId};

use super::State;
use crate::journal::Liveness;
use crate::journal::record::{AddressRecord, QueueRecord, Record};
use crate::queue::Queue;

/// What the messages of a queue without a record show of its address.
#[derive(Default)]
struct Hint {
    name: Option<Arc<str>>,
    address: Option<AddressId>,
}

impl State {
    /// After a [`Salvage`](crate::journal::Salvage): the record by which no mirror's target removes a message with an id below
    /// `first` for being missing here.
    #[doc(hidden)]
    pub fn forget_runs(&self, first: u64) -> Option<Record> {
        let mut record = self.mirrors.clone().filter(|it| !it.runs.is_empty())?;
        record.runs = vec![(first, first)];
        Some(Record::Mirrors(Box::new(record)))
    }

    /// After a [`Salvage`](crate::journal::Salvage): applies and returns records for the queues and addresses that
    /// messages refer to and that have none. `removed` are the queues whose removal was read; `address_of` gives the
    /// address name in a page's header.
    ///
    /// A queue becomes an anycast queue named after the address of its messages. If that name is taken or ambiguous, it
    /// is `recovered.<queue id>`.
    pub fn restore_bindings(
        &mut self,
        removed: &BTreeSet<QueueId>,
        address_of: impl Fn(PageId) -> Option<Arc<str>>,
    ) -> Vec<Record> {
        let mut records = Vec::new();
        // Another queue has the name: the removal of this one was lost, or a version up to 0.4.0 has created both.
        let replaced = self.queues.by_id().filter(|queue| {
            let named = self.queues.named(queue.name());
            !self.unnamed.contains(&queue.id()) && named.is_some_and(|it| it.id() != queue.id())
        });
        let mut replaced: Vec<QueueId> = replaced.map(|queue| queue.id()).collect();
        replaced.sort_unstable();
        for id in replaced {
            let kept = self.queues.get(id).filter(|_| self.message_count(id) > 0);
            self.restore(
                kept.map_or(Record::QueueRemoved(id), set_aside),
                &mut records,
            );
        }
        let mut hints = self.hints(address_of);
        hints.retain(|id, _| !removed.contains(id));
        for (id, hint) in &hints {
            let is_ambiguous = hints.values().filter(|it| it.name == hint.name).count() > 1;
            self.restore_queue(*id, hint, is_ambiguous, &mut records);
        }
        for (id, queues) in self.unbound.clone() {
            let Some(queue) = queues.iter().find_map(|id| self.queues.get(*id)) else {
                continue;
            };
            let message = queue.entries().min_by_key(|(id, _)| *id);
            let name = message.map_or(queue.name(), |(_, entry)| &entry.message.address);
            let address = self.stand_in(id, Some(Arc::clone(name)), queue.record().routing);
            self.restore(Record::Address(address), &mut records);
        }
        records
    }

    /// The queues that have messages, in the journal or in pages, and no record.
    fn hints(&self, address_of: impl Fn(PageId) -> Option<Arc<str>>) -> BTreeMap<QueueId, Hint> {
        let mut hints: BTreeMap<QueueId, Hint> = BTreeMap::new();
        for queue in self.unnamed.iter().filter_map(|id| self.queues.get(*id)) {
            if let Some((_, entry)) = queue.entries().min_by_key(|(id, _)| *id) {
                hints.entry(queue.id()).or_default().name =
                    Some(Arc::clone(&entry.message.address));
            }
        }
        for (page_id, page) in self.pages.iter() {
            let is_unknown =
                |id: &QueueId| self.queues.get(*id).is_none() || self.unnamed.contains(id);
            for (id, _) in page.shares().filter(|(id, _)| is_unknown(id)) {
                let hint = hints.entry(*id).or_default();
                hint.address = Some(page.address);
                if hint.name.is_none() {
                    let unwritten = page.unwritten.front().map(|it| &it.record.message.address);
                    hint.name = unwritten.cloned().or_else(|| address_of(page_id));
                }
            }
        }
        hints
    }

    fn restore_queue(
        &mut self,
        id: QueueId,
        hint: &Hint,
        is_ambiguous: bool,
        records: &mut Vec<Record>,
    ) {
        let by_name = hint.name.as_ref().and_then(|name| self.addresses.id(name));
        let address = hint
            .address
            .or(by_name)
            .unwrap_or(AddressId(self.next_free_id()));
        let known = self.addresses.get(address).map(|it| it.record.clone());
        let known = known
            .unwrap_or_else(|| self.stand_in(address, hint.name.clone(), RoutingType::Anycast));
        let name = match is_ambiguous || self.queues.named(&known.name).is_some() {
            true => format!("recovered.{}", id.0).into(),
            false => Arc::clone(&known.name),
        };
        let anycast = AddressRecord {
            anycast: true,
            ..known
        };
        self.restore(Record::Address(anycast), records);
        let queue = QueueRecord {
            id,
            name,
            address,
            routing: RoutingType::Anycast,
            filter: "".into(),
            user: "".into(),
            options: Vec::new(),
            auto_created: false,
            paused: false,
        };
        self.restore(Record::Queue(queue), records);
    }

    fn stand_in(
        &self,
        id: AddressId,
        name: Option<Arc<str>>,
        routing: RoutingType,
    ) -> AddressRecord {
        let name = name.filter(|name| self.addresses.id(name).is_none());
        AddressRecord {
            id,
            name: name.unwrap_or_else(|| format!("recovered.{}", id.0).into()),
            anycast: routing == RoutingType::Anycast,
            multicast: routing == RoutingType::Multicast,
            auto_created: false,
            paused: false,
            temporary: false,
        }
    }

    fn restore(&mut self, record: Record, records: &mut Vec<Record>) {
        self.apply(&record, &mut Liveness::default());
        records.push(record);
    }
}

/// The record that keeps a queue's messages under another name. The queue takes no new ones.
fn set_aside(queue: &Queue) -> Record {
    let options = QueueOptions {
        enabled: false,
        ..QueueOptions::default()
    };
    Record::Queue(QueueRecord {
        name: format!("recovered.{}", queue.id().0).into(),
        options: options.to_record(),
        auto_created: false,
        ..queue.record().clone()
    })
}

#[cfg(test)]
mod tests {
    use hind_model::id::MessageId;
    use hind_model::message::{Kind, Message};

    use super::*;
    use crate::settings::Settings;

    #[test]
    fn a_queue_whose_name_another_has_is_kept_if_it_has_messages() {
        let mut state = State::clustered(Arc::new(Settings::default().into()));
        for id in 2..5 {
            let queue = QueueRecord {
                id: QueueId(id),
                name: "q".into(),
                address: AddressId(1),
                routing: RoutingType::Anycast,
                filter: "".into(),
                user: "".into(),
                options: Vec::new(),
                auto_created: false,
                paused: false,
            };
            state.put_queue(queue, true);
        }
        let message = Message {
            id: MessageId(5),
            ..Message::new("q".into(), Kind::Bytes, bytes::Bytes::new())
        };
        state.put_on(QueueId(2), &message.into(), 0, 0);
        state.restore_bindings(&BTreeSet::new(), |_| None);
        let queues = state
            .queues
            .iter()
            .map(|it| (&**it.name(), it.len(), it.is_open()));
        assert_eq!(
            Vec::from_iter(queues),
            [("q", 0, true), ("recovered.2", 1, false)]
        );
    }
}
