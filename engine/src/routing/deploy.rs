// SPDX-License-Identifier: Apache-2.0
//! Creates what the configuration names, and deletes what has left it (`config-delete-addresses`, `config-delete-queues`).

use std::collections::BTreeSet;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::settings::DeletionPolicy;
use hind_model::id::{AddressId, QueueId};
use hind_model::selector::Selector;

use super::Router;
use super::bindings::NewQueue;
use crate::address::divert::Diverts;
use crate::address::registry::Address;
use crate::notice::Notice;
use crate::settings::QueueDeployment;
use crate::state::State;
use crate::storage::record::Record;
use crate::turn::Turn;

impl Router {
    /// Creates the configured resources and the diverts that operators have stored, and deletes what has left the
    /// configuration.
    pub(crate) fn deploy_all(&mut self, turn: &mut Turn<'_>) {
        self.deploy(turn);
        self.restore_diverts(turn);
        for address in self.cx.state.addresses.ids() {
            self.deploy_retroactive(address, turn);
        }
        self.undeploy(turn);
    }

    /// Deploys a reloaded configuration as a restart would.
    pub(crate) fn redeploy_all(&mut self, turn: &mut Turn<'_>) {
        // Deployment creates all diverts again.
        self.diverts = Diverts::new(self.cx.settings.wildcard);
        for id in self.cx.state.addresses.ids() {
            if let Some(address) = self.cx.state.addresses.get_mut(id) {
                address.configured = false;
            }
        }
        for id in self.cx.state.queues.ids() {
            if let Some(queue) = self.cx.state.queues.get_mut(id) {
                queue.configured = false;
            }
        }
        self.deploy_all(turn);
    }

    /// Creates the configured diverts, addresses and queues that do not exist yet.
    fn deploy(&mut self, turn: &mut Turn<'_>) {
        let settings = self.cx.settings.clone();
        for divert in &settings.diverts {
            if let Err(refusal) = self.create_divert(divert.clone()) {
                turn.notices.push(Notice::BadFilter {
                    queue: divert.name.clone(),
                    why: refusal.to_string(),
                });
            }
        }
        for deployment in &settings.addresses {
            let mut routing = deployment.routing.clone();
            routing.extend(deployment.queues.iter().map(|queue| queue.routing));
            if routing.is_empty() {
                routing.push(
                    State::settings_of(&settings, &deployment.name).default_address_routing_type,
                );
            }
            let address = self.ensure_address(None, &deployment.name, &routing, false, turn);
            if let Some(address) = self.cx.state.addresses.get_mut(address) {
                address.configured = true;
                let notice = Notice::AddressDeployed {
                    address: deployment.name.clone(),
                    routing: address.routing_types(),
                };
                turn.notices.push(notice);
            }
            for queue in &deployment.queues {
                self.deploy_queue(address, &deployment.name, queue, turn);
            }
        }
    }

    fn deploy_queue(
        &mut self,
        address: AddressId,
        address_name: &Arc<str>,
        queue: &QueueDeployment,
        turn: &mut Turn<'_>,
    ) {
        if let Err(error) = Selector::parse(&queue.filter) {
            turn.notices.push(Notice::BadFilter {
                queue: queue.name.clone(),
                why: error.to_string(),
            });
        }
        let id = match self.cx.state.queues.named(&queue.name) {
            Some(existing) => {
                let id = existing.id();
                self.redeploy(id, queue, turn);
                id
            }
            None => self.create_queue(
                None,
                NewQueue {
                    name: queue.name.clone(),
                    address,
                    routing: queue.routing,
                    filter: queue.filter.as_str().into(),
                    user: queue.user.as_str().into(),
                    options: managed(queue),
                    durable: queue.durable,
                    auto_created: false,
                },
                turn,
            ),
        };
        if let Some(queue) = self.cx.state.queues.get_mut(id) {
            queue.configured = true;
        }
        let (routing, queue, address) = (queue.routing, queue.name.clone(), address_name.clone());
        turn.notices.push(Notice::QueueDeployed {
            routing,
            queue,
            address,
        });
    }

    /// Overwrites the journalled filter and options of a queue with the configured ones.
    fn redeploy(&mut self, id: QueueId, queue: &QueueDeployment, turn: &mut Turn<'_>) {
        let Some(existing) = self.cx.state.queues.get(id) else {
            return;
        };
        let mut record = existing.record.clone();
        record.filter = queue.filter.as_str().into();
        record.options = managed(queue).to_record();
        record.auto_created = false;
        if record != existing.record && existing.durable {
            self.cx.commit(None, &[Record::Queue(record)], true, turn);
        }
    }

    /// Deletes, with their messages, the queues and addresses that have left the configuration. As in Artemis, that
    /// includes addresses that an operator or client created explicitly.
    fn undeploy(&mut self, turn: &mut Turn<'_>) {
        let addresses = self.cx.state.addresses.iter();
        let gone: Vec<AddressId> = addresses
            .filter(|address| is_gone(address))
            .map(|address| address.record.id)
            .collect();
        let queues: Vec<QueueId> = self.undeployed_queues(&gone.iter().copied().collect());
        for id in queues {
            let queue = self.cx.state.queues.get(id);
            let queue = queue.map(|queue| queue.name().clone());
            turn.notices
                .extend(queue.map(|queue| Notice::QueueUndeployed { queue }));
            self.delete_queue(None, id, turn);
        }
        for id in gone {
            let Some(address) = self.cx.state.addresses.get(id) else {
                continue;
            };
            let address = address.record.name.clone();
            self.cx
                .commit(None, &[Record::AddressRemoved(id)], false, turn);
            self.undeploy_retroactive(&address, turn);
            turn.notices.push(Notice::AddressUndeployed { address });
        }
    }

    /// The queues of the `gone` addresses, and the configuration-managed queues that have left the configuration.
    fn undeployed_queues(&self, gone: &BTreeSet<AddressId>) -> Vec<QueueId> {
        let queues = self.cx.state.queues.iter().filter(|queue| {
            let of = self.cx.state.addresses.get(queue.address_id());
            let forced =
                of.is_some_and(|of| of.settings.config_delete_queues == DeletionPolicy::Force);
            let left = queue.options.configuration_managed && !queue.configured && forced;
            left || gone.contains(&queue.address_id())
        });
        queues.map(|queue| queue.id()).collect()
    }
}

/// The options of a configured queue.
fn managed(queue: &QueueDeployment) -> QueueOptions {
    QueueOptions {
        configuration_managed: true,
        ..queue.options.clone()
    }
}

fn is_gone(address: &Address) -> bool {
    let made_by_use = address.record.auto_created || address.record.temporary;
    let forced = address.settings.config_delete_addresses == DeletionPolicy::Force;
    forced && !made_by_use && !address.configured
}
