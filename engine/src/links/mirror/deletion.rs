// SPDX-License-Identifier: Apache-2.0
//! Applies the deletion of a queue. It takes only the messages that its source has [seen](super::seen), and the others keep the queue.

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::{MirrorEvent, Traits};

use super::Applied;
use super::reader::Read;
use super::removal::{Location, is_held, remove_at};
use super::scan::{Portion, Scan};
use super::seen::Observed;
use super::session::is_of_local_session;
use crate::bindings::delete_queue;
use crate::cluster::draining::remember_drained;
use crate::fate::{Counter, Fate};
use crate::queue::Queue;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::facts::Subject;
use crate::store::mirrors::{Announcement, identity_of, origin_hash};
use crate::store::queue_json::is_auto_delete;
use crate::turn::Turn;

/// The deletions of one event, which may take several turns.
#[derive(Debug, Default)]
pub(super) struct Deletion {
    scan: Option<Scan>,
    /// The queues in which a scan has found an unseen message. A second scan removes their other messages.
    kept: OrderedSet<QueueId>,
    /// The queue's session has moved to another node of the source's site.
    pub has_moved: bool,
}

impl Deletion {
    pub fn is_waiting(&self) -> bool {
        self.scan.as_ref().is_some_and(Scan::is_waiting)
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.scan.iter_mut().for_each(|it| it.complete(read));
    }
}

impl Applied<'_> {
    /// Returns false if the event must be repeated to continue `running`.
    pub(super) fn delete_queue(
        &mut self,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        running: &mut Deletion,
        turn: &mut Turn<'_>,
    ) -> bool {
        let store = &mut *self.router.store;

        let Some(queue) = event
            .queues
            .first()
            .and_then(|it| store.queues().named(it))
            .filter(|it| store.is_mirrored(it))
        else {
            return true;
        };
        let id = queue.id();
        let observed = Observed::of(store, event);
        // A deletion from a tombstone is not meant for a later queue of that name, nor for one that a client has found a use for.
        let is_renewed = event.has(Traits::REPAIRED)
            && (id.0 > observed.own.existing && !queue.is_created_via(origin_hash(event.via))
                || queue.is_configured()
                || !queue.has_no_consumers());
        // Its session has left, and other nodes may still send to it.
        let is_retired = self.router.cluster.mqtt.retired.contains_key(&id);
        if is_renewed
            || is_retired
            || !store.trusts(event)
            || is_of_local_session(store, queue, event)
        {
            return true;
        }
        if !self.end_moved_session(id, event, running, turn) {
            return false;
        }
        let store = &mut *self.router.store;
        let Some(queue) = store.queue(id) else {
            return true;
        };
        // The source may have lost these messages in a restore, and so have found its queue unused. A comparison decides.
        let has_unknown = event.has(Traits::EMPTY)
            && event.has(Traits::ACKNOWLEDGED)
            && is_auto_delete(store.state(), queue)
            && store.message_count(id) > 0;
        if has_unknown || is_in_use(store, queue) {
            announce_again(store, id);
            return true;
        }
        // Another broker does not tell what it has received. Only an unused queue is known to have been empty there.
        if event.extension.is_some() || is_auto_delete(store.state(), queue) {
            match self.keeps_queue(id, &observed, running, turn) {
                None => return false,
                Some(true) => return true,
                Some(false) => {}
            }
        }
        self.remember_subscription(id, turn);
        delete_queue(
            self.router.store,
            self.router.clients,
            self.cause.awaited_by(from),
            id,
            turn,
        );
        if running.has_moved {
            self.router.store.spare_messages_of(event.queues[0], turn);
        }
        true
    }

    /// Precedes the deletion of a queue. At the source, its subscription may only have moved to another node, which must then get the
    /// messages that are on their way here.
    pub(super) fn remember_subscription(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        let store = &mut *self.router.store;
        let can_move = store.queue(id).is_some_and(|it| {
            let mut sessions = store.client_sessions().subscribers_of(it.name());
            it.is_shared_subscription() || sessions.next().is_some()
        });
        if can_move && !self.router.cluster.members.is_empty() {
            remember_drained(store, id, turn);
        }
    }

    /// Whether a queue has a message that the source has not seen. If so, removes the others. `None`: the scans continue in a later turn.
    pub(super) fn keeps_queue(
        &mut self,
        queue: QueueId,
        observed: &Observed,
        running: &mut Deletion,
        turn: &mut Turn<'_>,
    ) -> Option<bool> {
        let store = &mut *self.router.store;
        let is_durable = store.queue(queue).is_some_and(Queue::is_durable);
        let is_seen = |it: &Message| observed.includes(it, is_durable && it.durable);
        let mut scan = match running.scan.take_if(|it| it.queue == queue) {
            Some(scan) => scan,
            None if running.kept.contains(&queue) => return Some(true),
            None if store.message_count(queue) == 0 => return Some(false),
            None => Scan::all(queue),
        };
        loop {
            let is_kept = running.kept.contains(&queue);
            match scan.next(store, self.depager, turn) {
                Portion::End => {
                    if is_kept {
                        announce_again(store, queue);
                    }
                    return Some(is_kept);
                }
                Portion::Waiting => break,
                Portion::Messages(found) if is_kept => {
                    let mut change = Change::new(self.cause, false);
                    for (message, place) in found
                        .iter()
                        .filter(|it| is_seen(&it.0) && !is_held(store, queue, it.0.id))
                    {
                        remove_at(
                            store,
                            Location {
                                queue,
                                message: message.id,
                                place: *place,
                            },
                            identity_of(message),
                            Fate::Mirrored(Counter::Killed),
                            &mut change,
                        );
                    }
                    store.commit(&mut change, turn);
                }
                Portion::Messages(found) if found.iter().all(|it| is_seen(&it.0)) => {}
                Portion::Messages(_) => {
                    running.kept.insert(queue);
                    scan = Scan::up_to(queue, store.last_id());
                }
            }
            if store.is_exhausted() {
                break;
            }
        }
        running.scan = Some(scan);
        None
    }
}

fn announce_again(store: &mut Store, queue: QueueId) {
    let watch = store.mirrors_mut();
    if watch.is_on() {
        watch.created.push_back(Announcement {
            subject: Subject::Queue(queue),
            via: None,
            is_change: false,
        });
    }
}

/// Whether clients of this site consume from a queue that the source may have deleted as unused.
pub(super) fn is_in_use(store: &Store, queue: &Queue) -> bool {
    (store.mirrors().is_on() || store.message_count(queue.id()) == 0)
        && is_auto_delete(store.state(), queue)
        && !queue.has_no_consumers()
}
