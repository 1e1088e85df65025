// SPDX-License-Identifier: Apache-2.0
//! A pass over all queues and addresses that can pause between turns.

use hind_model::id::{AddressId, QueueId};

use crate::store::Store;

/// The position of a scan: first through all queues, then through all addresses.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScanPosition {
    AfterQueue(QueueId),
    AfterAddress(AddressId),
}

impl Default for ScanPosition {
    fn default() -> Self {
        Self::AfterQueue(QueueId(0))
    }
}

/// Advances a scan by one queue or address. `None` at its end.
pub(crate) fn next_binding(store: &mut Store, position: ScanPosition) -> Option<ScanPosition> {
    store.spend(1);
    let address = |after| store.addresses().next_after(after).map(|it| it.record.id);
    match position {
        ScanPosition::AfterQueue(after) => match store.queues().next_after(after) {
            Some(queue) => Some(ScanPosition::AfterQueue(queue.id())),
            None => address(AddressId(0)).map(ScanPosition::AfterAddress),
        },
        ScanPosition::AfterAddress(after) => address(after).map(ScanPosition::AfterAddress),
    }
}
