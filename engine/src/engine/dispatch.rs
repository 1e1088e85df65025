// SPDX-License-Identifier: Apache-2.0
//! Dispatch at the end of a turn, alternating with depaging and expiry.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;

use super::Engine;
use super::traces::trace_deliveries;
use crate::audit_log::messages::audit_delivered;
use crate::fate::Fate;
use crate::keys::ConsumerKey;
use crate::lifetime::expiry::expire_message;
use crate::paging::depage_limit::depage_window;
use crate::queue::dispatch::{Guarded, RoundLimits, all_deliveries};
use crate::queue_operation::packet_id::deliver_packets;
use crate::routing::Router;
use crate::routing::cluster::redistribute::redistribute;
use crate::routing::plugin_events::report_delivery;
use crate::store::causes::Cause;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

/// How often a turn repeats dispatch for what the previous round has made deliverable.
const ROUNDS: u64 = 4;
/// The [work](crate::work) of copying an expired message with its new properties, beside routing and storing the copy.
const EXPIRY: u64 = 16;

impl Engine {
    /// Dispatches, and expires what dispatch has found expired. An expired message may be delivered from its expiry address
    /// and a paged one frees capacity, so this takes a few rounds; the rest waits for the next turn.
    pub(super) fn dispatch_rounds(&mut self, turn: &mut Turn<'_>) {
        for _ in 0..ROUNDS {
            self.dispatch(turn);
            let other_reads = self.other_page_reads();
            // Depaging has a budget of its own, or busy queues would keep it from running.
            let units = self.store.work().budget() / ROUNDS;
            let left = self.store.work_mut().allow(units);
            let depaged = self.depager.depage(&mut self.store, other_reads, turn);
            self.store.work_mut().allow(left);
            if !self.store.has_expired() && !depaged || self.store.is_exhausted() {
                break;
            }
            self.expire_found(turn);
        }
    }

    /// Moves the messages that dispatch or the scan has found expired.
    pub(super) fn expire_found(&mut self, turn: &mut Turn<'_>) {
        while !self.store.is_exhausted()
            && let Some((queue, message)) = self.store.next_expired()
        {
            self.store.spend(EXPIRY);
            expire_message(&mut router!(self), Cause::default(), queue, message, turn);
        }
    }

    /// Checks that every ready message with a willing consumer is still to be dispatched; for the simulator.
    ///
    /// # Panics
    /// If one would never be delivered.
    #[doc(hidden)]
    pub fn check_dispatch(&self) {
        // A link of another site may be waiting for that of another node.
        let queues = self
            .store
            .queues()
            .by_id()
            .filter(|it| !self.routing.carriers.is_waiting(it.id()));
        for queue in queues.filter(|it| !self.store.dirty().contains(it.id())) {
            let window = || depage_window(&self.store, queue.id());
            queue.check_dispatched(self.store.settings().limits.unsettled, window);
        }
    }

    /// Page reads under way for browsers, streams and bulk operations.
    #[inline]
    pub(super) fn other_page_reads(&self) -> usize {
        self.consumers.browser_reads()
            + self.consumers.streams.reads()
            + self.management.bulk_reads()
    }

    /// Dispatches from the marked queues, each once. It starts where the budget last ended, so that every queue has its turn.
    fn dispatch(&mut self, turn: &mut Turn<'_>) {
        for _ in 0..self.store.dirty().len() {
            if self.store.is_exhausted() {
                return;
            }
            let Some(id) = self.store.next_dirty() else {
                return;
            };
            if let Some(client_id) = self.cluster.mqtt.retired.get(&id) {
                self.roaming.note_change(client_id, turn.now.monotonic);
            }
            dispatch_from(&mut router!(self), id, turn);
            if self.consumers.streams.is_in_use() {
                self.consumers.streams.wake(&mut self.store, id);
            }
        }
    }
}

/// Delivers one portion of a queue's ready messages to consumers with credit.
fn dispatch_from(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    let Some(queue) = router.store.queue(id) else {
        return;
    };
    let has_redistributor = queue.has_redistributor();
    let has_read_ahead = !queue.cursor().ahead.is_empty();
    let limits = RoundLimits {
        unsettled: router.store.settings().limits.unsettled,
        deliveries: router.store.portion(),
        read_ahead: has_read_ahead.then(|| depage_window(router.store, id)),
    };
    let before = turn.events.len();
    let carriers = &mut router.own.carriers;
    let Some(dispatched) = carriers.dispatch(router.store, router.clients, id, limits, turn) else {
        return;
    };
    router.store.spend_each(1 + dispatched.examined);
    if let Some((tracer, state, _)) = router.store.tracer()
        && let Some(queue) = state.queues().get(id)
    {
        let all = all_deliveries(&turn.events[before..], &dispatched.packets);
        let spans = trace_deliveries(tracer, router.clients, queue, all, turn.now);
        router.store.spend_each(spans);
    }
    if router.store.settings().audit.message {
        audit_delivered(
            router.store,
            router.clients,
            id,
            before,
            &dispatched.packets,
            turn,
        );
    }
    let reported = router.store.plugins().reports_deliveries();
    let reported = reported.then(|| deliveries(&turn.events[before..], &dispatched.packets));
    for message in dispatched.expired {
        router.store.mark_expired(id, message);
    }
    router.store.write(None, &dispatched.records, false, turn);
    deliver_packets(router.store, dispatched.packets, turn);
    if !dispatched.sent.is_empty() {
        let fate = Fate::Acknowledged;
        router.store.commit_removal(
            None,
            Removal::Messages(id, &dispatched.sent, fate),
            false,
            turn,
        );
    }
    if !dispatched.replaced.is_empty() {
        let fate = Fate::Replaced;
        router.store.commit_removal(
            None,
            Removal::Messages(id, &dispatched.replaced, fate),
            false,
            turn,
        );
    }
    if dispatched.unfinished {
        router.store.mark_dirty(id);
    } else if !router.store.pages().is_empty() {
        router.store.mark_to_depage(id);
    }
    for (to, message) in reported.into_iter().flatten() {
        report_delivery(router, id, to, &message, turn);
    }
    if has_redistributor {
        redistribute(router, id, turn);
    }
}

/// The consumers and messages of one dispatch.
fn deliveries(
    events: &[(ConnectionId, Event)],
    packets: &[Guarded],
) -> Vec<(ConsumerKey, Arc<Message>)> {
    let all = all_deliveries(events, packets);
    all.map(|(to, it)| ((to, it.consumer), Arc::clone(&it.message)))
        .collect()
}
