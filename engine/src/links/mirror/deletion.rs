// SPDX-License-Identifier: Apache-2.0
//! Applies the deletion of a queue. It may have waited for a long time, so it spares the messages that this broker's clients have
//! sent and the source had not received.

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorEvent, MirrorId, Traits};

use super::Applied;
use super::mqtt::is_of_local_session;
use super::reader::Read;
use super::removal::{Location, is_held, remove_at};
use super::scan::{Portion, Scan};
use crate::bindings::delete_queue;
use crate::fate::{Counter, Fate};
use crate::queue::Queue;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::facts::Subject;
use crate::store::mirrors::{Announcement, identity_of};
use crate::store::queue_json::is_auto_delete;
use crate::turn::Turn;

/// A deletion that takes several turns.
#[derive(Debug)]
pub(super) struct Deletion {
    scan: Scan,
    /// The scan has found a newer message, so the queue stays, and a second scan removes the others.
    is_kept: bool,
}

impl Deletion {
    pub fn is_waiting(&self) -> bool {
        self.scan.is_waiting()
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.scan.complete(read);
    }
}

impl Applied<'_> {
    /// Returns false if the event must be repeated to continue `running`.
    pub(super) fn delete_queue(
        &mut self,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        running: &mut Option<Deletion>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let store = &mut *self.router.store;
        let earlier = running.take();
        let Some(queue) = event
            .queues
            .first()
            .and_then(|it| store.queues().named(it))
            .filter(|it| store.is_mirrored(it))
        else {
            return true;
        };
        let id = queue.id();
        if is_of_local_session(store, queue) {
            return true;
        }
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
        let received = event
            .extension
            .as_ref()
            .map(|it| it.number)
            .or(is_auto_delete(store.state(), queue).then_some(0));
        let may_have_newer = queue.has_unmirrored() || store.message_count(id) > queue.len() as u64;
        if let Some(received) = received.filter(|_| may_have_newer || earlier.is_some()) {
            let mut deletion =
                earlier
                    .filter(|it| it.scan.queue == id)
                    .unwrap_or_else(|| Deletion {
                        scan: Scan::all(id),
                        is_kept: false,
                    });
            if !self.continue_deletion(&mut deletion, received, turn) {
                *running = Some(deletion);
                return false;
            }
            if deletion.is_kept {
                announce_again(self.router.store, id);
                return true;
            }
        }
        delete_queue(
            self.router.store,
            self.router.clients,
            self.cause.awaited_by(from),
            id,
            turn,
        );
        true
    }

    /// Returns whether the scans have ended.
    fn continue_deletion(
        &mut self,
        deletion: &mut Deletion,
        received: u64,
        turn: &mut Turn<'_>,
    ) -> bool {
        let (store, queue) = (&mut *self.router.store, deletion.scan.queue);
        let is_newer = |it: &Message| it.id.0 > received && MirrorId::of(it).is_none();
        loop {
            match deletion.scan.next(store, self.depager, turn) {
                Portion::End => return true,
                Portion::Waiting => return false,
                Portion::Messages(found) if deletion.is_kept => {
                    let mut change = Change::new(self.cause, false);
                    for (message, place) in found.iter().filter(|it| !is_newer(&it.0)) {
                        let identity = identity_of(message);
                        if !is_held(store, queue, message.id) {
                            remove_at(
                                store,
                                Location {
                                    queue,
                                    message: message.id,
                                    place: *place,
                                },
                                identity,
                                Fate::Mirrored(Counter::Killed),
                                &mut change,
                            );
                        }
                    }
                    store.commit(&mut change, turn);
                }
                Portion::Messages(found) if found.iter().any(|it| is_newer(&it.0)) => {
                    *deletion = Deletion {
                        scan: Scan::up_to(queue, store.last_id()),
                        is_kept: true,
                    }
                }
                Portion::Messages(_) => {}
            }
            if store.is_exhausted() {
                return false;
            }
        }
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

/// Whether clients of this half of a dual mirror consume from a queue that the other half may have deleted as unused.
pub(super) fn is_in_use(store: &Store, queue: &Queue) -> bool {
    store.mirrors().is_on() && is_auto_delete(store.state(), queue) && !queue.has_no_consumers()
}
