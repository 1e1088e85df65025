// SPDX-License-Identifier: Apache-2.0
//! Messages that name their queues in the [`ROUTE_TO`] property. `artemis data imp` uses it to restore a message only to
//! the queues that it was exported from.

use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{ROUTE_TO, Value};
use smallvec::SmallVec;

use super::{Chosen, Router};

/// The queue ids in a [`ROUTE_TO`] property.
pub(super) type Named = SmallVec<[QueueId; 4]>;

impl Router {
    /// Selects the named queues that belong to the address. As in Artemis, their filters do not apply.
    pub(super) fn choose_named(
        &self,
        message: &Message,
        address: AddressId,
        named: &[QueueId],
    ) -> Chosen {
        let mut chosen = Chosen::default();
        let queues = named.iter().filter_map(|id| self.cx.state.queues.get(*id));
        for queue in queues.filter(|queue| queue.address_id() == address) {
            chosen.add(queue, message);
        }
        chosen
    }
}

/// Removes the [`ROUTE_TO`] property from a message, and returns its queue ids.
pub(super) fn take_named(message: &mut Message) -> Option<Named> {
    if message.properties.is_empty() {
        return None;
    }
    let Value::Bytes(numbers) = message.properties.get(ROUTE_TO)? else {
        return None;
    };
    let numbers = numbers.as_chunks::<8>().0.iter();
    let mut named: Named = numbers.map(|it| QueueId(u64::from_be_bytes(*it))).collect();
    named.sort_unstable();
    named.dedup();
    message.properties = message.properties.without(&[ROUTE_TO]).finish();
    Some(named)
}
