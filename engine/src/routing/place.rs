// SPDX-License-Identifier: Apache-2.0
//! Turns an admitted [`Plan`] into the placements of a [`Change`], and applies its back-pressure.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId};
use hind_model::site::mirror::Traits;

use super::Router;
use super::cluster::forward::route_forwards;
use super::origin::{Origin, Recorded, WhenFull};
use super::plan::{Advances, Arrival, Hop, InHistory, NotCopied, Outcome, Plan, is_read_as_stream};
use crate::address::full_policy::Admission;
use crate::cluster::split::Recipients;
use crate::flow_control::address_full::note_dropped;
use crate::incident::Incident;
use crate::notice::Notice;
use crate::plugin_log::log_routed;
use crate::store::Store;
use crate::store::chosen::Chosen;
use crate::store::commit::Change;
use crate::store::commit::mirror_send::MirroredSend;
use crate::store::commit::placement::{Placement, Release, WhenPaged};
use crate::store::duplicate_id::SeenId;
use crate::store::mirrors::origin_hash;
use crate::store::received_sends::SendId;
use crate::turn::Turn;

impl Router<'_> {
    /// Adds the leaves of a plan to a change, which must be committed. The round robins advance, so that a further plan for the same
    /// change follows this one.
    #[inline]
    pub(crate) fn place(&mut self, mut plan: Plan, change: &mut Change<'_>, turn: &mut Turn<'_>) {
        self.place_leaves(&mut plan, change, turn);
    }

    /// [`Router::place`] without a copy of the plan, which is left without its queues.
    #[inline]
    pub(super) fn place_leaves(
        &mut self,
        plan: &mut Plan,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        turn.storage.join_units(true);
        self.advance(&plan.advances, turn);
        self.place_hop(
            &mut plan.first,
            plan.duplicate.take(),
            plan.attempts,
            change,
            turn,
        );
    }

    /// Commits a change with one more plan.
    #[inline]
    pub(crate) fn commit(&mut self, plan: Plan, mut change: Change<'_>, turn: &mut Turn<'_>) {
        self.place(plan, &mut change, turn);
        self.store.commit(&mut change, turn);
    }

    /// Blocks a producer for the limits that its plan has met. The message itself is stored.
    pub(super) fn hold_back(&mut self, from: ConnectionId, hop: &Hop, turn: &mut Turn<'_>) {
        let address = hop.arrival.target.address;
        if hop.limits.disk == Admission::Block {
            self.flow
                .block_for_disk(self.store.state(), self.clients, from, address, turn);
        }
        match hop.limits.address {
            Admission::Accept => {
                self.pages
                    .wait_for_pages(self.store, self.clients, from, address, turn)
            }
            Admission::Block => self
                .flow
                .block(self.store, self.clients, from, address, turn),
            Admission::Drop | Admission::Refuse => {}
        }
        for next in hop.next_hops() {
            self.hold_back(from, next, turn);
        }
    }

    /// Blocks a connection while the disk lags behind the pages of these queues.
    pub(crate) fn wait_for_pages(
        &mut self,
        from: ConnectionId,
        queues: &Chosen,
        turn: &mut Turn<'_>,
    ) {
        for address in &queues.addresses {
            self.pages
                .wait_for_pages(self.store, self.clients, from, *address, turn);
        }
    }

    #[inline]
    fn advance(&mut self, advances: &Advances, turn: &mut Turn<'_>) {
        for _ in 0..advances.ids {
            self.store.new_id(turn);
        }
        self.store.spend_each(advances.work);
        self.own.diverts.next = advances.divert;
        for (id, position) in &advances.anycast {
            if let Some(address) = self.store.address_mut(*id) {
                address.next_anycast = *position;
            }
        }
        for (id, has_matched) in &advances.filters {
            if let Some(queue) = self.store.queue_mut(*id) {
                queue.count_filtered(*has_matched, turn.now.monotonic);
            }
        }
        for (id, candidates) in &advances.lookups {
            if let Some(filters) = self
                .store
                .address_mut(*id)
                .and_then(|it| it.filters.as_mut())
            {
                filters.count_lookup(candidates, turn.now.monotonic);
            }
        }
        if !advances.namesakes.is_empty() || !advances.groups.is_empty() {
            self.cluster.advance_namesakes(&advances.namesakes);
            // A proposal is a message with a commit of its own.
            turn.storage.hold_unit(true);
            self.cluster
                .assign_groups(self.store, &advances.groups, turn);
            turn.storage.hold_unit(false);
        }
    }

    /// See [`Placement::known_subscriptions`]. `None` unless the hop is a durable message for all subscriptions of its address.
    /// Only queues with at least this precedence count.
    #[cold]
    fn known_subscriptions(&mut self, hop: &Hop, least: i64) -> Option<Box<[u64]>> {
        let Arrival {
            target,
            origin,
            routing,
            ..
        } = hop.arrival;
        let address = &self.store.address(target.address)?.record;
        let is_topic = routing.map_or(address.multicast || !address.anycast, |it| {
            it == RoutingType::Multicast
        });
        if !is_topic
            || !hop.message.durable
            || !origin.is_balanced()
            || hop.is_exact
            || hop.is_taken
        {
            return None;
        }
        let bindings = &self.cluster.bindings;
        let remote = (bindings.matching_queues(&address.name))
            .filter(|(_, all)| bindings.of(all).any(|it| it.announced.precedence >= least));
        let mut names = Vec::from_iter(remote.map(|(key, _)| origin_hash(&key.1)));
        let local = self.store.addresses_mut().matching_queues(target.address);
        let local = (local.iter().filter_map(|id| self.store.queue(*id)))
            .filter(|it| self.cluster.precedence_of(it.record()) >= least);
        names.extend(local.map(|it| origin_hash(it.name())));
        names.sort_unstable();
        self.store.spend_each(names.len());
        Some(names.into())
    }

    /// Remembers a send on this node, and passes its id on to the others. The reply to a repetition waits for the original.
    #[cold]
    fn place_send_id(
        &mut self,
        id: SendId,
        hop: &mut Hop,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        change.write_first(
            self.store
                .remember_send(id, &hop.message, &hop.queues, turn),
        );
        hop.nodes.set_send_id(id);
        if hop.is_repeated {
            self.store.addresses_mut().count_incident(
                hop.arrival.target.address,
                Incident::Duplicate,
                turn.now.monotonic,
            );
            if let Some(client) = change.cause().client {
                self.store.wait_for_original(client, turn);
            }
        }
    }

    fn place_hop(
        &mut self,
        hop: &mut Hop,
        duplicate: Option<SeenId>,
        attempts: u32,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        let Arrival { target, origin, .. } = hop.arrival;
        let history = match hop.history {
            InHistory::No => None,
            InHistory::Archived | InHistory::Stream => {
                self.pages.history_place(self.store, target.address, turn)
            }
        };
        count(self.store, hop, history.is_some(), turn);
        if let Some(id) = hop.send_id.take() {
            self.place_send_id(*id, hop, change, turn);
        }
        if !hop.is_ignored() {
            if origin.is_sent() && !self.store.plugins().is_empty() {
                let has_queue = hop.outcome == Outcome::Placed && hop.dead_letter().is_none();
                log_routed(self.store, hop.message.id, has_queue, turn);
            }
            let mut placement =
                Placement::new(Arc::clone(&hop.message), std::mem::take(&mut hop.queues));
            if self.store.mirrors().is_on() && origin.is_mirrored() {
                placement.mirrored = Some(mirrored(self.store, hop, history.is_some()));
                if self.store.mirrors().may_lack_subscriptions() {
                    placement.known_subscriptions = self.known_subscriptions(hop, i64::MIN);
                }
            }
            if origin.when_full() == WhenFull::Page {
                placement.paging = WhenPaged::WhenFull;
            }
            if hop.is_gradual {
                placement.release = Release::Gradual;
            }
            (placement.scheduled, placement.attempts) = (hop.scheduled, attempts);
            (placement.duplicate, placement.history) = (duplicate, history);
            placement.may_be_staged = true;
            change.place(placement);
            // In a split brain, a session that has left its queue may have gone to the other broker.
            if self.cluster.split.keeps_publications()
                && let least = if self.cluster.split.is_possible() {
                    0
                } else {
                    i64::MIN
                }
                && let Some(known) = self.known_subscriptions(hop, least)
            {
                change.place_all(self.keep(&hop.message, &Recipients::AllBut(known), turn));
            }
        }
        for copy in &mut hop.copies {
            match &mut copy.hop {
                Ok(next) => self.place_hop(next, None, 0, change, turn),
                Err(NotCopied::Missing(routing)) => {
                    if let Some(address) = self.store.addresses().id(split_fqqn(&copy.to).0) {
                        note_unrouted(self.store, address, *routing, false, turn);
                    }
                }
                Err(NotCopied::Passed) => {}
            }
        }
        if !hop.nodes.is_empty() {
            let nodes = std::mem::take(&mut hop.nodes);
            route_forwards(
                self,
                &hop.message,
                hop.arrival,
                nodes,
                hop.scheduled,
                change,
                turn,
            );
        }
    }
}

