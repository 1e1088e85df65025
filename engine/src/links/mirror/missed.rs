// SPDX-License-Identifier: Apache-2.0
//! Gives a mirrored publication to the subscriptions that its source did not know, because the source had not caught up.
//!
//! The copy is this site's own message, so the mirror back carries it to the source like any other.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorEvent, Traits, filter_selects};

use super::Applied;
use crate::bindings::ensure_address;
use crate::routing::Target;
use crate::routing::missed::Candidate;
use crate::routing::origin::Origin;
use crate::routing::plan::choose::takes;
use crate::routing::plan::{Arrival, Given};
use crate::store::commit::Change;
use crate::store::duplicate_id::is_duplicate;
use crate::store::mirrors::Source;
use crate::store::mirrors::subscriptions::KnownSubscriptions;
use crate::turn::Turn;

impl Applied<'_> {
    /// Adds the copy to a change, if a subscription has missed the message.
    pub(super) fn give_to_missed(
        &mut self,
        event: &MirrorEvent<'_>,
        message: &Message,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        let Some(mut known) = KnownSubscriptions::of(event) else {
            return;
        };
        let store = &mut *self.router.store;
        // A producer has sent it to this site before.
        if event.has(Traits::DUPLICATE_ID) && is_duplicate(store.state(), message) {
            return;
        }
        known.has_lost_data |= !store.trusts(event);
        let name = Arc::from(split_fqqn(event.address).0);
        if store.addresses().id(&name).is_none()
            && self
                .router
                .cluster
                .bindings
                .matching_queues(&name)
                .next()
                .is_some()
        {
            ensure_address(
                store,
                self.cause,
                &name,
                &[RoutingType::Multicast],
                true,
                turn,
            );
        }
        let Some(address) = store.addresses().id(&name) else {
            return;
        };
        let queues = self.missed_queues(event.via, address, message, &known);
        if queues.is_empty() {
            return;
        }
        let copy = Message {
            properties: message
                .properties
                .without_forwarding_headers()
                .without(&[])
                .finish(),
            ..message.clone()
        };
        let arrival = Arrival::of(Target::address(address), Origin::Missed);
        let plan = self
            .router
            .plan_accepted(copy.into(), arrival, Given::queues(&queues), turn);
        self.router.place(plan, change, turn);
    }

    /// One local queue or remote binding for each durable subscription that accepts the message, and that the source lacked.
    fn missed_queues(
        &mut self,
        source: &str,
        address: AddressId,
        message: &Message,
        known: &KnownSubscriptions,
    ) -> Vec<QueueId> {
        let store = &*self.router.store;
        // The mirror may not have reached the new node id of an empty source yet.
        let is_dual = |it: &&Source| {
            it.target
                .as_ref()
                .and_then(|it| store.peer_site(it))
                .is_some_and(|it| it.is_dual)
        };
        let Some(back) = store.mirrors().back_to(source).or_else(|| {
            store
                .mirrors()
                .sources
                .iter()
                .find(is_dual)
                .filter(|_| known.has_lost_data)
        }) else {
            return Vec::new();
        };
        // An intact source has deleted any other, or has created it later, and the mirror of that node is early or late.
        let is_missed = |id: QueueId, is_from_mirror: bool| {
            known.has_lost_data || id.0 > known.received && !is_from_mirror
        };
        let (filter, multicast) = (
            back.settings.address_filter.clone(),
            Some(RoutingType::Multicast),
        );
        (self.router).missed_subscriptions(address, message, &known.names, |router, candidate| {
            let counts = match candidate {
                Candidate::Local(it) => {
                    it.is_durable()
                        && router.store.is_mirrored(it)
                        && is_missed(it.id(), it.is_from_mirror())
                        && takes(router.clients, it, message, multicast, None)
                }
                Candidate::Remote(id, it) => !it.is_volatile() && is_missed(id, it.is_from_mirror),
            };
            counts && filter_selects(&filter, candidate.names().0)
        })
    }
}
