// SPDX-License-Identifier: Apache-2.0
//! Runs queue browsers at the end of a turn, after dispatch.

use std::collections::VecDeque;

use hind_model::id::{MessageId, QueueId};

use super::Consumers;
use super::browse_pages::browse_up_to;
use crate::consumer_key::ConsumerKey;
use crate::context::Context;
use crate::paging::Depager;
use crate::paging::depage::next_place;
use crate::queue::browse::Came;
use crate::turn::Turn;

/// Messages that all browsers together look at in one turn.
const LOOKS: usize = 16_384;

/// Browsers that have more to look at.
#[derive(Debug, Default)]
pub(crate) struct Browsing {
    /// First come, first served.
    pub(super) line: VecDeque<(QueueId, ConsumerKey)>,
    /// These want to read in pages, and wait until others have.
    pub(super) held: VecDeque<(QueueId, ConsumerKey)>,
    /// How many are reading.
    pub(super) reading: usize,
}

impl Browsing {
    /// There is something to do at once.
    pub fn is_busy(&self) -> bool {
        !self.line.is_empty()
    }
}

impl Consumers {
    /// The browser has been told that it is open. Whether it is one.
    pub(super) fn activate_browser(
        &mut self,
        cx: &mut Context,
        key: ConsumerKey,
        id: QueueId,
    ) -> bool {
        let queue = cx.state.queues.get_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browsers.get_mut(&key)) else {
            return false;
        };
        browser.active = true;
        self.schedule_browser(cx, key, id);
        true
    }

    /// A browser may have more to look at.
    pub(super) fn schedule_browser(&mut self, cx: &mut Context, key: ConsumerKey, id: QueueId) {
        let queue = cx.state.queues.get_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browsers.get_mut(&key)) else {
            return;
        };
        if browser.active && browser.credit.is_left() && !browser.busy {
            browser.busy = true;
            self.browsing.line.push_back((id, key));
        }
    }

    /// End of a turn: browsers look on, after everybody else has been served.
    pub(crate) fn browse(&mut self, cx: &mut Context, depager: &mut Depager, turn: &mut Turn<'_>) {
        let mut looks = LOOKS;
        while looks > 0
            && let Some((id, key)) = self.browsing.line.pop_front()
        {
            let Some(queue) = cx.state.queues.get_mut(id) else {
                continue;
            };
            let came = queue.browse(key, turn.now.wall, turn.events, &mut looks);
            if let Some(browser) = queue.browsers.get_mut(&key) {
                browser.busy = false;
            }
            match came {
                Came::Sated => {}
                Came::SoFar => self.schedule_browser(cx, key, id),
                Came::ToTheEnd => self.browse_pages(cx, depager, key, id, turn),
            }
        }
    }

    /// A browser has seen what is in memory: it goes on where the queue has not read yet.
    fn browse_pages(
        &mut self,
        cx: &mut Context,
        depager: &mut Depager,
        key: ConsumerKey,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let queue = cx.state.queues.get(id);
        let browser = queue.and_then(|queue| Some((queue, queue.browsers.get(&key)?)));
        let Some((queue, browser)) = browser.filter(|(_, browser)| browser.credit.is_left()) else {
            return;
        };
        let from = browser.page.max(queue.cursor.next);
        match next_place(cx, id, from) {
            Some(place) => self.browse_page(cx, depager, key, id, place, turn),
            None => {
                browse_up_to(cx, key, id, MessageId(u64::MAX), turn);
            }
        }
    }
}
