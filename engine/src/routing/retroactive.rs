// SPDX-License-Identifier: Apache-2.0
//! Retroactive addresses, which keep their last messages for queues that are created later (manual, chapter Retroactive
//! Addresses).
//!
//! As in Artemis, and under the same names, a divert copies what is sent into two ring queues, one for each routing type.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::{Message, properties};

use super::{Router, Target};
use crate::address::divert::{DivertDeployment, DivertRouting};
use crate::bindings::{NewQueue, create_queue, delete_queue, ensure_address};
use crate::journal::record::Record;
use crate::queue::QueueUpdate;
use crate::queue_operation::update::update_queue;
use crate::state::State;
use crate::store::causes::Cause;
use crate::store::commit::Change;
use crate::turn::Turn;

/// The default of `internal-naming-prefix`. Up to 0.4.0, the internal resources had it whatever the setting was.
const DEFAULT_PREFIX: &str = "$.artemis.internal.";
/// The maximum number of messages that are copied at a time.
const PORTION: usize = 1_024;

/// The retroactive messages that a new queue is still to receive.
#[derive(Debug)]
pub(super) struct RetroactiveCopy {
    pub queue: QueueId,
    /// The diverted copies, oldest first.
    messages: VecDeque<Arc<Message>>,
}

/// The names of the internal resources of one retroactive address.
struct Names {
    divert: Arc<str>,
    address: Arc<str>,
    anycast: Arc<str>,
    multicast: Arc<str>,
}

impl Names {
    /// Stored rings with the default prefix keep their names, and so their messages. No other prefix is sought: a client could
    /// create such names, and would then get the messages of an address that it may not read.
    fn of(state: &State, address: &str) -> Self {
        let (settings, delimiter) = (state.settings(), state.settings().wildcard.delimiter);
        let stored = Self::with_prefix(DEFAULT_PREFIX, address, delimiter);
        match state.addresses().named(&stored.address) {
            Some(_) => stored,
            None => Self::with_prefix(&settings.cluster.internal_prefix, address, delimiter),
        }
    }

    fn with_prefix(prefix: &str, address: &str, delimiter: char) -> Self {
        let name = |what: &str| {
            let what = what.replace('.', &delimiter.to_string());
            format!("{prefix}{address}{delimiter}{what}{delimiter}retro").into()
        };
        Self {
            divert: name("divert"),
            address: name("address"),
            anycast: name("queue.anycast"),
            multicast: name("queue.multicast"),
        }
    }

    fn queue(&self, routing: RoutingType) -> &Arc<str> {
        match routing {
            RoutingType::Anycast => &self.anycast,
            RoutingType::Multicast => &self.multicast,
        }
    }
}

/// Creates the divert, address and ring queues of a new or recovered address, if it is retroactive. Returns the divert.
pub(crate) fn deploy_retroactive(
    router: &mut Router<'_>,
    id: AddressId,
    turn: &mut Turn<'_>,
) -> Option<DivertDeployment> {
    let address = router.store.address(id)?;
    let count = address.settings.retroactive_message_count;
    let name = address.record.name.clone();
    if count == 0 || is_internal(router.store.state(), &name) {
        return None;
    }
    let names = Names::of(router.store.state(), &name);
    let both = [RoutingType::Anycast, RoutingType::Multicast];
    let address = ensure_address(router.store, None, &names.address, &both, false, turn);
    router.mark_configured(address);
    for routing in both {
        deploy_ring(router, address, names.queue(routing), routing, count, turn);
    }
    let divert = DivertDeployment {
        name: names.divert,
        address: name,
        forwarding: vec![names.address],
        filter: String::new(),
        exclusive: false,
        routing: DivertRouting::Pass,
        headers: Vec::new(),
        routing_name: None,
    };
    router
        .own
        .diverts
        .create(divert.clone())
        .expect("an empty filter is valid");
    Some(divert)
}

/// [`deploy_retroactive`] for a new address, whose divert is also reported.
pub(super) fn create_retroactive(router: &mut Router<'_>, id: AddressId, turn: &mut Turn<'_>) {
    if let Some(divert) = deploy_retroactive(router, id, turn) {
        router.notify_of_divert(&divert, turn);
    }
}

