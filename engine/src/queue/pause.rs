// SPDX-License-Identifier: Apache-2.0
//! Queues and addresses that deliver nothing until an operator lets them go on. Messages still come in, and what
//! consumers have they may settle.

use hind_model::id::{AddressId, QueueId};

use super::Queue;
use crate::engine::{Engine, Turn};
use crate::state::State;
use crate::storage::record::Record;

/// What keeps a queue from delivering, beside what the log says of it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Pauses {
    /// An operator, until the broker ends.
    pub queue: bool,
    /// The same of its address, for however long.
    pub address: bool,
    /// It is being emptied.
    pub purge: bool,
    /// It waits for consumers.
    pub muster: bool,
}

impl Queue {
    /// Whether an operator has paused it or its address.
    pub fn is_paused(&self) -> bool {
        self.record.paused || self.pauses.queue || self.pauses.address
    }

    /// Whether nothing may be delivered now.
    pub(crate) fn is_still(&self) -> bool {
        self.record.paused || self.pauses != Pauses::default()
    }
}

impl State {
    /// Tells the queues of an address whether that is paused.
    pub(crate) fn spread_pause(&mut self, id: AddressId) {
        let Some(address) = self.addresses.get(id) else {
            return;
        };
        let is_paused = address.is_paused();
        for queue in address.queues.clone() {
            if let Some(queue) = self.queues.get_mut(queue) {
                queue.pauses.address = is_paused;
            }
        }
    }
}

impl Engine {
    /// Nothing is delivered from the queue until [`Engine::resume_queue`]. `persist`: nor after a restart.
    pub fn pause_queue(&mut self, id: QueueId, persist: bool, turn: &mut Turn<'_>) {
        if let Some(queue) = self.state.queues.get_mut(id) {
            queue.pauses.queue = true;
        }
        if persist {
            self.record_pause_of_queue(id, true, turn);
        }
    }

    /// The queue delivers again, unless its address is paused, too.
    pub fn resume_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        if let Some(queue) = self.state.queues.get_mut(id) {
            queue.pauses.queue = false;
        }
        self.record_pause_of_queue(id, false, turn);
        self.mark_dirty(id);
    }

    fn record_pause_of_queue(&mut self, id: QueueId, paused: bool, turn: &mut Turn<'_>) {
        let queue = self.state.queues.get(id);
        let changes = queue.filter(|queue| queue.durable && queue.record.paused != paused);
        if let Some(queue) = changes {
            let mut record = queue.record.clone();
            record.paused = paused;
            self.commit(None, &[Record::Queue(record)], true, turn);
        }
    }

    /// Nothing is delivered from any queue of the address, those to come included, until [`Engine::resume_address`].
    /// `persist`: nor after a restart.
    pub fn pause_address(&mut self, id: AddressId, persist: bool, turn: &mut Turn<'_>) {
        if let Some(address) = self.state.addresses.get_mut(id) {
            address.paused = true;
        }
        if persist {
            self.record_pause_of_address(id, true, turn);
        }
        self.state.spread_pause(id);
    }

    /// Queues of the address deliver again, unless they are paused themselves.
    pub fn resume_address(&mut self, id: AddressId, turn: &mut Turn<'_>) {
        if let Some(address) = self.state.addresses.get_mut(id) {
            address.paused = false;
        }
        self.record_pause_of_address(id, false, turn);
        self.state.spread_pause(id);
        let address = self.state.addresses.get(id);
        let queues = address.map_or_else(Vec::new, |address| address.queues.clone());
        queues.into_iter().for_each(|queue| self.mark_dirty(queue));
    }

    fn record_pause_of_address(&mut self, id: AddressId, paused: bool, turn: &mut Turn<'_>) {
        let address = self.state.addresses.get(id);
        if let Some(address) = address.filter(|address| address.record.paused != paused) {
            let mut record = address.record.clone();
            record.paused = paused;
            self.commit(None, &[Record::Address(record)], true, turn);
        }
    }
}
