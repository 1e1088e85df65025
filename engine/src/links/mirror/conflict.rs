// SPDX-License-Identifier: Apache-2.0
//! Keeps one of two messages with the same duplicate id, which the halves of a dual mirror have accepted independently.
//!
//! Both sites rank the two [claims](crate::store::mirrors::claims) alike: the later one wins, because its site is the one that the
//! clients have moved to. Each site removes the loser, and mirrors that. The winner is removed only by the loser's origin, and only
//! from a queue that had the loser and has finished with it. So no order of events discards both.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorEvent, MirrorId, Traits};

use super::Applied;
use super::locator::{Located, Locator, Purpose};
use super::removal::Location;
use crate::fate::{Counter, Fate};
use crate::incident::Incident;
use crate::store::Store;
use crate::store::chosen::Chosen;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::store::duplicate_id::duplicate_id;
use crate::store::mirrors::claims::ClaimPart;
use crate::turn::Turn;

/// What becomes of an arriving message, and of this broker's message with the same duplicate id.
#[derive(Debug, Default)]
pub(super) struct Conflict {
    /// The queues that do not get the arriving message.
    refusing: Vec<QueueId>,
    /// Where the own message is to be removed, and its id at other sites.
    pub conceded: Vec<(Location, u64)>,
}

/// This broker's side of a conflict.
struct Own {
    /// The queues that got its message or a divert's copy, each with that one's id.
    routes: Vec<(QueueId, u64)>,
    wins: bool,
}

impl Own {
    fn against(store: &Store, event: &MirrorEvent<'_>, message: &Message) -> Option<Self> {
        let theirs = ClaimPart::of(event)
            .filter(|_| event.origin == event.via && !event.has(Traits::MOVED))?;
        let (own, routes) = store.claim(theirs.address, &duplicate_id(message)?, event.origin)?;
        let wins = (own.time, &**store.node_id()) > (theirs.time, event.origin);
        // A site that had received the other message has forgotten its id, and rightly accepted it again.
        (theirs.seen < routes.first()?.1 && own.seen < event.id).then_some(Self { routes, wins })
    }

    /// The route that takes the place of this queue. A loser with several leaves them to the winner's site.
    /// Each site chooses among anycast queues by itself.
    fn counterpart(&self, store: &Store, queue: QueueId) -> Option<(QueueId, u64)> {
        let anycast = |id| {
            let queue = store
                .queue(id)
                .filter(|it| it.routing() == RoutingType::Anycast)?;
            Some(queue.address_id())
        };
        let address = anycast(queue);
        let mut alike = self
            .routes
            .iter()
            .filter(|it| it.0 == queue || address.is_some() && anycast(it.0) == address);
        alike
            .next()
            .copied()
            .filter(|_| self.wins || alike.next().is_none())
    }
}

impl Applied<'_> {
    /// Decides the conflict of an arriving message, which is empty for nearly all. `None`: a page must be read first.
    pub(super) fn find_conflict(
        &mut self,
        locator: &mut Locator,
        event: &MirrorEvent<'_>,
        message: &Message,
        turn: &mut Turn<'_>,
    ) -> Option<Conflict> {
        let mut conflict = Conflict::default();
        let Some(own) = Own::against(self.router.store, event, message) else {
            return Some(conflict);
        };
        let node = Arc::clone(self.router.store.node_id());
        let named = self.named_queues(event).unwrap_or_else(|| {
            let address = split_fqqn(event.address).0;
            let is_there = |id: &QueueId| {
                self.router
                    .store
                    .queue(*id)
                    .is_some_and(|it| **it.address_name() == *address)
            };
            own.routes.iter().map(|it| it.0).filter(is_there).collect()
        });
        for arriving in named {
            let store = &mut *self.router.store;
            let counterpart = own.counterpart(store, arriving);
            let Some((queue, id)) =
                counterpart.filter(|it| own.wins || !store.has_conceded(it.1, it.0))
            else {
                continue;
            };
            let wanted = MirrorId { origin: &node, id };
            let entry = store
                .queue(queue)
                .and_then(|it| it.entry(it.find_mirrored(wanted, &node)?));
            let loser = match entry {
                _ if own.wins => None,
                Some(entry) => Some((entry.message.id, entry.paged)),
                None => {
                    match locator.locate(store, self.depager, queue, wanted, Purpose::Look, turn) {
                        Located::At(message, place, _) => Some((message, Some(place))),
                        Located::Reading => return None,
                        Located::Nowhere => None,
                    }
                }
            };
            match loser {
                Some((message, place)) => conflict.conceded.push((
                    Location {
                        queue,
                        message,
                        place,
                    },
                    id,
                )),
                None => conflict.refusing.push(arriving),
            }
        }
        Some(conflict)
    }
}

impl Conflict {
    /// Limits it to the queues that the arriving message goes to, and keeps the message off those that refuse it. Returns whether
    /// any does.
    pub fn settle(&mut self, chosen: &mut Chosen) -> bool {
        self.refusing
            .retain(|queue| chosen.iter().any(|it| it == *queue));
        if self.refusing.is_empty() {
            return false;
        }
        let early = chosen.settled.iter().flat_map(|it| it.iter());
        let mut settled = Vec::from_iter(early.chain(&self.refusing).copied());
        settled.sort_unstable();
        settled.dedup();
        chosen.settled = Some(settled.into_iter().collect());
        true
    }

    /// Tells all mirrors that the arriving message is discarded. That includes its origin, which may not see the conflict.
    pub fn report(
        &self,
        store: &mut Store,
        address: AddressId,
        message: &Arc<Message>,
        turn: &mut Turn<'_>,
    ) {
        store
            .addresses_mut()
            .count_incident(address, Incident::Duplicate, turn.now.monotonic);
        let mut change = Change::new(None, true);
        for queue in &self.refusing {
            change.remove(Removal::Early(
                *queue,
                Arc::clone(message),
                Fate::Mirrored(Counter::Killed),
            ));
        }
        store.commit(&mut change, turn);
    }
}
