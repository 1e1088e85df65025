// SPDX-License-Identifier: Apache-2.0
//! Deletes the pages that a ring queue no longer needs.

use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::ordered::OrderedSet;

use crate::fate::Fate;
use crate::queue::purge::Selection;
use crate::state::State;
use crate::store::Store;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

/// After a page was closed, purges from each ring queue the older pages whose messages newer ones have displaced. This
/// keeps an address that pages without consumers from filling the disk.
pub(crate) fn trim_ring_pages(store: &mut Store, address: AddressId, turn: &mut Turn<'_>) {
    let Some(of) = store.address(address) else {
        return;
    };
    for id in of.queues.clone() {
        let Some(queue) = store.queue(id) else {
            continue;
        };
        if let Some(size) = queue.options().ring_size
            && !store
                .standby_of(id)
                .is_some_and(|it| queue.has_had_mirrored() || it.includes_own(store.last_id()))
            && let Some(before) = first_needed(store.state(), address, id, size)
        {
            // The queue itself displaces the messages that are already depaged.
            let read = queue.entries();
            let kept: OrderedSet<_> = read.filter_map(|(_, entry)| entry.paged).collect();
            let has_older = store
                .pages()
                .after(address, PageId(0))
                .any(|(page, it)| page < before && it.left(id) > 0);
            let last = MessageId(
                store
                    .page(before)
                    .map_or(0, |it| it.first.0.saturating_sub(1)),
            );
            let selection = Selection {
                last,
                spared: OrderedSet::new(),
                fate: Fate::Replaced,
            };
            if !has_older || store.purge_for_mirrors(id, &selection) {
                continue;
            }
            let pages = Removal::Pages {
                queue: id,
                before,
                kept: &kept,
                fate: Fate::Replaced,
            };
            store.commit_removal(None, pages, false, turn);
        }
    }
}

/// The first page without which fewer than `size` messages would be left.
fn first_needed(state: &State, address: AddressId, queue: QueueId, size: u64) -> Option<PageId> {
    let pages = state.pages().after(address, PageId(0));
    let pages: Vec<(PageId, u32)> = pages.map(|(id, page)| (id, page.left(queue))).collect();
    let mut left = 0;
    for (id, of_page) in pages.into_iter().rev() {
        left += u64::from(of_page);
        if left >= size {
            return Some(id);
        }
    }
    None
}
