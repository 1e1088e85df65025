// SPDX-License-Identifier: Apache-2.0
//! Purges the pages of a mirrored queue message by message, because the target must be told of each.

use hind_model::id::{MessageId, QueueId};
use hind_model::site::mirror::MirrorId;

use super::reader::{Paged, Portion, Read, next_portion};
use crate::keys::QueuedMessage;
use crate::paging::Depager;
use crate::queue::Place;
use crate::queue::cursor::Cursor;
use crate::queue_operation::remove::{remove_message, remove_paged};
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The purge that is under way, of those in [`MirrorWatch::purges`](crate::store::mirrors::MirrorWatch::purges): its
/// queue, its last message and its position.
#[derive(Debug, Default)]
pub(super) struct Purge(Option<(QueueId, MessageId, Cursor)>);

impl Purge {
    pub fn complete(&mut self, read: Read<'_>) {
        self.0
            .iter_mut()
            .for_each(|(_, _, it)| _ = it.end_read(read));
    }

    pub fn is_ready(&self, store: &Store) -> bool {
        !store.mirrors().purges.is_empty()
            && !self.0.as_ref().is_some_and(|(_, _, it)| it.is_waiting())
    }

    fn remove<'a>(
        store: &mut Store,
        queue: QueueId,
        found: impl Iterator<Item = &'a Paged>,
        turn: &mut Turn<'_>,
    ) {
        let Some(&(_, fate)) = store.mirrors().purges.get(&queue) else {
            return;
        };
        let mut unit = Unit::new();
        for Paged { place, message, .. } in found {
            let entry = store.queue(queue).and_then(|it| it.entry(message.id));
            match entry.map(|it| it.place) {
                Some(Place::Delivering) => {}
                Some(_) => remove_message(store, queue, message.id, fate, &mut unit, turn),
                None => {
                    let own = MirrorId {
                        origin: "",
                        id: message.id.0,
                    };
                    let identity = Some((MirrorId::of(message).unwrap_or(own), message.durable));
                    remove_paged(
                        store,
                        QueuedMessage::new(queue, message.id),
                        *place,
                        identity,
                        fate,
                        &mut unit,
                        turn,
                    );
                }
            }
        }
        store.commit(None, &unit, false, turn);
    }

    pub fn advance(&mut self, store: &mut Store, depager: &mut Depager, turn: &mut Turn<'_>) {
        while !store.is_exhausted() {
            let Some((&queue, &(last, _))) = store.mirrors().purges.first_key_value() else {
                return;
            };
            let (queue, last, cursor) = self
                .0
                .get_or_insert_with(|| (queue, last, Cursor::pages_of_queue(queue)));
            let (queue, last) = (*queue, *last);
            cursor.end_at(last);
            match next_portion(cursor, store, depager, Paged::of, turn) {
                Portion::Waiting => return,
                Portion::Messages(found) => Self::remove(store, queue, found.iter(), turn),
                Portion::End => {
                    self.0 = None;
                    // The queue may have been purged again meanwhile.
                    if store
                        .mirrors()
                        .purges
                        .get(&queue)
                        .is_some_and(|it| it.0 == last)
                    {
                        store.mirrors_mut().purges.remove(&queue);
                        store.resume_queues(vec![queue]);
                    }
                }
            }
        }
    }
}
