// SPDX-License-Identifier: Apache-2.0
//! Deletes unused addresses and queues (manual, chapter Address Settings).
//!
//! Artemis sweeps before it opens its acceptors. Here the ordinary scans do that, so that clients and links can return after a failover.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, MessageId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use crate::address::registry::Address;
use crate::address::usage::Usage;
use crate::bindings::scan::{ScanPosition, next_binding};
use crate::bindings::{delete_address, delete_queue};
use crate::journal::record::{Record, RowKey, Standing};
use crate::notice::Notice;
use crate::queue::collector::is_for_federation;
use crate::queue::{Counters, Queue};
use crate::routing::Router;
use crate::routing::cluster::remote_address::has_remote_queues;
use crate::routing::retroactive::is_retroactive;
use crate::store::Store;
use crate::store::facts::Fact;
use crate::store::mirrors::origins;
use crate::store::queue_json::is_auto_delete;
use crate::turn::Turn;

/// How long an unused address stays for its duplicate ids, which are deleted with it.
const DUPLICATE_ID_WAIT: Duration = Duration::from_secs(3_600);

/// One scan for unused queues and addresses, which may take several turns.
#[derive(Debug, Default)]
pub(super) struct UnusedScan {
    /// No queue or address from before the start has a higher id.
    last_recovered: u64,
    position: ScanPosition,
    /// The addresses that the prepared messages up to `last_prepared` go to. Their commit must find its queues.
    prepared: OrderedSet<Arc<str>>,
    last_prepared: MessageId,
    /// Whether something unused has been kept only because its time has not come.
    has_waiting: bool,
}

/// Why a queue or an address counts as unused, which decides when its delay begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Unused {
    /// Its last consumer or queue left at this time.
    Left(Instant),
    /// The settings skip the usage check. The delay begins at the first scan.
    Unchecked,
    /// It has had no consumer or queue in this run. Two scans must find the same activity.
    Idle,
}

impl Unused {
    /// Whether `delay` has passed. `quiet` is the result of [`Usage::observe`].
    fn has_lasted(self, delay: Duration, quiet: Option<Duration>, now: Instant) -> bool {
        match self {
            Self::Left(at) => now.since(at) >= delay,
            Self::Unchecked => quiet.unwrap_or_default() >= delay,
            Self::Idle => quiet.is_some_and(|it| it >= delay),
        }
    }
}

impl UnusedScan {
    pub fn new(last_recovered: u64) -> Self {
        Self {
            last_recovered,
            ..Self::default()
        }
    }

    /// Deletes what the auto-delete settings allow. Returns false if the work budget ended first.
    pub fn run(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
        while !router.store.is_exhausted() {
            if self.note_next_prepared(router.store) {
                continue;
            }
            let Some(position) = next_binding(router.store, self.position) else {
                return true;
            };
            self.position = position;
            match position {
                ScanPosition::AfterQueue(id)
                    if self.is_queue_due(router, id, turn.now.monotonic) == Some(true) =>
                {
                    auto_delete_queue(router, id, turn);
                }
                ScanPosition::AfterAddress(id)
                    if self.is_address_due(router, id, turn.now.monotonic) == Some(true) =>
                {
                    auto_delete_address(router.store, id, id.0 <= self.last_recovered, turn);
                }
                _ => {}
            }
        }
        false
    }

    /// Prepares the next scan. Returns whether this one has left something to it.
    pub fn reset(&mut self) -> bool {
        std::mem::replace(self, Self::new(self.last_recovered)).has_waiting
    }

    /// Returns false if all prepared messages are noted.
    fn note_next_prepared(&mut self, store: &mut Store) -> bool {
        let Some((id, message)) = store.prepared().next_after(self.last_prepared) else {
            return false;
        };
        self.last_prepared = id;
        let address = message.and_then(|it| store.addresses().named(split_fqqn(&it.address).0));
        self.prepared
            .extend(address.map(|it| Arc::clone(&it.record.name)));
        store.spend(1);
        true
    }

