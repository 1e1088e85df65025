// SPDX-License-Identifier: Apache-2.0
//! How much an address may page: `page-limit-bytes`, `page-limit-messages`, and what becomes of more (manual, chapter
//! Paging, "Page Limits").

use hind_model::address::settings::PageFullPolicy;
use hind_model::id::AddressId;

use super::Store;
use crate::notice::{Notice, PageLimit};
use crate::state::State;
use crate::turn::Turn;

impl Store {
    /// The `page-full-policy` of an address whose pages have reached their limit.
    #[inline]
    pub(super) fn page_limit_policy(&self, id: AddressId) -> Option<PageFullPolicy> {
        if self.at_page_limit.is_empty() || !self.at_page_limit.contains(&id) {
            return None;
        }
        self.address(id)?.settings.page_full_policy
    }

    /// Checks the limits after a message was added to a page of the address.
    pub(crate) fn check_page_limit(&mut self, id: AddressId, turn: &mut Turn<'_>) {
        if self.at_page_limit.contains(&id) {
            return;
        }
        if let Some(limit) = page_limit_reached(&self.state, id)
            && let Some(address) = self.state.addresses().get(id)
        {
            self.at_page_limit.insert(id);
            let address = address.record.name.clone();
            turn.notices
                .push(Notice::PageLimitReached { address, limit });
        }
    }

    /// Lets addresses that are below their limits page again. Runs at the end of a turn.
    pub(crate) fn release_page_limits(&mut self, turn: &mut Turn<'_>) {
        let full = self.at_page_limit.iter().copied();
        let free: Vec<AddressId> = full
            .filter(|id| page_limit_reached(&self.state, *id).is_none())
            .collect();
        for id in free {
            self.at_page_limit.remove(&id);
            if let Some(address) = self.state.addresses().get(id) {
                let address = address.record.name.clone();
                turn.notices.push(Notice::PageLimitReleased { address });
            }
        }
    }
}

/// Which limit the pages of an address have reached.
///
/// As in Artemis, `page-limit-bytes` allows a whole number of pages, and the first surplus page is begun before
/// anything is refused. `page-limit-messages` counts the pending messages of the longest queue. A page that was closed
/// early counts by its size.
fn page_limit_reached(state: &State, id: AddressId) -> Option<PageLimit> {
    let settings = &state.addresses().get(id)?.settings;
    settings.page_full_policy?;
    let of = state.pages().of(id)?;
    if let Some(limit) = settings.page_limit_bytes {
        let page_size = settings.page_size_bytes.max(1);
        let (pages, pages_max) = (of.bytes.div_ceil(page_size), limit / page_size);
        if pages > pages_max {
            return Some(PageLimit::Bytes {
                pages,
                pages_max,
                limit,
                page_size,
            });
        }
    }
    let limit = settings.page_limit_messages?;
    let (queue, messages) = of.queues.iter().max_by_key(|(_, messages)| **messages)?;
    let queue = state.queues().get(*queue)?;
    (*messages >= limit).then(|| PageLimit::Messages {
        queue: queue.name().clone(),
        messages: *messages,
        limit,
    })
}