fn deploy_ring(
    router: &mut Router<'_>,
    address: AddressId,
    name: &Arc<str>,
    routing: RoutingType,
    size: u64,
    turn: &mut Turn<'_>,
) {
    let options = QueueOptionsOverrides {
        max_consumers: Some(Some(0)),
        ring_size: Some(Some(size)),
        purge_on_no_consumers: Some(false),
        ..QueueOptionsOverrides::default()
    };
    let id = match router.store.queues().named(name).map(|queue| queue.id()) {
        Some(id) => {
            let update = QueueUpdate {
                options,
                ..QueueUpdate::default()
            };
            // The queue has no consumers, so the update cannot be refused.
            let _ = update_queue(router.store, Cause::default(), id, update, turn);
            id
        }
        None => {
            let settings = State::merged_settings_of(router.store.settings(), name);
            let new = NewQueue {
                name: name.clone(),
                address,
                routing,
                filter: "".into(),
                user: "".into(),
                options: options.resolve(&settings),
                durable: true,
                auto_created: false,
            };
            create_queue(router.store, None, new, turn)
        }
    };
    router.own.configured.queues.insert(id);
    if let Some(queue) = router.store.queue_mut(id) {
        queue.set_configured(true);
    }
}

/// Starts to copy the messages of a retroactive address to a new queue.
pub(super) fn start_copy(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    let Some(queue) = router.store.queue(id) else {
        return;
    };
    let (address, name) = (queue.address_id(), queue.address_name().clone());
    let settings = router.store.address(address);
    let keeps = settings.is_some_and(|of| of.settings.retroactive_message_count > 0);
    if !keeps || is_internal(router.store.state(), &name) {
        return;
    }
    let names = Names::of(router.store.state(), &name);
    let kept = router.store.queues().named(names.queue(queue.routing()));
    let kept = kept.map_or_else(Vec::new, |kept| kept.sorted());
    if kept.is_empty() {
        return;
    }
    let messages = kept.iter().map(|(_, entry)| entry.message.clone());
    let messages = messages.collect();
    router.own.retroactive.push_back(RetroactiveCopy {
        queue: id,
        messages,
    });
    copy_retroactive(router, turn);
}

/// Copies the next portion of retroactive messages to one queue, so that a long backlog does not stall the turn.
pub(crate) fn copy_retroactive(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    let Some(mut kept) = router.own.retroactive.pop_front() else {
        return;
    };
    let portion = kept.messages.len().min(PORTION);
    for message in kept.messages.drain(..portion) {
        let Some(queue) = router.store.queue(kept.queue) else {
            return;
        };
        let (address, message) = (queue.address_id(), as_sent(&message, queue.address_name()));
        if !queue.accepts(&message, || None) {
            continue;
        }
        let queue = Some(kept.queue);
        let plan = router.plan_own(message, Target { address, queue }, turn);
        router.commit(plan, Change::new(None, false), turn);
    }
    if !kept.messages.is_empty() {
        router.own.retroactive.push_back(kept);
    }
}

/// Deletes the internal resources of a deleted retroactive address.
pub(super) fn undeploy_retroactive(router: &mut Router<'_>, address: &str, turn: &mut Turn<'_>) {
    let names = Names::of(router.store.state(), address);
    if !router.own.diverts.destroy(&names.divert) {
        return;
    }
    for queue in [names.anycast, names.multicast] {
        if let Some(id) = router.store.queues().named(&queue).map(|queue| queue.id()) {
            delete_queue(router.store, router.clients, None, id, turn);
        }
    }
    if let Some(id) = router.store.addresses().id(&names.address) {
        let removed = Record::AddressRemoved(id);
        router.store.write(None, &[removed], false, turn);
    }
}

/// Whether an address, queue or divert of this name serves a retroactive address.
pub(crate) fn is_retroactive(state: &State, name: &str) -> bool {
    is_internal(state, name) && name.ends_with("retro")
}

fn is_internal(state: &State, name: &str) -> bool {
    name.starts_with(DEFAULT_PREFIX) || name.starts_with(&*state.settings().cluster.internal_prefix)
}

/// The message as it was before the divert copied it.
fn as_sent(kept: &Message, address: &Arc<str>) -> Message {
    let added = [
        properties::ORIGINAL_ADDRESS,
        properties::ORIGINAL_QUEUE,
        properties::ORIGINAL_MESSAGE_ID,
        properties::ORIGINAL_ROUTING_TYPE,
        properties::DUPLICATE_ID,
    ];
    Message {
        address: address.clone(),
        properties: kept.properties.without(&added).finish(),
        ..kept.clone()
    }
}