    /// Whether an unused queue's time has come; `None` if the queue is needed.
    fn is_queue_due(&mut self, router: &mut Router<'_>, id: QueueId, now: Instant) -> Option<bool> {
        let store = &*router.store;
        let queue = store.queue(id).filter(|it| is_deletable(store, it))?;
        let settings = &store.address(queue.address_id())?.settings;
        let (own, messages) = (queue.options(), store.message_count(id));
        let most = own
            .auto_delete_message_count
            .or(settings.auto_delete_queues_message_count);
        if most.is_some_and(|it| messages > it) || self.prepared.contains(queue.address_name()) {
            return None;
        }
        let is_recovered = id.0 <= self.last_recovered;
        let has_had_messages = *queue.counters() != Counters::default();
        let is_idle = || messages == 0 && !is_awaited(router, queue, is_recovered);
        let (unused, activity) = match queue.usage().left_at {
            left_at if is_periodic_scan_off(store) => {
                (is_recovered && left_at.is_none() && !has_had_messages && is_idle())
                    .then_some((Unused::Idle, 0))?
            }
            Some(at) => (Unused::Left(at), 0),
            None if settings.auto_delete_queues_skip_usage_check => (Unused::Unchecked, 0),
            // Its link was cut before the consumer opened, or the broker has restarted. It would collect messages for ever.
            None if is_for_federation(queue) => (Unused::Idle, 0),
            None if (is_recovered || has_had_messages) && is_idle() => {
                (Unused::Idle, queue.counters().added)
            }
            None => return None,
        };
        let delay = own
            .auto_delete_delay
            .unwrap_or(settings.auto_delete_queues_delay);
        let quiet = router
            .store
            .queue_mut(id)?
            .usage_mut()
            .observe(activity, now);
        let is_due = unused.has_lasted(delay, quiet, now);
        self.has_waiting |= !is_due;
        Some(is_due)
    }

    /// Whether an unused address's time has come; `None` if the address is needed.
    fn is_address_due(
        &mut self,
        router: &mut Router<'_>,
        id: AddressId,
        now: Instant,
    ) -> Option<bool> {
        let store = &*router.store;
        let address = store.address(id)?;
        let (name, settings) = (&address.record.name, &address.settings);
        let is_automatic =
            address.record.auto_created && !address.configured && settings.auto_delete_addresses;
        if !is_automatic || has_bindings(router, address) || self.prepared.contains(name) {
            return None;
        }
        let is_recovered = id.0 <= self.last_recovered;
        let messages = address.routed + address.unrouted + address.dropped;
        let was_used = is_recovered || messages > 0 || address.is_from_mirror;
        let unused = match address.usage {
            _ if is_periodic_scan_off(store) && (!is_recovered || messages > 0) => return None,
            Usage {
                left_at: Some(at), ..
            } => Unused::Left(at),
            _ if settings.auto_delete_addresses_skip_usage_check => Unused::Unchecked,
            _ if was_used && !has_state(store, address) => Unused::Idle,
            _ => return None,
        };
        let delay = settings.auto_delete_addresses_delay;
        let newest_id = store.state().duplicates().newest(name);
        let activity = messages.wrapping_add(newest_id.unwrap_or(0));
        let quiet = router.store.address_mut(id)?.usage.observe(activity, now);
        let is_due = unused.has_lasted(delay, quiet, now)
            && (newest_id.is_none() || quiet >= Some(DUPLICATE_ID_WAIT));
        self.has_waiting |= !is_due;
        Some(is_due)
    }
}

fn auto_delete_queue(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    if let Some(queue) = router.store.queue(id) {
        router
            .own
            .auto_deleted
            .note(queue, router.store.message_count(id), turn);
        delete_queue(router.store, router.clients, None, id, turn);
    }
}

fn auto_delete_address(store: &mut Store, id: AddressId, is_recovered: bool, turn: &mut Turn<'_>) {
    let Some(address) = store.address(id) else {
        return;
    };
    let record = address.record.clone();
    let is_idle =
        address.usage.left_at.is_none() && !address.settings.auto_delete_addresses_skip_usage_check;
    // The topics of a fleet would cost a line for each message.
    if !is_idle || is_recovered {
        turn.notices
            .push(Notice::AddressAutoDeleted(Arc::clone(&record.name)));
    }
    if is_idle {
        // Not mirrored: a topic that is idle here may have publishers and subscriptions at another site.
        store.write(None, &[Record::AddressRemoved(id)], false, turn);
        store.note(Fact::AddressDeleted { record, from: None });
    } else {
        delete_address(store, None, id, turn);
    }
}

