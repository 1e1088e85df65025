// SPDX-License-Identifier: Apache-2.0
//! Runs the [planner](super::plan), and creates the addresses and queues that a decision needs before it is made again.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::security::permissions::Permission;

use super::origin::{Custody, Duplicates, Origin};
use super::plan::admission::Refused;
use super::plan::groups::is_grouped;
use super::plan::naming::{Requested, Requester};
use super::plan::view::{Creation, Creator, View};
use super::plan::{Arrival, Given, Hop, Plan, Planner, prepare};
use super::{Router, Target};
use crate::bindings::{MissingQueue, auto_create_queue, create_broker_queue, ensure_address};
use crate::keys::SessionKey;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::duplicate_id::duplicate_record;
use crate::turn::Turn;

impl Router<'_> {
    /// Assigns an id to a message, and decides what becomes of it. The plan must be placed or dropped before anything else changes.
    ///
    /// # Errors
    /// The plan is not [admitted](super::plan::admission).
    #[inline]
    pub(crate) fn plan(
        &mut self,
        message: Arc<Message>,
        arrival: Arrival,
        given: Given<'_>,
        turn: &mut Turn<'_>,
    ) -> Result<Plan, Refused> {
        let plan = self.compute_plan(message, arrival, given, turn);
        self.admit(&plan).map(|()| plan)
    }

    /// The second half of [`Router::plan`]. A send calls the halves itself, which saves two copies of its plan.
    #[inline]
    pub(super) fn admit(&mut self, plan: &Plan) -> Result<(), Refused> {
        let result = self.view().admit(&plan.first);
        result.inspect_err(|_| self.store.spend_each(plan.advances.work))
    }

    /// [`Router::plan`] for a message in the [broker's custody](Custody::Broker).
    #[inline]
    pub(crate) fn plan_accepted(
        &mut self,
        message: Arc<Message>,
        arrival: Arrival,
        given: Given<'_>,
        turn: &mut Turn<'_>,
    ) -> Plan {
        debug_assert_eq!(arrival.custody, Custody::Broker);
        self.compute_plan(message, arrival, given, turn)
    }

    /// Plans a message that the broker has made.
    pub(crate) fn plan_own(
        &mut self,
        message: Message,
        target: Target,
        turn: &mut Turn<'_>,
    ) -> Plan {
        self.plan_accepted(
            message.into(),
            Arrival::of(target, Origin::Broker),
            Given::default(),
            turn,
        )
    }

    /// The first half of [`Router::plan`].
    pub(super) fn compute_plan(
        &mut self,
        mut message: Arc<Message>,
        arrival: Arrival,
        given: Given<'_>,
        turn: &mut Turn<'_>,
    ) -> Plan {
        let id = MessageId(self.store.new_id(turn));
        let settings = self
            .store
            .address(arrival.target.address)
            .map(|it| &*it.settings);
        let own = Arc::make_mut(&mut message);
        own.id = id;
        // Before a bridge's header is removed, because the producer's id does not count beside that.
        let mut duplicate = duplicate_record(self.store.settings(), own)
            .filter(|_| arrival.duplicates != Duplicates::Ignore);
        let named = prepare(own, id, settings, arrival, turn.wall());
        let given = Given {
            queues: given.queues.or(named.as_deref()),
            ..given
        };
        if is_grouped(self.store.settings(), &message) {
            self.cluster.check_decider();
        }
        loop {
            let mut planner = Planner::new(self.view(), turn.now);
            let first = planner.plan(message, arrival, duplicate.as_ref(), given);
            let Planner { view, advances, .. } = planner;
            let has_missed_cache = view.has_missed_cache.get();
            let Some(creations) = view.into_creations() else {
                if has_missed_cache {
                    cache_reach(self.store, &first);
                }
                return Plan {
                    first,
                    duplicate,
                    attempts: 0,
                    advances,
                };
            };
            message = first.message;
            for creation in creations {
                self.create(creation, given.via, turn);
            }
            // The journal now has higher ids than the message's, which a commit does not allow.
            let id = MessageId(self.store.new_id(turn));
            Arc::make_mut(&mut message).id = id;
            if let Some(seen) = &mut duplicate {
                seen.record.sequence = id.0;
            }
        }
    }

    #[inline]
    pub(crate) fn view(&self) -> View<'_> {
        View::new(
            self.store,
            self.clients,
            self.pages,
            self.cluster,
            self.flow,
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
        via: Option<&str>,
        turn: &mut Turn<'_>,
        decide: impl Fn(&mut View<'_>) -> T,
    ) -> T {
        loop {
            let mut view = self.view();
            let result = decide(&mut view);
            let Some(creations) = view.into_creations() else {
                return result;
            };
            creations
                .into_iter()
                .for_each(|it| self.create(it, via, turn));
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
            creation => self.create(creation, None, turn),
        }
        Ok(())
    }

    #[cold]
    fn create(&mut self, creation: Creation, via: Option<&str>, turn: &mut Turn<'_>) {
        let cause = Cause {
            via,
            ..Cause::default()
        };
        match creation {
            Creation::Address { name, routing, .. } => {
                ensure_address(self.store, cause, &name, &[routing], true, turn);
            }
            Creation::Remote(name) => self.cluster.adopt_address(self.store, &name, turn),
            Creation::Bound(name) => {
                let id = ensure_address(
                    self.store,
                    cause,
                    &name,
                    &[RoutingType::Multicast],
                    true,
                    turn,
                );
                if let Some(address) = self.store.address_mut(id) {
                    address.note_unused(turn.now);
                }
            }
            Creation::Queue {
                address,
                name,
                routing,
                filter,
                ..
            } => {
                if let Some(address) = self.store.addresses().id(&address) {
                    create_broker_queue(self.store, cause, address, &name, routing, &filter, turn);
                }
            }
        }
        self.follow_retroactive(turn);
    }
}

/// Lets the next plans for these addresses find their queues at once.
#[cold]
fn cache_reach(store: &mut Store, hop: &Hop) {
    store
        .addresses_mut()
        .matching_queues(hop.arrival.target.address);
    for copy in hop.next_hops() {
        cache_reach(store, copy);
    }
}
