// SPDX-License-Identifier: Apache-2.0
//! Pauses and resumes queues and addresses.

use hind_model::id::{AddressId, QueueId};

use crate::journal::record::Record;
use crate::store::Store;
use crate::turn::Turn;

/// Stops delivery from a queue until [`resume_queue`]. With `persist`, the pause survives a restart.
pub(crate) fn pause_queue(store: &mut Store, id: QueueId, persist: bool, turn: &mut Turn<'_>) {
    if let Some(queue) = store.queue_mut(id) {
        queue.pause();
    }
    if persist {
        record_pause_of_queue(store, id, true, turn);
    }
}

/// Resumes delivery from a queue, unless its address is paused too.
pub(crate) fn resume_queue(store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
    if let Some(queue) = store.queue_mut(id) {
        queue.end_pause();
    }
    record_pause_of_queue(store, id, false, turn);
    store.mark_dirty(id);
}

fn record_pause_of_queue(store: &mut Store, id: QueueId, paused: bool, turn: &mut Turn<'_>) {
    let queue = store.queue(id);
    let changes = queue.filter(|queue| queue.is_stored() && queue.record().paused != paused);
    if let Some(queue) = changes {
        let mut record = queue.record().clone();
        record.paused = paused;
        store.write(None, &[Record::Queue(record)], true, turn);
    }
}

/// Stops delivery from all present and future queues of an address until [`resume_address`]. With `persist`, the pause
/// survives a restart.
pub(crate) fn pause_address(store: &mut Store, id: AddressId, persist: bool, turn: &mut Turn<'_>) {
    if let Some(address) = store.address_mut(id) {
        address.paused = true;
    }
    if persist {
        record_pause_of_address(store, id, true, turn);
    }
    store.state_mut().propagate_pause(id);
}

/// Resumes delivery from the queues of an address, except those that are paused themselves.
pub(crate) fn resume_address(store: &mut Store, id: AddressId, turn: &mut Turn<'_>) {
    if let Some(address) = store.address_mut(id) {
        address.paused = false;
    }
    record_pause_of_address(store, id, false, turn);
    store.state_mut().propagate_pause(id);
    let address = store.address(id);
    let queues = address.map_or_else(Vec::new, |address| address.queues.clone());
    queues.into_iter().for_each(|queue| store.mark_dirty(queue));
}

fn record_pause_of_address(store: &mut Store, id: AddressId, paused: bool, turn: &mut Turn<'_>) {
    let address = store.address(id);
    if let Some(address) = address.filter(|address| address.record.paused != paused) {
        let mut record = address.record.clone();
        record.paused = paused;
        store.write(None, &[Record::Address(record)], true, turn);
    }
}
