// SPDX-License-Identifier: Apache-2.0
//! Consumer credit, and the reply to a consumer that waits until it has received all available messages.

use hind_model::command::Credit;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, SessionId, Ticket};

use super::Consumers;
use crate::clients::Clients;
use crate::gate::Held;
use crate::keys::ConsumerKey;
use crate::paging::depage::is_depaging;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

impl Consumers {
    /// Adds to a consumer's credit.
    pub(crate) fn add_credit(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        from: ConnectionId,
        id: ConsumerId,
        credit: Credit,
        turn: &mut Turn<'_>,
    ) {
        self.change_credit(store, clients, (from, id), |now| now.add(credit), turn);
    }

    /// Replaces a consumer's credit.
    pub(crate) fn set_credit(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        from: ConnectionId,
        id: ConsumerId,
        credit: Credit,
        turn: &mut Turn<'_>,
    ) {
        self.change_credit(store, clients, (from, id), |now| *now = credit, turn);
    }

    fn change_credit(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        key: ConsumerKey,
        change: impl FnOnce(&mut Credit),
        turn: &mut Turn<'_>,
    ) {
        let Some(id) = clients.queue_of(key) else {
            return;
        };
        let Some(queue) = store.queue_mut(id) else {
            return;
        };
        if let Some(browser) = queue.browser_mut(key) {
            change(&mut browser.credit);
            self.schedule_browser(store, key, id);
        } else if let Some(consumer) = queue.consumer_mut(key) {
            change(&mut consumer.credit);
            if !consumer.resumed.is_empty() {
                queue.deliver_resumed(key, turn.events);
            }
            queue.consumer_changed(key);
            store.mark_dirty(id);
        }
    }

    /// Replies once the consumer has received all available messages, including its own client's earlier sends that are
    /// not durable yet.
    pub(crate) fn flush_consumer(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: ConsumerId,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let key = (from, id);
        if clients.queue_of(key).is_none() {
            let unknown = Err(Refusal::Unknown("consumer"));
            return clients.answer(store, from, Some(ticket), unknown, turn);
        }
        let position = store.last_position(from);
        if store.gate().is_open(position) {
            self.begin_flush(store, clients, key, ticket);
        } else {
            let until = store.gate_mut().hold(position, Held::Flush(key, ticket));
            store.wait_for(from, until);
        }
    }

    /// Starts a flush whose client's earlier sends are durable.
    pub(crate) fn begin_flush(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        key: ConsumerKey,
        ticket: Ticket,
    ) {
        self.flushes.push((key, ticket));
        if let Some(queue) = clients.queue_of(key) {
            self.schedule_browser(store, key, queue);
            store.mark_dirty(queue);
        }
    }

    /// Replies to the flushes that are complete. Runs at the end of a turn.
    pub(crate) fn end_flushes(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        for (key, ticket) in std::mem::take(&mut self.flushes) {
            if awaits_more(store, clients, key, turn.wall()) {
                self.flushes.push((key, ticket));
            } else if clients.contains(key.0) {
                clients.answer(store, key.0, Some(ticket), Ok(()), turn);
            }
        }
    }
}

/// Whether the consumer may receive more without any further send, settlement or credit.
fn awaits_more(store: &Store, clients: &Clients, key: ConsumerKey, wall: WallTime) -> bool {
    let Some(id) = clients.queue_of(key) else {
        return false;
    };
    let Some(queue) = store.queue(id) else {
        return false;
    };
    if let Some(browser) = queue.browsers().get(&key) {
        return browser.is_busy();
    }
    let consumer = queue.consumers().get(&key);
    let can_receive = consumer.is_some_and(|consumer| consumer.can_receive());
    let is_loading = queue.stream().is_some_and(|it| it.is_loading);
    can_receive && (store.dirty().contains(id) || is_loading || is_depaging(store, id, wall))
}

/// Stops or starts delivery to a session's present and future consumers. As in Artemis, browsers are not stopped.
pub(crate) fn stop_consumers(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    id: SessionId,
    stopped: bool,
) {
    let Some(client) = clients.get_mut(from) else {
        return;
    };
    if let Some(session) = client.sessions.get_mut(&id) {
        session.stopped = stopped;
    }
    for (consumer, queue_id) in &client.consumers {
        let key = (from, *consumer);
        let queue = store.queue_mut(*queue_id);
        if queue.is_some_and(|queue| queue.stop(key, id, stopped)) {
            store.mark_dirty(*queue_id);
        }
    }
}
