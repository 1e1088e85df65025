// SPDX-License-Identifier: Apache-2.0
//! What a consumer is willing to take, and the end of what there is for it.

use hind_model::command::Credit;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, QueueId, SessionId, Ticket};

use super::Queue;
use super::consumer::{Consumer, ConsumerKey};
use crate::engine::{Engine, Turn};
use crate::gate::Held;

impl Queue {
    /// The session of the consumer stops or goes on. Whether the consumer is of that session and on this queue.
    pub(crate) fn stop(&mut self, key: ConsumerKey, session: SessionId, stopped: bool) -> bool {
        let consumer = self.consumers.get_mut(&key);
        let Some(consumer) = consumer.filter(|consumer| consumer.session == session) else {
            return false;
        };
        consumer.stopped = stopped;
        self.changed(key);
        true
    }
}

impl Engine {
    /// The queue a consumer is on.
    pub(crate) fn queue_of(&self, (client, consumer): ConsumerKey) -> Option<QueueId> {
        let client = self.clients.get(client)?;
        client.consumers.get(&consumer).copied()
    }

    /// A consumer, unless it only browses.
    pub(crate) fn consumer_mut(&mut self, key: ConsumerKey) -> Option<&mut Consumer> {
        let queue = self.queue_of(key)?;
        self.state.queues.get_mut(queue)?.consumers.get_mut(&key)
    }

    /// A consumer is willing to take more.
    pub(crate) fn add_credit(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        credit: Credit,
        turn: &mut Turn<'_>,
    ) {
        self.change_credit((from, id), |now| now.add(credit), turn);
    }

    /// A consumer says anew what it is willing to take.
    pub(crate) fn set_credit(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        credit: Credit,
        turn: &mut Turn<'_>,
    ) {
        self.change_credit((from, id), |now| *now = credit, turn);
    }

    fn change_credit(
        &mut self,
        key: ConsumerKey,
        change: impl FnOnce(&mut Credit),
        turn: &mut Turn<'_>,
    ) {
        let Some(id) = self.queue_of(key) else {
            return;
        };
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        if let Some(browser) = queue.browsers.get_mut(&key) {
            change(&mut browser.credit);
            self.browse_on(key, id);
        } else if let Some(consumer) = queue.consumers.get_mut(&key) {
            change(&mut consumer.credit);
            if !consumer.resumed.is_empty() {
                queue.deliver_resumed(key, turn.events);
            }
            queue.changed(key);
            self.mark_dirty(id);
        }
    }

    /// A consumer wants to hear when it has been given everything there is: also what its own client has sent before,
    /// which may still be on its way to the disk.
    pub(crate) fn flush(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let key = (from, id);
        if self.queue_of(key).is_none() {
            let unknown = Err(Refusal::Unknown("consumer"));
            return self.answer(from, Some(ticket), unknown, turn);
        }
        let position = self.last_position(from);
        if self.gate.is_open(position) {
            self.begin_flush(key, ticket);
        } else {
            let until = self.gate.hold(position, Held::Flush(key, ticket));
            self.wait_for(from, until);
        }
    }

    /// From now on it counts what the consumer is still to be given.
    pub(crate) fn begin_flush(&mut self, key: ConsumerKey, ticket: Ticket) {
        self.flushes.push((key, ticket));
        if let Some(queue) = self.queue_of(key) {
            self.browse_on(key, queue);
            self.mark_dirty(queue);
        }
    }

    /// End of a turn: consumers that have been given everything are told.
    pub(crate) fn end_flushes(&mut self, turn: &mut Turn<'_>) {
        for (key, ticket) in std::mem::take(&mut self.flushes) {
            if self.awaits_more(key, turn.now.wall) {
                self.flushes.push((key, ticket));
            } else if self.clients.contains_key(key.0) {
                self.answer(key.0, Some(ticket), Ok(()), turn);
            }
        }
    }

    /// Whether something may come to the consumer without anybody sending, settling or giving credit.
    fn awaits_more(&self, key: ConsumerKey, wall: u64) -> bool {
        let Some(id) = self.queue_of(key) else {
            return false;
        };
        let Some(queue) = self.state.queues.get(id) else {
            return false;
        };
        if let Some(browser) = queue.browsers.get(&key) {
            return browser.busy;
        }
        let consumer = queue.consumers.get(&key);
        let is_hungry = consumer.is_some_and(|consumer| consumer.is_hungry());
        is_hungry && (self.dirty.contains(&id) || self.reads_on(id, wall))
    }
}
