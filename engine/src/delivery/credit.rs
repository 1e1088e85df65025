// SPDX-License-Identifier: Apache-2.0
//! Consumer credit, and the reply to a consumer that waits until it has received all available messages.

use hind_model::command::Credit;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, SessionId, Ticket};

use super::Consumers;
use crate::consumer_key::ConsumerKey;
use crate::context::Context;
use crate::gate::Held;
use crate::paging::depage::is_depaging;
use crate::turn::Turn;

impl Consumers {
    /// Adds to a consumer's credit.
    pub(crate) fn add_credit(
        &mut self,
        cx: &mut Context,
        from: ConnectionId,
        id: ConsumerId,
        credit: Credit,
        turn: &mut Turn<'_>,
    ) {
        self.change_credit(cx, (from, id), |now| now.add(credit), turn);
    }

    /// Replaces a consumer's credit.
    pub(crate) fn set_credit(
        &mut self,
        cx: &mut Context,
        from: ConnectionId,
        id: ConsumerId,
        credit: Credit,
        turn: &mut Turn<'_>,
    ) {
        self.change_credit(cx, (from, id), |now| *now = credit, turn);
    }

    fn change_credit(
        &mut self,
        cx: &mut Context,
        key: ConsumerKey,
        change: impl FnOnce(&mut Credit),
        turn: &mut Turn<'_>,
    ) {
        let Some(id) = cx.queue_of(key) else {
            return;
        };
        let Some(queue) = cx.state.queues.get_mut(id) else {
            return;
        };
        if let Some(browser) = queue.browser_mut(key) {
            change(&mut browser.credit);
            self.schedule_browser(&mut cx.state, key, id);
        } else if let Some(consumer) = queue.consumer_mut(key) {
            change(&mut consumer.credit);
            if !consumer.resumed.is_empty() {
                queue.deliver_resumed(key, turn.events);
            }
            queue.consumer_changed(key);
            cx.mark_dirty(id);
        }
    }

    /// Replies once the consumer has received all available messages, including its own client's earlier sends that are
    /// not durable yet.
    pub(crate) fn flush_consumer(
        &mut self,
        cx: &mut Context,
        from: ConnectionId,
        id: ConsumerId,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let key = (from, id);
        if cx.queue_of(key).is_none() {
            let unknown = Err(Refusal::Unknown("consumer"));
            return cx.answer(from, Some(ticket), unknown, turn);
        }
        let position = cx.last_position(from);
        if cx.gate.is_open(position) {
            self.begin_flush(cx, key, ticket);
        } else {
            let until = cx.gate.hold(position, Held::Flush(key, ticket));
            cx.wait_for(from, until);
        }
    }

    /// Starts a flush whose client's earlier sends are durable.
    pub(crate) fn begin_flush(&mut self, cx: &mut Context, key: ConsumerKey, ticket: Ticket) {
        self.flushes.push((key, ticket));
        if let Some(queue) = cx.queue_of(key) {
            self.schedule_browser(&mut cx.state, key, queue);
            cx.mark_dirty(queue);
        }
    }

    /// Replies to the flushes that are complete. Runs at the end of a turn.
    pub(crate) fn end_flushes(&mut self, cx: &mut Context, turn: &mut Turn<'_>) {
        for (key, ticket) in std::mem::take(&mut self.flushes) {
            if awaits_more(cx, key, turn.now.wall) {
                self.flushes.push((key, ticket));
            } else if cx.clients.contains_key(key.0) {
                cx.answer(key.0, Some(ticket), Ok(()), turn);
            }
        }
    }
}

/// Whether the consumer may receive more without any further send, settlement or credit.
fn awaits_more(cx: &Context, key: ConsumerKey, wall: u64) -> bool {
    let Some(id) = cx.queue_of(key) else {
        return false;
    };
    let Some(queue) = cx.state.queues.get(id) else {
        return false;
    };
    if let Some(browser) = queue.browsers().get(&key) {
        return browser.is_busy();
    }
    let consumer = queue.consumers().get(&key);
    let can_receive = consumer.is_some_and(|consumer| consumer.can_receive());
    let is_loading = queue.stream().is_some_and(|it| it.is_loading);
    can_receive && (cx.dirty.contains(&id) || is_loading || is_depaging(cx, id, wall))
}

/// Stops or starts delivery to a session's present and future consumers. As in Artemis, browsers are not stopped.
pub(crate) fn stop_consumers(cx: &mut Context, from: ConnectionId, id: SessionId, stopped: bool) {
    let Some(client) = cx.clients.get_mut(from) else {
        return;
    };
    if let Some(session) = client.sessions.get_mut(&id) {
        session.stopped = stopped;
    }
    for (consumer, queue_id) in &client.consumers {
        let key = (from, *consumer);
        let queue = cx.state.queues.get_mut(*queue_id);
        if queue.is_some_and(|queue| queue.stop(key, id, stopped)) {
            cx.dirty.insert(*queue_id);
        }
    }
}
