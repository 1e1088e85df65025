// SPDX-License-Identifier: Apache-2.0
//! Damaged pages: their messages are reported as lost, and their files are kept.

use std::time::Duration;

use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::ordered::OrderedSet;

use super::Depager;
use crate::fate::Fate;
use crate::journal::file::File;
use crate::journal::record::PagePlace;
use crate::journal::request::{FileRequest, PageRequest, Request};
use crate::keys::QueuedMessage;
use crate::notice::Notice;
use crate::state::State;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

/// The shortest time between two warnings of [`report_skipped`] for one queue. Monitoring may list a queue every second.
const SKIPPED_PERIOD: Duration = Duration::from_secs(60);

impl Depager {
    /// Takes the page in which an intact entry of an unknown format was read. The broker must stop, or it would lose
    /// that message.
    pub(crate) fn unknown_format(&mut self) -> Option<PageId> {
        self.unknown_format.take()
    }

    /// Notes such a page.
    pub(crate) fn refuse_format(&mut self, page: PageId) {
        self.unknown_format = Some(page);
    }
}

/// Has a queue read a part again that seems damaged, from the device. Returns false if that was the second read already.
pub(super) fn read_again(
    store: &mut Store,
    id: QueueId,
    part: (PageId, u64),
    turn: &mut Turn<'_>,
) -> bool {
    let is_first = store.queue_mut(id).is_some_and(|it| it.suspect(part));
    if is_first {
        let reopen = FileRequest::Reopen(File::Page(part.0));
        turn.storage.ask(Request::File(reopen));
    }
    is_first
}

/// Removes and reports the damaged messages of a page. The file is set aside at the first damage.
pub(super) fn report_lost(
    store: &mut Store,
    id: QueueId,
    page_id: PageId,
    lost: &[u32],
    what: Option<String>,
    turn: &mut Turn<'_>,
) {
    if lost.is_empty() && what.is_none() {
        return;
    }
    // A message that was read before the damage is intact in memory.
    let entries = store.queue(id).into_iter().flat_map(|it| it.entries());
    let places = entries.filter_map(|(_, entry)| entry.paged.filter(|it| it.page == page_id));
    let in_memory = OrderedSet::from_iter(places.map(|it| it.index));
    let Some(page) = store.page_mut(page_id) else {
        return;
    };
    let share = page.share(id);
    let pending = |index: &&u32| {
        share.is_some_and(|share| share.pending.contains(**index)) && !in_memory.contains(*index)
    };
    let lost: Vec<u32> = lost.iter().filter(pending).copied().collect();
    let first = !page.damaged && (what.is_some() || !lost.is_empty());
    let address = page.address;
    page.damaged |= first;
    if first {
        turn.storage
            .ask(Request::Page(PageRequest::SetAside(page_id)));
    }
    if first || !lost.is_empty() {
        let what = what.unwrap_or_else(|| "messages are missing".to_owned());
        log_damage(
            store.state(),
            address,
            page_id,
            what,
            lost.len() as u64,
            turn,
        );
    }
    let mut change = Change::new(None, false);
    for index in lost {
        let place = PagePlace {
            page: page_id,
            index,
        };
        store.mirrors_mut().has_lost_message = true;
        change.remove(Removal::Paged {
            queued: QueuedMessage::new(id, MessageId(0)),
            place,
            identity: None,
            fate: Fate::Damaged,
        });
    }
    store.commit(&mut change, turn);
}

/// Logs that a browser or a management operation has skipped `count` unreadable messages, if any. The messages stay on the queue.
pub(crate) fn report_skipped(store: &mut Store, id: QueueId, count: u64, turn: &mut Turn<'_>) {
    if count > 0
        && let Some(queue) = store.queue_mut(id)
        && queue.take_unreadable_warning(turn.now.monotonic, SKIPPED_PERIOD)
    {
        let queue = queue.name().clone();
        turn.notices
            .push(Notice::UnreadableSkipped { queue, count });
    }
}

fn log_damage(
    state: &State,
    address: AddressId,
    page: PageId,
    what: String,
    lost: u64,
    turn: &mut Turn<'_>,
) {
    let address = state.addresses().get(address);
    let address = address.map_or_else(|| "".into(), |address| address.record.name.clone());
    turn.notices.push(Notice::PageDamaged {
        address,
        page,
        what,
        lost,
    });
}
