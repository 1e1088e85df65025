// SPDX-License-Identifier: Apache-2.0
//! Messages whose sender names the queues they are for: `artemis data imp` puts each back on the queues it was exported
//! from, and on no other queue of the address.

use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{ROUTE_TO, Value};
use smallvec::SmallVec;

use super::{Chosen, Router};

/// Queues by their numbers.
pub(super) type Named = SmallVec<[QueueId; 4]>;

impl Router {
    /// Those of the named queues that the address has. As in Artemis their filters are not asked.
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

/// Takes out what the sender says of queues; `None`: nothing.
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