/// `is_recorded`: the history of the address gets the message.
fn mirrored(store: &Store, hop: &Hop, is_recorded: bool) -> MirroredSend {
    let Arrival { target, origin, .. } = hop.arrival;
    // Another node's message can be a part of a send. With its id, a target would discard a repetition of the whole.
    let has_id = origin.leaves_duplicate_id() && origin != Origin::Node;
    MirroredSend {
        address: target.address,
        is_exact: hop.is_exact,
        is_original: origin == Origin::Client,
        is_diverted: origin == Origin::Diverted,
        is_missed_copy: origin == Origin::Missed,
        is_for_history: hop.history == InHistory::Stream
            || is_recorded && is_read_as_stream(store, split_fqqn(&hop.message.address).0),
        traits: Traits::default()
            .with(Traits::UNRECORDED, origin.recorded() == Recorded::Never)
            .with(Traits::DUPLICATE_ID, has_id),
    }
}

/// Counts a message at its address. As in Artemis, a diverted message counts as routed. `is_kept`: a history has the message.
#[inline]
pub(super) fn count(store: &mut Store, hop: &Hop, is_kept: bool, turn: &mut Turn<'_>) {
    let id = hop.arrival.target.address;
    if hop.is_taken {
        store
            .addresses_mut()
            .count_incident(id, Incident::Diverted, turn.now.monotonic);
    }
    let is_diverted = || {
        hop.copies
            .iter()
            .any(|it| it.divert.is_some() && it.hop.is_ok())
    };
    if hop.outcome == Outcome::Duplicate {
        store
            .addresses_mut()
            .count_incident(id, Incident::Duplicate, turn.now.monotonic);
    } else if hop.is_dropped {
        let fill = (hop.limits.disk != Admission::Drop).then(|| store.fill(id));
        note_dropped(store, id, fill, turn);
    } else if hop.outcome == Outcome::Placed && hop.dead_letter().is_none() || is_diverted() {
        store
            .address_mut(id)
            .into_iter()
            .for_each(|it| it.routed += 1);
    } else {
        let is_expected = is_kept || hop.message.published.is_some();
        note_unrouted(store, id, hop.arrival.routing, is_expected, turn);
    }
}

/// Counts a message that reached no queue, and logs the first of an address, unless subscribers are expected to come and go:
/// on temporary addresses, and auto-created addresses that the sender names as a topic. A late reply to a deleted temporary
/// topic is among the last. `is_expected`: the message is from MQTT, or a history keeps it.
pub(crate) fn note_unrouted(
    store: &mut Store,
    id: AddressId,
    routing: Option<RoutingType>,
    is_expected: bool,
    turn: &mut Turn<'_>,
) {
    store
        .addresses_mut()
        .count_incident(id, Incident::Unrouted, turn.now.monotonic);
    let notifications = &store.settings().management.notification_address;
    let is_notification = store
        .address(id)
        .is_some_and(|it| it.record.name == *notifications);
    let Some(address) = store.address_mut(id) else {
        return;
    };
    address.unrouted += 1;
    address.last_unrouted = Some((turn.now.monotonic, routing));
    let is_topic = address.record.auto_created && routing == Some(RoutingType::Multicast);

    let is_expected = is_expected || is_topic || is_notification || address.record.temporary;
    if address.unrouted == 1 && !is_expected {
        turn.notices.push(Notice::Unrouted {
            address: address.record.name.clone(),
        });
    }
}
