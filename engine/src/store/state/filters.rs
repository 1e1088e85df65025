// SPDX-License-Identifier: Apache-2.0
//! Keeps the [index of filters](crate::address::filters) of each address, and asks it.

use hind_model::id::{AddressId, QueueId};
use hind_model::selector::Fields;

use super::State;
use crate::address::filters::FilterIndex;
use crate::address::registry::Address;
use crate::incident::FilterCounts;
use crate::queue::Queue;
use crate::selector_index::INDEXED_MIN;

/// The queues of one address that its index has not ruled out for a message.
pub(crate) type Lookup = (AddressId, Vec<QueueId>);

impl State {
    /// Lists a queue that was bound, or whose filter may have changed.
    pub(super) fn index_filter(&mut self, id: QueueId) {
        let queue = self.queues.get(id);
        let address = queue.and_then(|it| self.addresses.get_mut(it.address_id()));
        let Some((queue, address)) = queue.zip(address) else {
            return;
        };
        if let Some(filters) = &mut address.filters {
            filters.insert(id, queue.filter());
        } else if queue.filter().is_some() && address.queues.len() >= INDEXED_MIN {
            let filters = address.filters.insert(Box::new(FilterIndex::default()));
            for queue in address.queues.iter().filter_map(|it| self.queues.get(*it)) {
                filters.insert(queue.id(), queue.filter());
            }
            self.work.spend_each(address.queues.len());
        }
    }

    /// The queues of `reach` that may take a message, in the same order; `None` if no index applies. `reach` must list all queues
    /// of each of its addresses.
    #[inline]
    pub(crate) fn candidates(
        &self,
        reach: &[QueueId],
        message: &dyn Fields,
        lookups: &mut Vec<Lookup>,
    ) -> Option<Vec<QueueId>> {
        fn index_of(address: &Address) -> Option<&FilterIndex> {
            address.filters.as_deref().filter(|it| it.is_selective())
        }
        if reach.len() < INDEXED_MIN || self.addresses_of(reach).all(|it| index_of(it).is_none()) {
            return None;
        }
        let mut queues = Vec::new();
        for address in self.addresses_of(reach) {
            let found = index_of(address).map(|it| it.candidates(message));
            queues.extend(found.as_ref().unwrap_or(&address.queues));
            lookups.extend(found.map(|it| (address.record.id, it)));
        }
        Some(queues)
    }

    fn addresses_of(&self, mut reach: &[QueueId]) -> impl Iterator<Item = &Address> {
        std::iter::from_fn(move || {
            let address = self
                .addresses
                .get(self.queues.get(*reach.first()?)?.address_id())?;
            reach = &reach[address.queues.len()..];
            Some(address)
        })
    }

    /// What a queue's filter has done, or would have done with the messages that an index has kept from it.
    pub(crate) fn filter_counts(&self, queue: &Queue) -> FilterCounts {
        let (address, evaluated) = (
            self.addresses.get(queue.address_id()),
            queue.incidents().filter(),
        );
        let index = address.and_then(|it| it.filters.as_ref());
        index.map_or(evaluated, |it| it.complete(queue.id(), evaluated))
    }
}
