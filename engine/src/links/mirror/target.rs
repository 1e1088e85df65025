// SPDX-License-Identifier: Apache-2.0
//! Stores the messages of a mirror on the queues that the source has chosen. Those for the broker's own addresses are ignored.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId};
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorEvent, MirrorId, Traits};
use smallvec::SmallVec;

use super::Applied;
use super::conflict::Conflict;
use super::locator::{Located, Locator, Purpose};
use super::mqtt::apply_retained;
use super::removal::{Location, is_held, remove_at, take_early};
use crate::bindings::{check_new_binding, ensure_address};
use crate::fate::Fate;
use crate::links::mirror::duplicates::remember_event;
use crate::paging::history::history_settings;
use crate::queue::Queue;
use crate::routing::Target;
use crate::routing::origin::{Duplicates, Origin};
use crate::routing::plan::{Arrival, Given, InHistory, is_read_as_stream};
use crate::store::chosen::Named;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::store::duplicate_id::is_duplicate;
use crate::store::mirrors::sent_to::SentTo;
use crate::store::own_address::is_announced;
use crate::turn::{Turn, Unit};

/// The queues that have a message, each with its id and its place there.
type Holders = SmallVec<[Location; 1]>;

/// What this broker has of an arriving message.
#[derive(Default)]
pub(super) struct Copies {
    holders: Holders,
    conflict: Conflict,
    /// Set by [`Applied::store`] if it has placed the message: the losers of its conflict.
    pub conceded: Vec<(Location, u64)>,
}

/// A mirrored message with its address here, and its queues if the source has named them.
struct AddressedCopy {
    message: Message,
    address: AddressId,
    named: Option<Named>,
    conflict: Conflict,
}

