// SPDX-License-Identifier: Apache-2.0
//! Pauses and resumes queues and addresses.

use hind_model::id::{AddressId, QueueId};

use crate::context::Context;
use crate::storage::record::Record;
use crate::turn::Turn;

/// Stops delivery from a queue until [`resume_queue`]. With `persist`, the pause survives a restart.
pub(crate) fn pause_queue(cx: &mut Context, id: QueueId, persist: bool, turn: &mut Turn<'_>) {
    if let Some(queue) = cx.state.queues.get_mut(id) {
        queue.pause();
    }
    if persist {
        record_pause_of_queue(cx, id, true, turn);
    }
}

/// Resumes delivery from a queue, unless its address is paused too.
pub(crate) fn resume_queue(cx: &mut Context, id: QueueId, turn: &mut Turn<'_>) {
    if let Some(queue) = cx.state.queues.get_mut(id) {
        queue.end_pause();
    }
    record_pause_of_queue(cx, id, false, turn);
    cx.mark_dirty(id);
}

fn record_pause_of_queue(cx: &mut Context, id: QueueId, paused: bool, turn: &mut Turn<'_>) {
    let queue = cx.state.queues.get(id);
    let changes = queue.filter(|queue| queue.is_durable() && queue.record().paused != paused);
    if let Some(queue) = changes {
        let mut record = queue.record().clone();
        record.paused = paused;
        cx.commit(None, &[Record::Queue(record)], true, turn);
    }
}

/// Stops delivery from all present and future queues of an address until [`resume_address`]. With `persist`, the pause
/// survives a restart.
pub(crate) fn pause_address(cx: &mut Context, id: AddressId, persist: bool, turn: &mut Turn<'_>) {
    if let Some(address) = cx.state.addresses.get_mut(id) {
        address.paused = true;
    }
    if persist {
        record_pause_of_address(cx, id, true, turn);
    }
    cx.state.propagate_pause(id);
}

/// Resumes delivery from the queues of an address, except those that are paused themselves.
pub(crate) fn resume_address(cx: &mut Context, id: AddressId, turn: &mut Turn<'_>) {
    if let Some(address) = cx.state.addresses.get_mut(id) {
        address.paused = false;
    }
    record_pause_of_address(cx, id, false, turn);
    cx.state.propagate_pause(id);
    let address = cx.state.addresses.get(id);
    let queues = address.map_or_else(Vec::new, |address| address.queues.clone());
    queues.into_iter().for_each(|queue| cx.mark_dirty(queue));
}

fn record_pause_of_address(cx: &mut Context, id: AddressId, paused: bool, turn: &mut Turn<'_>) {
    let address = cx.state.addresses.get(id);
    if let Some(address) = address.filter(|address| address.record.paused != paused) {
        let mut record = address.record.clone();
        record.paused = paused;
        cx.commit(None, &[Record::Address(record)], true, turn);
    }
}
