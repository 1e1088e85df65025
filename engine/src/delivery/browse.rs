// SPDX-License-Identifier: Apache-2.0
//! Runs queue browsers at the end of a turn, after dispatch.

use std::collections::VecDeque;

use hind_model::id::QueueId;

use super::Consumers;
use crate::keys::ConsumerKey;
use crate::paging::damage::report_skipped;
use crate::paging::{Depager, Reader};
use crate::queue::browse::Browser;
use crate::queue::cursor::{Next, PageRead};
use crate::store::Store;
use crate::turn::Turn;

/// The most messages that all browsers together examine in one turn.
const SCAN_BUDGET: usize = 16_384;
/// The most messages that one browser examines before the next one runs.
const PORTION: usize = 2_048;
/// Bytes read at once: as many as the browser has credit for, within these bounds.
const CHUNK: std::ops::RangeInclusive<u64> = 64 * 1024..=1024 * 1024;
/// The most browsers that read from the disk at the same time.
const READS_MAX: usize = 2;

/// The browsers that have more messages to examine.
#[derive(Debug, Default)]
pub(crate) struct Browsing {
    /// Browsers that can run, in order of arrival.
    runnable: VecDeque<(QueueId, ConsumerKey)>,
    /// Browsers that wait until fewer page reads are in progress.
    held: VecDeque<(QueueId, ConsumerKey)>,
    /// The number of browsers with a page read in progress.
    reading: usize,
}

impl Browsing {
    /// Whether a browser can run now.
    pub fn is_busy(&self) -> bool {
        !self.runnable.is_empty() || !self.held.is_empty() && self.reading < READS_MAX
    }

    /// The next browser to run. Those that have waited for a read go first.
    fn pop(&mut self) -> Option<(QueueId, ConsumerKey)> {
        let held = self.held.pop_front_if(|_| self.reading < READS_MAX);
        held.or_else(|| self.runnable.pop_front())
    }

    /// Runs a busy browser until its credit or `budget` ends, it needs a read, or it has reached the end of its queue.
    fn run(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        (id, key): (QueueId, ConsumerKey),
        budget: &mut usize,
        turn: &mut Turn<'_>,
    ) {
        let Some(mut browser) = store.queue_mut(id).and_then(|it| it.take_browser(key)) else {
            return;
        };
        let (unreadable, has_read) = (browser.cursor.unreadable(), browser.cursor.has_buffer());
        match deliver(store, &mut browser, (id, key), budget, turn) {
            // A browser that has just had a read queues behind those that wait for one.
            Next::Read(..) if has_read || self.reading >= READS_MAX => {
                self.held.push_back((id, key))
            }
            Next::Read(place, at_least) => {
                self.reading += 1;
                let credit = u64::try_from(browser.credit.bytes).unwrap_or(0);
                let length = credit.clamp(*CHUNK.start(), *CHUNK.end()).max(at_least);
                depager.request_read(store.state(), Reader::Browser(id, key), place, length, turn);
                browser.cursor.begin_read();
            }
            Next::Waiting => {}
            Next::Skipped if browser.credit.is_left() => self.runnable.push_back((id, key)),
            _ => browser.end_run(),
        }
        // The number of browsers has no limit, so none keeps a buffer.
        browser.cursor.free_buffer();
        report_skipped(store, id, browser.cursor.unreadable() - unreadable, turn);
        if let Some(queue) = store.queue_mut(id) {
            queue.put_browser(key, browser);
        }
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
            && let Some(browser) = self.browsing.pop()
        {
            self.browsing
                .run(store, depager, browser, &mut budget, turn);
        }
    }

    /// Delivers the messages of a page read to the browser that has asked for it.
    pub(crate) fn browse_read(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        (id, key): (QueueId, ConsumerKey),
        read: PageRead<'_>,
        turn: &mut Turn<'_>,
    ) {
        self.browsing.reading -= 1;
        let browser = store.queue_mut(id).and_then(|it| it.browser_mut(key));
        if browser.is_some_and(|it| it.cursor.end_read(read)) {
            self.browsing
                .run(store, depager, (id, key), &mut { SCAN_BUDGET }, turn);
        }
    }

    /// How many browsers wait for a page read.
    pub(crate) fn browser_reads(&self) -> usize {
        self.browsing.reading
    }
}

/// Delivers one portion of messages, or those of one read. Returns what has stopped the cursor, or [`Next::Skipped`] if it can go on.
fn deliver(
    store: &mut Store,
    browser: &mut Browser,
    (id, key): (QueueId, ConsumerKey),
    budget: &mut usize,
    turn: &mut Turn<'_>,
) -> Next {
    let mut examined = 0;
    while browser.credit.is_left()
        && *budget > 0
        && (examined < PORTION || browser.cursor.has_buffer())
        && let Some(queue) = store.queue(id)
    {
        match browser.next(queue, store.pages(), key.0, turn.wall()) {
            Next::Message(found) => turn.events.push(browser.deliver(key, found.message)),
            Next::Skipped => {}
            stop => return stop,
        }
        examined += 1;
        if let Some(queue) = store.queue_mut(id) {
            browser.charge_and_skip(queue, budget);
        }
    }
    Next::Skipped
}
