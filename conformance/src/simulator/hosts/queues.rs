// SPDX-License-Identifier: Apache-2.0
//! Logs each change of the queues of an active broker. It looks after every call, because the process can end before the next event.

use std::sync::Arc;

use hind_engine::queue::Counters;
use hind_model::id::QueueId;
use hind_model::message::Message;

use super::{Deployment, Hosts, Logged};

/// A queue as an operator could list it.
#[derive(Debug)]
pub(in crate::simulator) struct QueueView {
    pub id: QueueId,
    pub name: Arc<str>,
    pub counters: Counters,
    /// The number of its messages, with those in pages.
    pub count: u64,
    /// Its messages in memory.
    pub messages: Vec<Arc<Message>>,
}

/// The queues of a machine at the last look: the id and the counters of each, and its number of messages in memory.
pub(super) type WatchedQueues = Vec<(QueueId, Counters, usize)>;

impl<D: Deployment> Hosts<D> {
    pub(super) fn watch_queues(&mut self, at: usize) {
        if !self.layout.watches_queues() {
            return;
        }
        let machine = &mut self.machines[at];
        let node = machine.process.as_ref().map(|it| it.node());
        let Some(state) =
            (node.filter(|it| it.activation().serves())).map(|it| it.engine().state())
        else {
            if !std::mem::take(&mut machine.watched).is_empty() {
                self.log.push_back((at, Logged::QueuesClosed));
            }
            return;
        };
        let present = || {
            state
                .queues
                .iter()
                .map(|it| (it.id(), *it.counters(), it.len()))
        };
        if present().eq(machine.watched.iter().copied()) {
            return;
        }
        let before = std::mem::replace(&mut machine.watched, present().collect());
        for (id, ..) in before.iter().filter(|it| state.queues.get(it.0).is_none()) {
            self.log.push_back((at, Logged::QueueDeleted(*id)));
        }
        let queues = state.queues.iter().zip(&machine.watched);
        for (queue, _) in queues.filter(|it| !before.contains(it.1)) {
            let view = QueueView {
                id: queue.id(),
                name: Arc::clone(queue.name()),
                counters: *queue.counters(),
                count: state.message_count(queue.id()),
                messages: Vec::from_iter(queue.entries().map(|it| Arc::clone(&it.1.message))),
            };
            self.log.push_back((at, Logged::QueueChanged(view)));
        }
    }
}
