// SPDX-License-Identifier: Apache-2.0
//! Creates what the configuration names, and deletes what has left it (`config-delete-addresses`, `config-delete-queues`).

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::settings::DeletionPolicy;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::selector::Selector;

use super::Router;
use crate::address::divert::Diverts;
use crate::address::registry::Address;
use crate::bindings::scan::{ScanPosition, next_binding};
use crate::bindings::{NewQueue, create_queue, delete_queue, ensure_address};
use crate::clients::Clients;
use crate::journal::record::Record;
use crate::notice::Notice;
use crate::queue::Queue;
use crate::routing::retroactive::deploy_retroactive;
use crate::settings::QueueDeployment;
use crate::state::State;
use crate::store::Store;
use crate::store::facts::Fact;
use crate::turn::Turn;

/// The addresses and queues that are marked as configured.
#[derive(Debug, Default)]
pub(super) struct Configured {
    pub addresses: OrderedSet<AddressId>,
    pub queues: OrderedSet<QueueId>,
}

/// The progress of applying the configuration, or a changed setting, to all addresses and queues.
#[derive(Debug, Default)]
pub(crate) struct Deployment {
    stage: Option<DeploymentStage>,
    /// Whether the pass also deletes what has left the configuration.
    undeploys: bool,
    /// The reloads whose end is to be logged.
    reloads: usize,
    /// The clients that wait for the end of the pass.
    waiting: Vec<ConnectionId>,
}

#[derive(Clone, Copy, Debug)]
enum DeploymentStage {
    /// Deploys the retroactive resources of the addresses after this one.
    Retroactive(AddressId),
    Undeploy(ScanPosition),
}

