// SPDX-License-Identifier: Apache-2.0
//! Purges the pages of a mirrored queue message by message, because the target must be told of each.

use hind_model::id::{MessageId, QueueId};

use super::reader::{Paged, Portion, Read, next_portion};
use super::removal::{Location, is_held, remove_at};
use crate::paging::Depager;
use crate::queue::cursor::Cursor;
use crate::queue::purge::Selection;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::mirrors::identity_of;
use crate::turn::Turn;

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
        let Some(selection) = store.mirrors().purges.get(&queue) else {
            return;
        };
        let mut change = Change::new(None, false);
        let stays = |id| is_held(store, queue, id) || selection.spared.contains(&id);
        for Paged { place, message, .. } in found.filter(|it| !stays(it.message.id)) {
            let at = Location {
                queue,
                message: message.id,
                place: Some(*place),
            };
            remove_at(store, at, identity_of(message), selection.fate, &mut change);
        }
        store.commit(&mut change, turn);
    }

    pub fn advance(&mut self, store: &mut Store, depager: &mut Depager, turn: &mut Turn<'_>) {
        while !store.is_exhausted() {
            let Some((&queue, &Selection { last, .. })) = store.mirrors().purges.first_key_value()
            else {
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
                        .is_some_and(|it| it.last == last)
                    {
                        store.mirrors_mut().purges.remove(&queue);
                        store.resume_queues(vec![queue]);
                    }
                }
            }
        }
    }
}