/// Whether the periodic scan is off, so that only what the last run has left behind is deleted.
fn is_periodic_scan_off(store: &Store) -> bool {
    store.settings().address_queue_scan_period.is_none()
}

/// Whether auto-deletion applies to a queue, and nothing uses the queue now.
fn is_deletable(store: &Store, queue: &Queue) -> bool {
    queue.has_no_consumers()
        && queue.browsers().is_empty()
        && !queue.is_temporary()
        && queue.owner().is_none()
        && !queue.is_configured()
        // The next messages of a mirror's source would find no queue.
        && !queue.has_had_mirrored()
        // The target of a synchronous mirror would give up its copies of the messages that another node has not confirmed yet.
        && !store.must_target_keep(queue.id())
        && is_auto_delete(store.state(), queue)
        && store.state().arriving_on(queue).next().is_none()
}

/// Whether an operator, a session or another broker may still count on an empty queue that no consumer has left.
fn is_awaited(router: &Router<'_>, queue: &Queue, is_recovered: bool) -> bool {
    let sessions = router.store.client_sessions();
    // A message creates an anycast queue again, but not a subscription.
    let is_subscription = queue.routing() == RoutingType::Multicast;
    // Its address would follow, with the messages that it keeps.
    let is_retroactive = router
        .store
        .address(queue.address_id())
        .is_some_and(|it| it.settings.retroactive_message_count > 0);
    queue.is_internal()
        || queue.is_unroutable()
        || queue.is_stream()
        || queue.is_paused()
        || is_retroactive
        || !queue.options().enabled
        || sessions.sharing(queue.name()) > 0
        || sessions.subscribers_of(queue.name()).next().is_some()
        || is_subscription && router.cluster.members.values().any(|it| !it.is_connected)
        || (is_recovered || queue.is_from_mirror()) && is_left_to_source(router.store, queue)
        || router.store.peer_sites().any(|it| it.is_behind())
}

/// Whether only a mirror's source may delete a queue that it may have created. The other half of a dual mirror announces a
/// queue again if it uses it, but a subscription would miss the messages in between.
fn is_left_to_source(store: &Store, queue: &Queue) -> bool {
    let sources = store.mirrors_record().map_or(&[][..], |it| &it.sources);
    let would_announce = |node: &str| {
        let contact = store
            .mirrors()
            .contacts
            .get(node)
            .zip(store.peer_site(node));
        store.is_dual_with(node)
            && contact.is_some_and(|(it, peer)| it.is_connected && it.is_ready(peer))
    };
    let is_needed = queue.is_from_mirror() || queue.routing() == RoutingType::Multicast;
    // Only Hinds are recorded as sources. An Artemis is known by the ids of its messages.
    let is_unrecorded =
        |node: &str| *node != **store.node_id() && sources.iter().all(|it| *it.0 != *node);
    sources.is_empty() && store.cluster_entries().row(RowKey::MirrorTarget).is_some()
        || origins(store.state()).any(is_unrecorded)
        || sources.iter().any(|(node, standing)| {
            *standing != Standing::TakenOver && (is_needed || !would_announce(node))
        })
}

/// Whether an address has a queue on any node, or a divert other than that of a retroactive address.
fn has_bindings(router: &Router<'_>, address: &Address) -> bool {
    let name = &address.record.name;
    !address.queues.is_empty()
        || has_remote_queues(router.cluster, name)
        || router.own.diverts.of(name).iter().any(|it| {
            it.deployment.address == *name
                && !is_retroactive(router.store.state(), &it.deployment.name)
        })
}

/// Whether an address has something that its next message would not create again.
fn has_state(store: &Store, address: &Address) -> bool {
    address.is_paused()
        || address.shut
        || address.settings.retroactive_message_count > 0
        || address.internal
        || address.record.temporary
        || store.histories().named(&address.record.name).is_some()
}