impl Router<'_> {
    /// Creates the configured diverts, addresses and queues that do not exist yet.
    fn deploy(&mut self, turn: &mut Turn<'_>) {
        let settings = self.store.settings().clone();
        for divert in &settings.diverts {
            if let Err(refusal) = self.own.diverts.create(divert.clone()) {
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
                    State::merged_settings_of(&settings, &deployment.name)
                        .default_address_routing_type,
                );
            }
            let address = ensure_address(self.store, None, &deployment.name, &routing, false, turn);
            self.mark_configured(address);
            if let Some(address) = self.store.address(address) {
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

    /// Keeps an address from automatic deletion and from `config-delete-addresses`, until the next reload.
    pub(super) fn mark_configured(&mut self, id: AddressId) {
        self.own.configured.addresses.insert(id);
        if let Some(address) = self.store.address_mut(id) {
            address.configured = true;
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
        let id = match self.store.queues().named(&queue.name) {
            Some(existing) => {
                let id = existing.id();
                redeploy(self.store, id, address, queue, turn);
                id
            }
            None => create_queue(
                self.store,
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
        self.own.configured.queues.insert(id);
        if let Some(queue) = self.store.queue_mut(id) {
            queue.set_configured(true);
        }
        let (routing, queue, address) = (queue.routing, queue.name.clone(), address_name.clone());
        turn.notices.push(Notice::QueueDeployed {
            routing,
            queue,
            address,
        });
    }

    /// Deletes the next queue or address, with its messages, if it has left the configuration. As in Artemis, that
    /// includes addresses that an operator or client created explicitly. `None` after the last.
    fn undeploy_next(&mut self, after: ScanPosition, turn: &mut Turn<'_>) -> Option<ScanPosition> {
        let position = next_binding(self.store, after)?;
        let state = self.store.state();
        match position {
            ScanPosition::AfterQueue(id) => {
                let queue = state.queues().get(id)?;
                let address = state.addresses().get(queue.address_id());
                if address.is_some_and(|address| is_gone(address) || has_left(queue, address)) {
                    let queue = queue.name().clone();
                    turn.notices.push(Notice::QueueUndeployed { queue });
                    delete_queue(self.store, self.clients, None, id, turn);
                }
            }
            ScanPosition::AfterAddress(id) => {
                let address = state.addresses().get(id)?;
                // A client may have added a queue since the pass deleted the others.
                if is_gone(address) && address.queues.is_empty() {
                    let record = address.record.clone();
                    let removed = [Record::AddressRemoved(id)];
                    self.store.write(None, &removed, false, turn);
                    let (address, from) = (record.name.clone(), None);
                    self.store.note(Fact::AddressDeleted { record, from });
                    turn.notices.push(Notice::AddressUndeployed { address });
                }
            }
        }
        Some(position)
    }
}

impl Deployment {
    /// Creates the configured resources and the diverts that operators have stored, and starts to delete what has left the
    /// configuration.
    pub(crate) fn deploy_all(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        router.deploy(turn);
        router.own.diverts.restore(router.store.state(), turn);
        router.follow_notification_diverts(turn);
        self.undeploys = true;
        self.apply_to_addresses(router, None, turn);
    }

    /// Deploys a reloaded configuration as a restart would.
    pub(crate) fn redeploy_all(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        // Deployment creates all diverts again.
        let former = std::mem::replace(
            &mut router.own.diverts,
            Diverts::new(router.store.settings().wildcard),
        );
        for id in std::mem::take(&mut router.own.configured.addresses) {
            if let Some(address) = router.store.address_mut(id) {
                address.configured = false;
            }
        }
        for id in std::mem::take(&mut router.own.configured.queues) {
            if let Some(queue) = router.store.queue_mut(id) {
                queue.set_configured(false);
            }
        }
        self.reloads += 1;
        self.deploy_all(router, turn);
        for divert in &router.store.settings().clone().diverts {
            if former.named(&divert.name).is_none()
                && router.own.diverts.named(&divert.name).is_some()
            {
                router.notify_of_divert(divert, turn);
            }
        }
        if !self.is_deploying() {
            return;
        }
        // A retroactive address must not miss messages until the pass reaches it.
        for divert in former.iter() {
            if let Some(id) = router.store.addresses().id(&divert.deployment.address) {
                router.store.state_mut().refresh_settings_of(id);
                deploy_retroactive(router, id, turn);
            }
        }
    }

    /// Starts a pass that applies changed address settings to all addresses. The client waits until it has ended.
    pub(crate) fn apply_to_addresses(
        &mut self,
        router: &mut Router<'_>,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) {
        router.clients.begin_job(from);
        self.waiting.extend(from);
        router.cluster.note_new_settings();
        self.stage = Some(DeploymentStage::Retroactive(AddressId(0)));
        self.continue_deployment(router, turn);
    }

    /// Makes a client wait for the end of the pass, if one is in progress.
    pub(crate) fn await_deployment(&mut self, clients: &mut Clients, client: ConnectionId) {
        if self.is_deploying() {
            clients.begin_job(Some(client));
            self.waiting.push(client);
        }
    }

    /// Whether a pass is in progress.
    pub(crate) fn is_deploying(&self) -> bool {
        self.stage.is_some()
    }

    /// Continues the pass until it or the work budget ends.
    pub(crate) fn continue_deployment(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        while let Some(stage) = self.stage {
            if !router.store.state_mut().refresh_address_settings() || router.store.is_exhausted() {
                return;
            }
            self.stage = match stage {
                DeploymentStage::Retroactive(after) => {
                    self.deploy_next_retroactive(router, after, turn)
                }
                DeploymentStage::Undeploy(position) => router
                    .undeploy_next(position, turn)
                    .map(DeploymentStage::Undeploy),
            };
        }
        self.undeploys = false;
        for _ in 0..std::mem::take(&mut self.reloads) {
            turn.notices.push(Notice::Reconfigured);
        }
        for client in std::mem::take(&mut self.waiting) {
            router.clients.end_job(router.store, Some(client), turn);
        }
    }

    fn deploy_next_retroactive(
        &self,
        router: &mut Router<'_>,
        after: AddressId,
        turn: &mut Turn<'_>,
    ) -> Option<DeploymentStage> {
        router.store.spend(1);
        let Some(id) = router
            .store
            .addresses()
            .next_after(after)
            .map(|it| it.record.id)
        else {
            let undeploy = DeploymentStage::Undeploy(ScanPosition::default());
            return self.undeploys.then_some(undeploy);
        };
        deploy_retroactive(router, id, turn);
        Some(DeploymentStage::Retroactive(id))
    }
}

/// Overwrites the filter, options, user and routing type of a queue with the configured ones.
fn redeploy(
    store: &mut Store,
    id: QueueId,
    address: AddressId,
    queue: &QueueDeployment,
    turn: &mut Turn<'_>,
) {
    let Some(existing) = store.queue(id) else {
        return;
    };
    let mut record = existing.record().clone();
    record.filter = queue.filter.as_str().into();
    record.options = managed(queue).to_record();
    record.auto_created = false;
    if !queue.user.is_empty() {
        record.user = queue.user.as_str().into();
    }
    if record.address == address {
        record.routing = queue.routing;
    }
    if record != *existing.record() {
        let has_new_filter = record.filter != existing.record().filter;
        match existing.is_durable() {
            true => store.write(None, &[Record::Queue(record)], true, turn),
            false => store.state_mut().put_queue(record, false),
        }
        if has_new_filter {
            store.note(Fact::FilterChanged(id));
        }
        store.mark_dirty(id);
        store.note(Fact::QueueChanged(id));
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

/// Whether a queue that the configuration created has left it, and is to be deleted.
fn has_left(queue: &Queue, address: &Address) -> bool {
    let forced = address.settings.config_delete_queues == DeletionPolicy::Force;
    forced && queue.options().configuration_managed && !queue.is_configured()
}
