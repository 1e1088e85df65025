// SPDX-License-Identifier: Apache-2.0
//! Browsers, which read the messages of a queue in order without consuming them.
//!
//! As in Artemis, a browser sees neither delivering nor scheduled messages, continues while its session is stopped, and
//! does not count as a consumer. Once at the end, it sees later messages only after more credit or a flush.

use std::sync::Arc;

use hind_model::command::{ConsumerOpen, Credit};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConnectionId, DeliveryId, MessageId, SessionId};
use hind_model::message::Message;
use hind_model::selector::Selector;

use super::message_index::{INDEXED_AFTER, ReadyMessages};
use super::page_cursor::Place as InPage;
use super::role_filter::RoleFilter;
use super::{Entry, Place, Queue};
use crate::keys::ConsumerKey;
use crate::selector_index::Term;

/// The most messages that one browser examines before the next one runs.
const PORTION: usize = 2_048;

/// A browser of one queue.
///
/// *Invariant*: it is `busy` exactly if it is queued to run or a page read for it is in progress.
#[derive(Debug)]
pub(crate) struct Browser {
    /// The session that owns the browser.
    pub session: SessionId,
    /// The remaining credit.
    pub credit: Credit,
    /// The read position in the pages.
    page: InPage,
    /// The minimum length of the next read, so that it contains a whole message.
    at_least: u64,
    busy: bool,
    /// Whether the client has been notified that the browser is open.
    active: bool,
    selector: Option<Selector>,
    terms: Box<[Term]>,
    roles: Option<Box<RoleFilter>>,
    no_local: bool,
    /// Per priority level: every message up to this id has been examined.
    seen: [MessageId; 10],
}

impl Browser {
    pub(crate) fn new(
        open: &ConsumerOpen,
        selector: Option<Selector>,
        roles: Option<Box<RoleFilter>>,
    ) -> Self {
        Self {
            session: open.session,
            credit: open.credit,
            page: InPage::default(),
            at_least: 0,
            busy: false,
            active: false,
            terms: Term::all_of(selector.as_ref()),
            selector,
            roles,
            no_local: open.no_local,
            seen: Default::default(),
        }
    }

    /// Lets the browser run, now that its client has been notified.
    pub(crate) fn activate(&mut self) {
        self.active = true;
    }

    /// Whether the browser is queued to run or waits for a page read.
    pub(crate) fn is_busy(&self) -> bool {
        self.busy
    }

    /// Marks the browser as busy if it is active, idle and has credit. Returns whether the caller must queue it.
    pub(crate) fn schedule(&mut self) -> bool {
        let can_run = self.active && self.credit.is_left() && !self.busy;
        self.busy |= can_run;
        can_run
    }

    /// Marks the browser as idle after it has run.
    pub(crate) fn end_run(&mut self) {
        self.busy = false;
    }

    /// The read position in the pages.
    pub(crate) fn position(&self) -> InPage {
        self.page
    }

    /// Makes the browser wait for a page read at `place`. Returns the minimum length of that read.
    pub(crate) fn begin_read(&mut self, place: InPage) -> u64 {
        self.busy = true;
        self.page = place;
        self.at_least
    }

    /// Ends a page read at `to`. The next one must be `at_least` bytes long.
    pub(crate) fn end_read(&mut self, to: InPage, at_least: u64) {
        self.page = to;
        self.at_least = at_least;
        self.busy = false;
    }

    /// Marks a message from `origin` as examined, and returns whether the browser is to receive it.
    pub(crate) fn examine(
        &mut self,
        message: &Message,
        origin: ConnectionId,
        own: ConnectionId,
        wall: u64,
    ) -> bool {
        let seen = &mut self.seen[usize::from(message.priority.min(9))];
        let is_new = message.id > *seen;
        *seen = message.id.max(*seen);
        let is_own = self.no_local && origin == own;
        let selected = self.selector.as_ref().is_none_or(|it| it.matches(message))
            && self.roles.as_ref().is_none_or(|it| it.permits(message));
        is_new && !is_own && !message.is_expired(wall) && selected
    }

    /// Charges the browser's credit, and returns the delivery event.
    pub(crate) fn deliver(
        &mut self,
        key: ConsumerKey,
        message: Arc<Message>,
    ) -> (ConnectionId, Event) {
        self.credit.charge(&message);
        let delivery = Delivery {
            consumer: key.1,
            delivery: DeliveryId(0),
            packet: None,
            message,
            attempts: 0,
        };
        (key.0, Event::Deliver(delivery))
    }
}

/// Why a browser stopped reading the messages in memory.
pub(crate) enum BrowseEnd {
    /// It has examined all of them.
    EndOfQueue,
    /// It has no credit left.
    NoCredit,
    /// It has used up its batch or the turn's budget.
    BudgetSpent,
}

impl Queue {
    /// Delivers the ready messages that a browser has not examined: highest priority first, then oldest first.
    pub(crate) fn browse(
        &mut self,
        key: ConsumerKey,
        wall: u64,
        events: &mut Vec<(ConnectionId, Event)>,
        budget: &mut usize,
    ) -> BrowseEnd {
        let Some(browser) = self.browsers.get_mut(&key) else {
            return BrowseEnd::NoCredit;
        };
        let mut portion = PORTION;
        for level in (0..10).rev() {
            let mut rejected = 0;
            while let Some(id) = self.ready.after(level, browser.seen[level]).next() {
                if !browser.credit.is_left() {
                    return BrowseEnd::NoCredit;
                }
                if portion == 0 || *budget == 0 {
                    return BrowseEnd::BudgetSpent;
                }
                (portion, *budget) = (portion - 1, *budget - 1);
                let entry = self.entries.get(id).expect("ready ids have entries");
                if browser.examine(&entry.message, entry.origin, key.0, wall) {
                    events.push(browser.deliver(key, entry.message.clone()));
                    rejected = 0;
                } else {
                    rejected += 1;
                }
                super::scan::charge_selector(browser.selector.as_ref(), budget);
                if rejected > INDEXED_AFTER && !browser.terms.is_empty() {
                    let index = self.message_index.get_or_insert_default();
                    let (ready, seen) = (
                        ReadyMessages {
                            ids: &self.ready,
                            entries: &self.entries,
                        },
                        &mut browser.seen[level],
                    );
                    (*seen, rejected) =
                        (index.skip(ready, &browser.terms, level, *seen, budget), 0);
                }
            }
        }
        BrowseEnd::EndOfQueue
    }

    /// Delivers the messages before `up_to` that are held behind pages. Returns whether the browser has credit left.
    pub(crate) fn browse_behind_pages(
        &mut self,
        key: ConsumerKey,
        up_to: MessageId,
        wall: u64,
        events: &mut Vec<(ConnectionId, Event)>,
    ) -> bool {
        let Some(browser) = self.browsers.get_mut(&key) else {
            return false;
        };
        for id in self.cursor.after.range(..up_to) {
            if !browser.credit.is_left() {
                return false;
            }
            let entry = self.entries.get(*id);
            let is_due = |entry: &&Entry| entry.place == Place::Held && entry.scheduled <= wall;
            if let Some(entry) = entry.filter(is_due)
                && browser.examine(&entry.message, entry.origin, key.0, wall)
            {
                events.push(browser.deliver(key, entry.message.clone()));
            }
        }
        browser.credit.is_left()
    }
}
