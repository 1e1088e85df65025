// SPDX-License-Identifier: Apache-2.0
//! Dispatch at the end of a turn, alternating with depaging and expiry.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;

use super::Engine;
use super::traces::trace_deliveries;
use crate::capacity::release_capacity;
use crate::consumer_key::ConsumerKey;
use crate::context::audit_messages::audit_delivered;
use crate::delivery::redelivery::expire_message;
use crate::fate::Fate;
use crate::queue::dispatch::{Guarded, RoundLimits, all_deliveries};
use crate::queue_operation::packet_id::deliver_packets;
use crate::queue_operation::remove::remove_messages;
use crate::routing::Router;
use crate::routing::cluster::redistribute::redistribute;
use crate::routing::plugin_events::report_delivery;
use crate::state::State;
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
            let (other_reads, cx) = (self.other_page_reads(), &mut self.cx);
            // Depaging has a budget of its own, or busy queues would keep it from running.
            let left = cx.state.work.allow(cx.state.work.budget() / ROUNDS);
            let depaged = self.depager.depage(cx, other_reads, turn);
            cx.state.work.allow(left);
            if cx.expired.is_empty() && !depaged || cx.is_exhausted() {
                break;
            }
            self.expire_found(turn);
        }
    }

    /// Moves the messages that dispatch or the scan has found expired.
    pub(super) fn expire_found(&mut self, turn: &mut Turn<'_>) {
        while !self.cx.is_exhausted()
            && let Some((queue, message)) = self.cx.expired.pop_front()
        {
            self.cx.spend(EXPIRY);
            expire_message(&mut router!(self), queue, message, turn);
        }
        release_capacity(&mut self.cx.expired);
    }

    /// Page reads under way for browsers, streams and bulk operations.
    pub(super) fn other_page_reads(&self) -> usize {
        self.consumers.browser_reads()
            + self.consumers.streams.reads()
            + self.management.bulk_reads()
    }

    /// Dispatches from the marked queues, each once. It starts where the budget last ended, so that every queue has its turn.
    fn dispatch(&mut self, turn: &mut Turn<'_>) {
        for _ in 0..self.cx.dirty.len() {
            let cx = &mut self.cx;
            if cx.is_exhausted() {
                return;
            }
            let next = cx.dirty.range(self.next_to_dispatch..).next();
            let Some(&id) = next.or_else(|| cx.dirty.first()) else {
                break;
            };
            cx.dirty.remove(&id);
            self.next_to_dispatch = QueueId(id.0 + 1);
            if let Some(client_id) = self.cluster.mqtt.retired.get(&id) {
                self.roaming.note_change(client_id, turn.now.monotonic);
            }
            dispatch_from(&mut router!(self), id, turn);
            if self.consumers.streams.is_in_use() {
                self.consumers.streams.wake(&mut self.cx, id);
            }
        }
        self.next_to_dispatch = QueueId(0);
    }
}

/// Delivers one portion of a queue's ready messages to consumers with credit.
fn dispatch_from(router: &mut Router<'_>, id: QueueId, turn: &mut Turn<'_>) {
    let cx = &mut *router.cx;
    let limits = RoundLimits {
        unsettled: cx.settings.limits.unsettled,
        deliveries: cx.state.work.portion(),
    };
    let State {
        queues,
        client_sessions,
        ..
    } = &mut cx.state;
    let Some(queue) = queues.get_mut(id) else {
        return;
    };
    let (before, has_redistributor) = (turn.events.len(), queue.has_redistributor());
    let dispatched = queue.dispatch(turn.now.wall, limits, client_sessions, turn.events);
    cx.state.work.spend_each(1 + dispatched.examined);
    if let Some(tracer) = &mut cx.tracer
        && let Some(queue) = cx.state.queues.get(id)
    {
        let all = all_deliveries(&turn.events[before..], &dispatched.packets);
        let spans = trace_deliveries(tracer, &cx.clients, queue, all, turn.now);
        cx.state.work.spend_each(spans);
    }
    if cx.settings.audit.message {
        audit_delivered(cx, id, before, &dispatched.packets, turn);
    }
    let reported = cx.plugins.reports_deliveries();
    let reported = reported.then(|| deliveries(&turn.events[before..], &dispatched.packets));
    let expired = dispatched.expired.into_iter();
    cx.expired.extend(expired.map(|message| (id, message)));
    cx.commit(None, &dispatched.records, false, turn);
    deliver_packets(cx, dispatched.packets, turn);
    if !dispatched.sent.is_empty() {
        let fate = Fate::Acknowledged;
        remove_messages(cx, None, id, &dispatched.sent, fate, false, turn);
    }
    if !dispatched.replaced.is_empty() {
        let fate = Fate::Replaced;
        remove_messages(cx, None, id, &dispatched.replaced, fate, false, turn);
    }
    if dispatched.unfinished {
        cx.dirty.insert(id);
    } else if !cx.state.pages.is_empty() {
        cx.to_depage.insert(id);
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
