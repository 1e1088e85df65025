// SPDX-License-Identifier: Apache-2.0
//! Dispatch at the end of a turn, alternating with depaging and expiry.

use super::Engine;
use crate::delivery::redelivery::expire_message;
use crate::queue::tally::Departure;
use crate::queue_operation::packet_id::deliver_packets;
use crate::queue_operation::remove::remove_messages;
use crate::state::State;
use crate::turn::Turn;

/// How often a turn repeats dispatch for what the previous round has made deliverable.
const ROUNDS: usize = 4;

impl Engine {
    /// Dispatches, and expires what dispatch has found expired. An expired message may be delivered from its expiry address
    /// and a paged one frees capacity, so this takes a few rounds; the rest waits for the next turn.
    pub(super) fn dispatch_rounds(&mut self, turn: &mut Turn<'_>) {
        for _ in 0..ROUNDS {
            self.dispatch(turn);
            let other_reads = self.other_page_reads();
            let depaged = self.depager.depage(&mut self.router.cx, other_reads, turn);
            if self.router.cx.expired.is_empty() && !depaged {
                break;
            }
            for (queue, message) in std::mem::take(&mut self.router.cx.expired) {
                expire_message(&mut self.router, queue, message, turn);
            }
        }
    }

    /// Page reads under way for browsers and bulk operations.
    pub(super) fn other_page_reads(&self) -> usize {
        self.consumers.browser_reads() + self.management.bulk_reads()
    }

    /// Delivers ready messages to consumers with credit, one portion per queue.
    fn dispatch(&mut self, turn: &mut Turn<'_>) {
        let cx = &mut self.router.cx;
        let limit = cx.settings.limits.unsettled;
        for id in std::mem::take(&mut cx.dirty) {
            let State {
                queues,
                client_sessions,
                ..
            } = &mut cx.state;
            let Some(queue) = queues.get_mut(id) else {
                continue;
            };
            let before = turn.events.len();
            let dispatched = queue.dispatch(turn.now.wall, limit, client_sessions, turn.events);
            if cx.settings.audit.message {
                cx.audit_delivered(id, before, &dispatched.packets, turn);
            }
            let expired = dispatched.expired.into_iter();
            cx.expired.extend(expired.map(|message| (id, message)));
            cx.commit(None, &dispatched.records, false, turn);
            deliver_packets(cx, dispatched.packets, turn);
            if !dispatched.sent.is_empty() {
                let why = Departure::Acknowledged;
                remove_messages(cx, None, id, &dispatched.sent, why, false, turn);
            }
            if !dispatched.replaced.is_empty() {
                let why = Departure::Replaced;
                remove_messages(cx, None, id, &dispatched.replaced, why, false, turn);
            }
            if dispatched.unfinished {
                cx.dirty.insert(id);
            } else if !cx.state.pages.is_empty() {
                cx.to_depage.insert(id);
            }
        }
    }
}
