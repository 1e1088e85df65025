// SPDX-License-Identifier: Apache-2.0
//! Runs queue browsers at the end of a turn, after dispatch.

use std::collections::VecDeque;

use hind_model::id::{MessageId, QueueId};

use super::Consumers;
use super::browse_pages::browse_up_to;
use crate::keys::ConsumerKey;
use crate::paging::Depager;
use crate::paging::depage::next_place;
use crate::queue::browse::BrowseEnd;
use crate::store::Store;
use crate::turn::Turn;

/// The most messages that all browsers together examine in one turn.
const SCAN_BUDGET: usize = 16_384;

/// The browsers that have more messages to examine.
#[derive(Debug, Default)]
pub(crate) struct Browsing {
    /// Browsers that can run, in order of arrival.
    pub(super) runnable: VecDeque<(QueueId, ConsumerKey)>,
    /// Browsers that wait until fewer page reads are in progress.
    pub(super) held: VecDeque<(QueueId, ConsumerKey)>,
    /// The number of browsers with a page read in progress.
    pub(super) reading: usize,
}

impl Browsing {
    /// Whether a browser can run now.
    pub fn is_busy(&self) -> bool {
        !self.runnable.is_empty()
    }
}

impl Consumers {
    /// Starts a browser. Returns `false` if `key` is not a browser.
    pub(super) fn activate_browser(
        &mut self,
        store: &mut Store,
        key: ConsumerKey,
        id: QueueId,
    ) -> bool {
        let queue = store.queue_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browser_mut(key)) else {
            return false;
        };
        browser.activate();
        self.schedule_browser(store, key, id);
        true
    }

    /// Queues a browser to run, if it is active, idle and has credit.
    pub(super) fn schedule_browser(&mut self, store: &mut Store, key: ConsumerKey, id: QueueId) {
        let queue = store.queue_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browser_mut(key)) else {
            return;
        };
        if browser.schedule() {
            self.browsing.runnable.push_back((id, key));
        }
    }

    /// Runs the queued browsers, within the turn's budget.
    pub(crate) fn browse(&mut self, store: &mut Store, depager: &mut Depager, turn: &mut Turn<'_>) {
        let mut budget = SCAN_BUDGET;
        while budget > 0
            && let Some((id, key)) = self.browsing.runnable.pop_front()
        {
            let Some(queue) = store.queue_mut(id) else {
                continue;
            };
            let end = queue.browse(key, turn.now.wall, turn.events, &mut budget);
            if let Some(browser) = queue.browser_mut(key) {
                browser.end_run();
            }
            match end {
                BrowseEnd::NoCredit => {}
                BrowseEnd::BudgetSpent => self.schedule_browser(store, key, id),
                BrowseEnd::EndOfQueue => self.browse_pages(store, depager, key, id, turn),
            }
        }
    }

    /// Continues in the unread pages with a browser that has examined the messages in memory.
    fn browse_pages(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        key: ConsumerKey,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let queue = store.queue(id);
        let browser = queue.and_then(|queue| Some((queue, queue.browsers().get(&key)?)));
        let Some((queue, browser)) = browser.filter(|(_, browser)| browser.credit.is_left()) else {
            return;
        };
        let from = browser.position().max(queue.cursor().next);
        match next_place(store.state(), id, from) {
            Some(place) => self.browse_page(store, depager, key, id, place, turn),
            None => {
                browse_up_to(store, key, id, MessageId(u64::MAX), turn);
            }
        }
    }
}
