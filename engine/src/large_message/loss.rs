// SPDX-License-Identifier: Apache-2.0
//! Handles a body whose file is damaged or truncated.

use hind_model::command::Deliveries;
use hind_model::event::Event;
use hind_model::id::{ConnectionId, DownloadId, LargeId, MessageId, QueueId};

use super::LargeMessages;
use crate::clients::Clients;
use crate::clients::session::transfer::Download;
use crate::fate::Fate;
use crate::journal::request::{LargeRequest, Request};
use crate::keys::QueuedMessage;
use crate::notice::Notice;
use crate::queue::Place;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

impl LargeMessages {
    /// Fails the downloads of a damaged body, and removes its messages, which would otherwise block their queues.
    /// Each removal is logged, and the file is set aside.
    ///
    /// Messages that are being delivered without a running download stay with their consumers.
    pub(super) fn lose_body(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        body: LargeId,
        why: &str,
        turn: &mut Turn<'_>,
    ) {
        turn.storage
            .ask(Request::Large(LargeRequest::SetAside(body)));
        let mut lost: Vec<(QueueId, MessageId)> = Vec::new();
        for (from, id, download) in downloads_of(clients, body) {
            self.close_download(store, clients, from, id, turn);
            turn.events.push((from, Event::DownloadFailed(id)));
            lost.extend(download.take_delivery(store, clients, from));
        }
        for queue in store.queues().iter() {
            let idle = queue.entries().filter(|(_, entry)| {
                entry.place != Place::Delivering
                    && entry.message.body.large().is_some_and(|it| it.id == body)
            });
            let mut idle: Vec<MessageId> = idle.map(|(id, _)| id).collect();
            idle.sort_unstable();
            lost.extend(idle.into_iter().map(|message| (queue.id(), message)));
        }
        // A message whose delivery was taken back may be listed twice.
        lost.sort_unstable();
        lost.dedup();
        let mut change = Change::new(None, true);
        for (queue_id, message) in lost {
            let Some(queue) = store.queue_mut(queue_id) else {
                continue;
            };
            if queue.entry(message).is_none() {
                continue;
            }
            turn.notices.push(Notice::BodyLost {
                queue: queue.name().clone(),
                message,
                body,
                why: why.to_owned(),
            });
            store.mirrors_mut().has_lost_message = true;
            change.remove(Removal::Message(
                QueuedMessage::new(queue_id, message),
                Fate::Damaged,
            ));
            store.mark_dirty(queue_id);
        }
        store.commit(&mut change, turn);
    }
}

fn downloads_of(clients: &Clients, body: LargeId) -> Vec<(ConnectionId, DownloadId, Download)> {
    let mut of_body = Vec::new();
    for (from, client) in clients.iter() {
        let downloads = client.downloads.iter();
        let reading = downloads.filter(|(_, download)| download.body.id == body);
        of_body.extend(reading.map(|(id, download)| (from, *id, *download)));
    }
    of_body
}

impl Download {
    /// Takes the message of a failed download from its consumer.
    pub(super) fn take_delivery(
        self,
        store: &mut Store,
        clients: &Clients,
        from: ConnectionId,
    ) -> Option<(QueueId, MessageId)> {
        let client = clients.get(from)?;
        let queue_id = *client.consumers.get(&self.consumer)?;
        let queue = store.queue_mut(queue_id)?;
        let key = (from, self.consumer);
        let consumer = queue.consumers().get(&key)?;
        let given = consumer.unsettled.message(self.delivery)?;
        let body = queue.entry(given)?.message.body.large()?;
        if body.id != self.body.id {
            // The client has reused the consumer id.
            return None;
        }
        let consumer = queue.consumer_mut(key)?;
        let delivery = Deliveries::One(self.delivery);
        let message = consumer.unsettled.settle(delivery).pop()?;
        Some((queue_id, message))
    }
}