impl Applied<'_> {
    /// `None` if a page must be read first.
    pub(super) fn find_copies(
        &mut self,
        locator: &mut Locator,
        event: &MirrorEvent<'_>,
        message: &Message,
        turn: &mut Turn<'_>,
    ) -> Option<Copies> {
        Some(Copies {
            holders: self.find_holders(locator, event, turn)?,
            conflict: self.find_conflict(locator, event, message, turn)?,
            conceded: Vec::new(),
        })
    }

    /// The queues that an event names and that have its message already; `None` if a page must be read first.
    fn find_holders(
        &mut self,
        locator: &mut Locator,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<Holders> {
        let (wanted, mut holders) = (
            MirrorId {
                origin: event.origin,
                id: event.id,
            },
            Holders::new(),
        );
        // The source knows that it is missing, and it may have another copy with that identity.
        if event.has(Traits::REPAIRED) && !event.is_given_back() {
            return Some(holders);
        }
        for queue in self.named_queues(event).into_iter().flatten() {
            let store = &mut *self.router.store;
            let of = store.queue(queue);
            match of.and_then(|it| it.entry(it.find_mirrored(wanted, store.node_id())?)) {
                Some(entry) => holders.push(Location {
                    queue,
                    message: entry.message.id,
                    place: entry.paged,
                }),
                None if event.has(Traits::REPEATED) || event.has(Traits::MOVED) => {
                    match locator.locate(store, self.depager, queue, wanted, Purpose::Look, turn) {
                        Located::At(message, place, _) => holders.push(Location {
                            queue,
                            message,
                            place: Some(place),
                        }),
                        Located::Reading => return None,
                        Located::Nowhere => {}
                    }
                }
                None => {}
            }
        }
        Some(holders)
    }

    /// Applies the event of a message. Returns whether a queue had to be created for it.
    ///
    /// # Errors
    /// It cannot be stored.
    pub(super) fn store(
        &mut self,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        mut message: Message,
        copies: &mut Copies,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let name = split_fqqn(event.address).0;
        let is_void_deletion = event.has(Traits::RETAINED)
            && message.body.is_empty()
            && !self.router.store.trusts(event);
        let is_wanted = !is_void_deletion
            && (**self.router.store.node_id() != *event.origin || event.is_given_back())
            && is_announced(self.router.store.settings(), name);
        let Some(unit) = is_wanted
            .then(|| remember_event(self.router.store, event, turn))
            .flatten()
        else {
            self.router.store.wait_for_everything(from, turn);
            return Ok(false);
        };
        let known = self.router.store.addresses().named(event.address);
        message.address =
            known.map_or_else(|| event.address.into(), |it| Arc::clone(&it.record.name));
        if event.has(Traits::RETAINED) {
            return apply_retained(
                &mut self.router,
                self.cause.awaited_by(from),
                message,
                unit,
                turn,
            )
            .map(|()| false);
        }
        let is_moved = event.has(Traits::MOVED);
        let has_created = !is_moved && self.provide_queues(from, event, turn)?;
        let address = self.address_for(name, turn)?;
        let is_missed_copy = event.is_only_for_missed_subscriptions();
        if event.is_only_for_history() && event.extension.is_some() && !is_missed_copy {
            self.check_history(name, address)?;
        }
        let Copies {
            mut holders,
            mut conflict,
            ..
        } = std::mem::take(copies);
        holders.retain(|it| !(is_moved && is_held(self.router.store, it.queue, it.message)));
        let mut named = self.named_queues(event);
        named.iter_mut().for_each(|all| {
            all.retain(|queue| holders.iter().any(|it| it.queue == *queue) == is_moved)
        });
        let is_needless =
            (is_moved || !holders.is_empty()) && named.as_ref().is_none_or(|it| it.is_empty());
        let mut change = Change::new(self.cause.awaited_by(from), message.durable);
        change.write_first(unit);
        self.give_to_missed(event, &message, &mut change, turn);
        let Some(address) = address.filter(|_| !is_needless && !is_missed_copy) else {
            self.router.store.commit(&mut change, turn);
            self.router.store.wait_for_everything(from, turn);
            return Ok(has_created);
        };

        for holder in holders.into_iter().filter(|_| is_moved) {
            let identity = MirrorId {
                origin: event.origin,
                id: event.id,
            };
            remove_at(
                self.router.store,
                holder,
                identity,
                Fate::Reprioritised,
                &mut change,
            );
        }
        copies.conceded = std::mem::take(&mut conflict.conceded);
        let copy = AddressedCopy {
            message,
            address,
            named,
            conflict,
        };
        self.place(from, event, copy, change, turn);
        Ok(has_created)
    }

    /// Refuses a message that is only for a history, if this broker would keep nothing of its address.
    fn check_history(&self, name: &str, address: Option<AddressId>) -> Result<(), Refusal> {
        let store = &*self.router.store;
        let mut queues = address
            .and_then(|it| store.address(it))
            .into_iter()
            .flat_map(|it| &it.queues)
            .filter_map(|it| store.queue(*it));
        match history_settings(store.settings(), name).enabled
            || queues.any(|it| store.is_mirrored(it))
        {
            true => Ok(()),
            false => Err(Refusal::InvalidStream(format!(
                "the mirror's source keeps a history of {name}, and its target does not; enable the history at the target, or exclude the address with address-filter"
            ))),
        }
    }

    fn place(
        &mut self,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        copy: AddressedCopy,
        mut change: Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        let AddressedCopy {
            mut message,
            address,
            named,
            mut conflict,
        } = copy;
        let identity = MirrorId {
            origin: event.origin,
            id: event.id,
        };
        message.properties = identity.on(&message.properties.without_forwarding_headers());
        self.router.store.adopt_rank(event, &mut message, turn);
        let routing = self.routing_of(&message, address);
        let origin = if event.has(Traits::UNRECORDED) {
            Origin::MirrorCopy
        } else {
            Origin::Mirror
        };
        let mut arrival = Arrival {
            routing,
            from: Some(from),
            ..Arrival::of(Target::address(address), origin)
        };
        if event.has(Traits::DUPLICATE_ID) && !is_duplicate(self.router.store.state(), &message) {
            arrival.duplicates = Duplicates::Remember;
        }
        let given = Given {
            queues: named.as_deref(),
            ..Given::default()
        };
        let mut plan = self
            .router
            .plan_accepted(message.into(), arrival, given, turn);
        if plan.duplicate.is_none() {
            let copy = plan.first.message.id;
            plan.duplicate = SentTo::of(event).and_then(|it| it.seen_with(self.router.store, copy));
        }
        // A subscriber at this site must not keep a non-durable message out of a stream.
        if plan.first.history == InHistory::No
            && origin == Origin::Mirror
            && event.is_only_for_history()
        {
            plan.first.history = InHistory::Archived;
        }
        let mut unit = Unit::new();
        for (queue, fate) in take_early(
            self.router.store,
            identity,
            &mut plan.first.queues,
            &mut unit,
        ) {
            change.remove(Removal::Early(queue, Arc::clone(&plan.first.message), fate));
        }
        change.write_first(unit);
        self.router.wait_for_pages(from, &plan.first.queues, turn);
        let discarded = conflict
            .settle(&mut plan.first.queues)
            .then(|| Arc::clone(&plan.first.message));
        self.router.commit(plan, change, turn);
        if let Some(message) = discarded {
            conflict.report(self.router.store, address, &message, turn);
        }
    }

    /// The address of a message. A missing one is created for the queues of wildcard addresses, or for its stream.
    fn address_for(
        &mut self,
        name: &str,
        turn: &mut Turn<'_>,
    ) -> Result<Option<AddressId>, Refusal> {
        let addresses = self.router.store.addresses();
        let is_stream = || {
            history_settings(self.router.store.settings(), name).enabled
                && is_read_as_stream(self.router.store, name)
        };
        if addresses.id(name).is_none() && (addresses.has_queues_for(name) || is_stream()) {
            check_new_binding(self.router.store, name)?;
            ensure_address(
                self.router.store,
                self.cause,
                &name.into(),
                &[RoutingType::Multicast],
                true,
                turn,
            );
        }
        Ok(self.router.store.addresses().id(name))
    }

    /// The mirrored queues that an event names; `None` if it leaves the choice to the address.
    pub(super) fn named_queues(&mut self, event: &MirrorEvent<'_>) -> Option<Named> {
        let (name, qualified) = split_fqqn(event.address);
        let names = match event.queues.is_empty() {
            true => qualified.as_slice(),
            false => &event.queues,
        };
        self.router.store.spend_each(names.len());
        let queues = names
            .iter()
            .filter_map(|it| self.router.store.queues().named(it));
        let queues = queues.filter(|it| {
            let of = it.address_name();
            self.router.store.is_mirrored(it)
                && (**of == *name || self.router.store.settings().wildcard.matches(of, name))
        });
        let mut ids = Named::from_iter(queues.map(Queue::id));
        ids.sort_unstable();
        ids.dedup();
        (!names.is_empty()).then_some(ids)
    }

    /// The routing type that the producer has asked for, if the address has both.
    fn routing_of(&self, message: &Message, address: AddressId) -> Option<RoutingType> {
        let record = &self.router.store.address(address)?.record;
        let asked = (record.anycast && record.multicast).then(|| message.asked_routing())??;
        Some(if asked == 0 {
            RoutingType::Multicast
        } else {
            RoutingType::Anycast
        })
    }
}
