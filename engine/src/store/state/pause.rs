// SPDX-License-Identifier: Apache-2.0
//! Propagates the pause of an address to its queues.

use hind_model::id::AddressId;

use super::State;

impl State {
    /// Copies an address's pause state to its queues.
    pub(crate) fn propagate_pause(&mut self, id: AddressId) {
        let Some(address) = self.addresses.get(id) else {
            return;
        };
        let is_paused = address.is_paused();
        for queue in address.queues.clone() {
            if let Some(queue) = self.queues.get_mut(queue) {
                queue.follow_address_pause(is_paused);
            }
        }
    }
}
