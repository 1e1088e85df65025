// SPDX-License-Identifier: Apache-2.0
//! What has left the configuration goes, if its address settings say so (`config-delete-addresses`, `config-delete-queues`;
//! manual, chapter Configuration Reload).

use std::collections::BTreeSet;

use hind_model::address::settings::DeletionPolicy;
use hind_model::id::{AddressId, QueueId};

use super::registry::Address;
use crate::engine::{Engine, Turn};
use crate::notice::Notice;
use crate::storage::record::Record;

impl Engine {
    /// Deletes, with all messages, what an earlier configuration named and this one does not; and addresses that were not
    /// made by being used, whoever made them, as Artemis does.
    pub(crate) fn undeploy(&mut self, turn: &mut Turn<'_>) {
        let addresses = self.state.addresses.iter();
        let gone: Vec<AddressId> = addresses
            .filter(|address| is_gone(address))
            .map(|address| address.record.id)
            .collect();
        let queues: Vec<QueueId> = self.undeployed_queues(&gone.iter().copied().collect());
        for id in queues {
            let queue = self.state.queues.get(id).map(|queue| queue.name().clone());
            turn.notices
                .extend(queue.map(|queue| Notice::QueueUndeployed { queue }));
            self.delete_queue(None, id, turn);
        }
        for id in gone {
            let Some(address) = self.state.addresses.get(id) else {
                continue;
            };
            let address = address.record.name.clone();
            self.commit(None, &[Record::AddressRemoved(id)], false, turn);
            self.forget_what_was_kept(&address, turn);
            turn.notices.push(Notice::AddressUndeployed { address });
        }
    }

    /// Queues of the addresses that go, and those that the configuration has made and names no more.
    fn undeployed_queues(&self, gone: &BTreeSet<AddressId>) -> Vec<QueueId> {
        let queues = self.state.queues.iter().filter(|queue| {
            let of = self.state.addresses.get(queue.address_id());
            let forced =
                of.is_some_and(|of| of.settings.config_delete_queues == DeletionPolicy::Force);
            let left = queue.options.configuration_managed && !queue.configured && forced;
            left || gone.contains(&queue.address_id())
        });
        queues.map(|queue| queue.id()).collect()
    }
}

fn is_gone(address: &Address) -> bool {
    let made_by_use = address.record.auto_created || address.record.temporary;
    let forced = address.settings.config_delete_addresses == DeletionPolicy::Force;
    forced && !made_by_use && !address.configured
}
