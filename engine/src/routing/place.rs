// SPDX-License-Identifier: Apache-2.0
//! Carries out a [`Plan`]: creates what it needs, and reserves the places of the message and its copies.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::security::permissions::Permission;

use super::Router;
use super::cluster::forward::route_forwards;
use super::origin::{Origin, WhenFull};
use super::plan::groups::is_grouped;
use super::plan::naming::{Requested, Requester};
use super::plan::view::{Creation, Creator, View};
use super::plan::{
    Advances, Arrival, Copied, Hop, InHistory, NotCopied, Outcome, Plan, Planner, prepare,
};
use crate::bindings::{MissingQueue, auto_create_queue, create_broker_queue, ensure_address};
use crate::clients::session::role::Role;
use crate::flow_control::address_full::note_dropped;
use crate::incident::Incident;
use crate::keys::SessionKey;
use crate::notice::Notice;
use crate::plugin_log::log_routed;
use crate::routed::{Routed, duplicate_record};
use crate::routing::mirror::mirror_message;
use crate::store::Store;
use crate::turn::Turn;

impl Router<'_> {
    #[inline]
    pub(crate) fn view(&self) -> View<'_> {
        View::new(
            self.store,
            self.clients,
            self.pages,
            self.cluster,
            &self.own.diverts,
        )
    }

    #[inline]
    pub(super) fn view_for(&self, client: SessionKey) -> View<'_> {
        let mut view = self.view();
        view.requester = Some(Requester::Connected(client));
        view
    }

    /// The result of `decide`, after all addresses and queues that it needs have been created.
    ///
    /// # Errors
    /// Those of `decide`, or the session may not create one of them.
    pub(crate) fn decide_for<T>(
        &mut self,
        client: SessionKey,
        turn: &mut Turn<'_>,
        decide: impl Fn(&mut View<'_>) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        loop {
            let mut view = self.view_for(client);
            let result = decide(&mut view);
            let Some(creations) = view.into_creations() else {
                return result;
            };
            for creation in creations {
                self.create_for(client, creation, turn)?;
                self.follow_retroactive(turn);
            }
        }
    }

    /// Resolves an address and the routing type to use on it: the requested one, or else the address's own. Creates the
    /// address or adds the routing type if settings and permissions allow it.
    pub(crate) fn address_for_use(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<(AddressId, RoutingType), Refusal> {
        self.decide_for(SessionKey::new(from, session), turn, |view| {
            view.address_for_use(name, routing)
        })
    }

    /// The queue that an FQQN names, created if settings and permissions allow it. A new multicast queue gets `filter`.
    pub(crate) fn queue_by_fqqn(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        fqqn: &str,
        routing: Option<RoutingType>,
        filter: &str,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        self.decide_for(SessionKey::new(from, session), turn, |view| {
            view.queue_by_fqqn(fqqn, routing, filter)
        })
    }

    /// As [`Self::decide_for`], where only the broker creates.
    pub(crate) fn decide<T>(
        &mut self,
        turn: &mut Turn<'_>,
        decide: impl Fn(&mut View<'_>) -> T,
    ) -> T {
        loop {
            let mut view = self.view();
            let result = decide(&mut view);
            let Some(creations) = view.into_creations() else {
                return result;
            };
            creations.into_iter().for_each(|it| self.create(it, turn));
        }
    }

    fn create_for(
        &mut self,
        caller: SessionKey,
        creation: Creation,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        match creation {
            Creation::Address {
                name,
                routing,
                creator: Creator::Client,
            } => {
                self.clients.authorize(
                    self.store,
                    caller.connection,
                    caller.session,
                    Permission::CreateAddress,
                    &name,
                )?;
                ensure_address(
                    self.store,
                    Some(caller.connection),
                    &name,
                    &[routing],
                    true,
                    turn,
                );
            }
            Creation::Queue {
                address,
                name,
                routing,
                filter,
                creator: Creator::Client,
            } => {
                let requested = Requested {
                    address: &address,
                    name: &name,
                    routing,
                };
                self.check_queue_name(caller, requested)?;
                let id = self
                    .store
                    .addresses()
                    .id(&address)
                    .ok_or(Refusal::AddressMissing(address))?;
                auto_create_queue(
                    self.store,
                    self.clients,
                    caller,
                    MissingQueue {
                        name,
                        address: id,
                        routing,
                        filter: &filter,
                    },
                    turn,
                )?;
            }
            creation => self.create(creation, turn),
        }
        Ok(())
    }

    #[cold]
    fn create(&mut self, creation: Creation, turn: &mut Turn<'_>) {
        match creation {
            Creation::Address { name, routing, .. } => {
                ensure_address(self.store, None, &name, &[routing], true, turn);
            }
            Creation::Remote(name) => self.cluster.adopt_address(self.store, &name, turn),
            Creation::Bound(name) => {
                let id = ensure_address(
                    self.store,
                    None,
                    &name,
                    &[RoutingType::Multicast],
                    true,
                    turn,
                );
                if let Some(address) = self.store.address_mut(id) {
                    address.unused_since = Some(turn.now.wall);
                }
            }
            Creation::Queue {
                address,
                name,
                routing,
                filter,
                ..
            } => {
                // An earlier creation may have caused this one, through a divert of notifications or a retroactive address.
                let address = self.store.addresses().id(&address);
                if let Some(address) =
                    address.filter(|_| self.store.queues().named(&name).is_none())
                {
                    create_broker_queue(self.store, address, &name, routing, &filter, turn);
                }
            }
        }
        self.follow_retroactive(turn);
    }

    /// Assigns an id to a message, and plans its destinations. The plan must be placed or dropped before anything else changes.
    #[inline]
    pub(crate) fn plan(
        &mut self,
        message: Arc<Message>,
        arrival: Arrival,
        turn: &mut Turn<'_>,
    ) -> Plan {
        self.plan_onto(message, arrival, None, turn)
    }

    /// As [`Self::plan`]. With `queues`, another broker has chosen them.
    pub(crate) fn plan_onto(
        &mut self,
        mut message: Arc<Message>,
        mut arrival: Arrival,
        queues: Option<&[QueueId]>,
        turn: &mut Turn<'_>,
    ) -> Plan {
        let matches = self.own.fan_outs.take_matches(arrival.from, &message);
        let id = MessageId(self.store.new_id(turn));
        let settings = self
            .store
            .address(arrival.target.address)
            .map(|it| &*it.settings);
        let own = Arc::make_mut(&mut message);
        own.id = id;
        // Before a bridge's header is removed, because the producer's id does not count beside that.
        let duplicate = duplicate_record(self.store.settings(), own)
            .filter(|_| arrival.origin.leaves_duplicate_id());
        let named = prepare(own, id, settings, arrival, turn.now.wall);
        if (named.is_some() || !self.cluster.members.is_empty())
            && matches!(arrival.origin, Origin::Client | Origin::Federation)
            && arrival
                .from
                .is_some_and(|from| self.clients.role(from) == Role::Node)
        {
            arrival.origin = Origin::Node;
        }
        if is_grouped(self.store.settings(), &message) {
            self.cluster.check_decider();
        }
        loop {
            let mut planner = Planner::new(self.view(), turn.now);
            let first = planner.route(
                message,
                arrival,
                named.as_deref().or(queues),
                matches.as_ref(),
            );
            let Planner { view, advances, .. } = planner;
            let has_missed_cache = view.has_missed_cache.get();
            let Some(creations) = view.into_creations() else {
                if has_missed_cache {
                    cache_reach(self.store, &first);
                }
                return Plan {
                    first,
                    duplicate,
                    advances,
                };
            };
            message = first.message;
            creations.into_iter().for_each(|it| self.create(it, turn));
        }
    }

    /// Plans and places a message. The caller commits its [records](Routed::records), and then [enqueues](Routed::enqueue) it.
    #[inline]
    pub(crate) fn route(
        &mut self,
        message: Arc<Message>,
        arrival: Arrival,
        turn: &mut Turn<'_>,
    ) -> Routed {
        let plan = self.plan(message, arrival, turn);
        self.place(plan, turn)
    }

    /// Reserves the places of a plan's messages. The caller must commit their [records](Routed::records).
    #[inline]
    pub(crate) fn place(&mut self, plan: Plan, turn: &mut Turn<'_>) -> Routed {
        self.advance(&plan.advances, turn);
        let mut routed = self.place_hop(plan.first, turn);
        routed.duplicate = plan.duplicate;
        routed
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
                queue.count_filtered(*has_matched, turn.now.wall);
            }
        }
        for (id, candidates) in &advances.lookups {
            if let Some(filters) = self
                .store
                .address_mut(*id)
                .and_then(|it| it.filters.as_mut())
            {
                filters.count_lookup(candidates, turn.now.wall);
            }
        }
        if !advances.namesakes.is_empty() || !advances.groups.is_empty() {
            self.cluster.advance_namesakes(&advances.namesakes);
            self.cluster
                .assign_groups(self.store, self.pages, &advances.groups, turn);
        }
    }

    fn place_hop(&mut self, mut hop: Hop, turn: &mut Turn<'_>) -> Routed {
        let (Arrival { target, origin, .. }, mut others) = (hop.arrival, Vec::new());
        if origin.is_sent() && !self.store.plugins().is_empty() {
            let is_dead_letter = hop.copies.last().is_some_and(|it| it.divert.is_none());
            log_routed(
                self.store,
                hop.message.id,
                !is_dead_letter && hop.has_destination(),
                turn,
            );
        }
        for copy in std::mem::take(&mut hop.copies) {
            others.extend(self.place_copy(copy, turn));
        }
        if !hop.nodes.is_empty() {
            let nodes = std::mem::take(&mut hop.nodes);
            route_forwards(
                self,
                &hop.message,
                hop.arrival,
                nodes,
                hop.scheduled,
                &mut others,
                turn,
            );
        }
        let history = match hop.history {
            InHistory::No => None,
            InHistory::Archived | InHistory::Stream => {
                self.pages.history_place(self.store, target.address, turn)
            }
        };
        count(self.store, &hop, history.is_some(), turn);
        if self.store.mirrors().is_on() && origin.is_mirrored() {
            mirror_message(
                self.store,
                self.pages,
                &hop,
                history.is_some(),
                &mut others,
                turn,
            );
        }
        let mut chosen = hop.queues;
        chosen.is_moved = origin.when_full() == WhenFull::Page;
        chosen.leave_out_settled(self.store.queues());
        chosen.stage(self.store);
        Routed {
            paged: chosen.take_paged(self.store, turn),
            message: hop.message,
            logged: chosen.logged,
            volatile: chosen.volatile,
            scheduled: hop.scheduled,
            attempts: 0,
            duplicate: None,
            history,
            diverted: others,
        }
    }

    fn place_copy(&mut self, copy: Copied, turn: &mut Turn<'_>) -> Option<Routed> {
        match copy.hop {
            Ok(hop) => return Some(self.place_hop(hop, turn)),
            Err(NotCopied::Missing(routing)) => {
                let address = self.store.addresses().id(split_fqqn(&copy.to).0)?;
                note_unrouted(self.store, address, routing, false, turn);
            }
            Err(NotCopied::Passed) => {}
            Err(NotCopied::Full(address)) => {
                note_dropped(self.store, address, Some(self.store.fill(address)), turn)
            }
        }
        None
    }
}

