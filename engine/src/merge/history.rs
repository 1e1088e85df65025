// SPDX-License-Identifier: Apache-2.0
//! Puts merged messages into the histories of their addresses.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, LargeId, QueueId};
use hind_model::message::Message;

use super::target::{MergeTarget, parking_queue, release_body, replace_body};
use crate::bindings::ensure_address;
use crate::journal::record::{MessageRecord, Route};
use crate::routing::origin::Origin;
use crate::routing::plan::{Arrival, Given, InHistory, Outcome};
use crate::routing::{Router, Target};
use crate::state::State;
use crate::store::commit::Change;
use crate::store::duplicate_id::address_of;
use crate::turn::Turn;

impl MergeTarget {
    /// Merges a message that only a history of the source has. It is parked only if no queue could have consumed it.
    pub(super) fn merge_entry(
        &mut self,
        router: &mut Router<'_>,
        record: &MessageRecord,
        body: Option<LargeId>,
        turn: &mut Turn<'_>,
    ) {
        let (name, mut change) = (address_of(&record.message), Change::new(None, true));
        let is_stream =
            (router.store.addresses().named(name)).is_none_or(|it| it.queues.is_empty());
        let is_duplicate = self
            .local_copy(router.store.state(), &record.message)
            .is_some();
        if !is_duplicate && (is_stream || !self.parks) {
            let mut message = (*record.message).clone();
            router.store.keep_identity(&record.message, &mut message);
            replace_body(&mut message.body, body);
            let parked = self.parks.then(|| parking_queue(router.store, name, turn));
            place_entry(router, message, parked, &mut change, turn);
            self.counts.messages += u64::from(is_stream);
        }
        change.write_last([self.progress()]);
        release_body(router.store, body);
        router.store.commit(&mut change, turn);
        self.counts.duplicates += u64::from(is_duplicate);
    }

    /// Whether the source expects a message to enter the history with its queues, which have moved or been deleted here.
    pub(super) fn misses_history(
        &self,
        state: &State,
        record: &MessageRecord,
        local: &[Route],
        is_paged: bool,
    ) -> bool {
        let own = address_of(&record.message);
        let queues = record
            .routes
            .iter()
            .filter_map(|it| self.queues.get(&it.queue));
        let is_expected = queues
            .filter_map(|it| self.addresses.get(&it.address))
            .any(|it| {
                *it.name == *own
                    || !is_paged
                        && !self.bound.contains(own)
                        && state.settings().wildcard.is_wildcard(&it.name)
            });
        let local = Vec::from_iter(local.iter().map(|it| it.queue));
        is_expected
            && !self.parks
            && state.settings().address_settings.has_history()
            && history_address(state, &record.message, &local, is_paged).is_none()
    }
}

/// Places a message only in its history, or else on a parking queue.
pub(super) fn place_entry(
    router: &mut Router<'_>,
    message: Message,
    parked: Option<QueueId>,
    change: &mut Change<'_>,
    turn: &mut Turn<'_>,
) {
    let name = Arc::from(address_of(&message));
    let known = router.store.addresses().id(&name);
    let address = known.unwrap_or_else(|| {
        ensure_address(
            router.store,
            None,
            &name,
            &[RoutingType::Multicast],
            true,
            turn,
        )
    });
    let arrival = Arrival::of(Target::address(address), Origin::Merge);
    let mut plan = router.plan_accepted(
        message.into(),
        arrival,
        Given::queues(parked.as_slice()),
        turn,
    );
    // The message has had its queues at the source.
    plan.first.outcome = Outcome::Placed;
    if parked.is_some() {
        plan.first.history = InHistory::No;
    }
    router.place(plan, change, turn);
}

/// The address whose history gets a merged message for these queues. A message comes once for each paging address that it has
/// reached by a wildcard, and only one of these copies may count.
pub(super) fn history_address(
    state: &State,
    message: &Message,
    queues: &[QueueId],
    is_paged: bool,
) -> Option<AddressId> {
    let address = state.addresses().named(address_of(message))?;
    let id = address.record.id;
    let is_own = |queue: &QueueId| {
        state
            .queues()
            .get(*queue)
            .is_some_and(|it| it.address_id() == id)
    };
    // A mirror's event and a copy for another node have that address too.
    let is_wildcard = |queue: &QueueId| {
        state
            .queues()
            .get(*queue)
            .is_some_and(|it| state.settings().wildcard.is_wildcard(it.address_name()))
    };
    (queues.iter().any(is_own)
        || !is_paged && address.queues.is_empty() && queues.iter().any(is_wildcard))
    .then_some(id)
}
