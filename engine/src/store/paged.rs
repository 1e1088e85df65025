// SPDX-License-Identifier: Apache-2.0
//! Where a paged message is: its place in a page, and its copy in a queue's memory.

use std::sync::Arc;

use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use smallvec::SmallVec;

use super::Store;
use crate::address::pages::Stage;
use crate::address::paging::Paging;
use crate::address::registry::Address;
use crate::journal::record::{Mark, PagePlace};
use crate::notice::Notice;
use crate::queue::Entry;
use crate::queue::consumer::ConsumerKey;
use crate::turn::Turn;

impl Store {
    /// Accounts for a message whose record was appended. Unless `is_visible`, queues cannot read the message before the gate releases it.
    pub(super) fn add_to_page(&mut self, place: PagePlace, is_visible: bool, turn: &mut Turn<'_>) {
        self.state.pages.filled(place, turn.storage.live());
        self.grown_pages.insert(place.page);
        let Some(page) = self.page_mut(place.page) else {
            return;
        };
        let address = page.address;
        if is_visible {
            schedule_depage(self, place.page);
        } else {
            page.held.insert(place.index);
        }
        self.check_page_limit(address, turn);
    }

    /// The pages that have received a message since the last call.
    pub(crate) fn take_grown_pages(&mut self) -> OrderedSet<PageId> {
        std::mem::take(&mut self.grown_pages)
    }

    /// Whether a page has received a message, or an address is at its page limit.
    #[inline]
    pub(crate) fn has_page_work(&self) -> bool {
        !self.grown_pages.is_empty() || !self.at_page_limit.is_empty()
    }

    /// Takes a message of a queue from its page into memory, held back from delivery. `ahead` is the consumer for which the message
    /// was read out of order.
    pub(crate) fn depage(
        &mut self,
        id: QueueId,
        place: PagePlace,
        message: &Arc<Message>,
        mark: Mark,
        ahead: Option<ConsumerKey>,
    ) {
        self.state.put_on(id, message, mark.count, mark.scheduled);
        self.state.mark_paged(id, message.id, place, ahead);
        if let Some(queue) = self.queue_mut(id) {
            queue.uncount_added();
        }
    }

    /// Undoes [`Store::depage`]. The message stays in its page.
    pub(crate) fn evict(&mut self, id: QueueId, message: MessageId) -> Option<Entry> {
        self.queue(id)?.entry(message)?.paged?;
        self.state.take_off(id, message)
    }
}

#[inline]
fn starts_paging(store: &Store, address: &Address, is_moved: bool) -> bool {
    match address.pages_by_policy() {
        true => store.begins_to_page(address),
        false => is_moved && store.is_full(address),
    }
}

impl Store {
    /// Whether a producer's next message for a queue of this address goes into a page.
    #[inline]
    pub(crate) fn would_page(&self, id: AddressId) -> bool {
        self.address(id)
            .is_some_and(|it| it.paging.active || starts_paging(self, it, false))
    }
}

/// Reserves a place in a page for the address's next message, if the address is paging or has to start.
/// A message that `is_moved` from another node is paged by a full address of any policy.
pub(super) fn page_for(
    store: &mut Store,
    id: AddressId,
    is_moved: bool,
    turn: &mut Turn<'_>,
) -> Option<PagePlace> {
    let address = store.address(id)?;
    if !address.paging.active {
        if !starts_paging(store, address, is_moved) {
            return None;
        }
        let notice = Notice::PagingStarted {
            address: address.record.name.clone(),
            fill: store.fill(id),
        };
        turn.notices.push(notice);
    }
    let open = address.paging.open;
    let open = open.filter(|open| {
        let page = store.page(*open);
        page.is_some_and(|page| page.stage == Stage::Open)
    });
    let page = match open {
        Some(page) => page,
        None => PageId(store.new_id(turn)),
    };
    let address = store.address_mut(id)?;
    address.paging = Paging {
        active: true,
        open: Some(page),
    };
    Some(store.state.pages.reserve(page, id))
}

/// Schedules depaging for the queues that have messages in a page.
pub(crate) fn schedule_depage(store: &mut Store, id: PageId) {
    let shares = store.page(id).into_iter();
    let queues = shares.flat_map(|page| page.shares().map(|(queue, _)| *queue));
    for queue in SmallVec::<[QueueId; 4]>::from_iter(queues) {
        store.mark_to_depage(queue);
    }
}