/// Lets the next plans for these addresses find their queues at once.
#[cold]
fn cache_reach(store: &mut Store, hop: &Hop) {
    store.reach(hop.arrival.target.address);
    for copy in hop.copies.iter().filter_map(|it| it.hop.as_ref().ok()) {
        cache_reach(store, copy);
    }
}

/// Counts a message at its address. `is_kept`: a history has it.
#[inline]
fn count(store: &mut Store, hop: &Hop, is_kept: bool, turn: &mut Turn<'_>) {
    let id = hop.arrival.target.address;
    if hop.is_taken {
        store.count_incident(id, Incident::Diverted, turn.now.wall);
    }
    match hop.outcome {
        Outcome::Placed => store
            .address_mut(id)
            .into_iter()
            .for_each(|it| it.routed += 1),
        Outcome::Dropped => note_dropped(store, id, Some(store.fill(id)), turn),
        Outcome::NoDestination => {
            let is_expected = is_kept || hop.message.published.is_some();
            note_unrouted(store, id, hop.arrival.routing, is_expected, turn);
        }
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
    store.count_incident(id, Incident::Unrouted, turn.now.wall);
    let notifications = &store.settings().management.notification_address;
    let is_notification = store
        .address(id)
        .is_some_and(|it| it.record.name == *notifications);
    let Some(address) = store.address_mut(id) else {
        return;
    };
    address.unrouted += 1;
    address.last_unrouted = Some((turn.now.wall, routing));
    let is_topic = address.record.auto_created && routing == Some(RoutingType::Multicast);

    let is_expected = is_expected || is_topic || is_notification || address.record.temporary;
    if address.unrouted == 1 && !is_expected {
        turn.notices.push(Notice::Unrouted {
            address: address.record.name.clone(),
        });
    }
}
