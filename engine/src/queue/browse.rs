// SPDX-License-Identifier: Apache-2.0
//! Browsers, which read the messages of a queue in order without consuming them.
//!
//! As in Artemis, a browser sees neither delivering nor scheduled messages, continues while its session is stopped, and
//! does not count as a consumer. Once at the end, it sees later messages only after more credit or a flush.

use std::sync::Arc;

use hind_model::command::{ConsumerOpen, Credit};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConnectionId, DeliveryId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::selector::Selector;

use super::cursor::{Cursor, Found, Next};
use super::message_index::INDEXED_AFTER;
use super::role_filter::RoleFilter;
use super::scan::charge_selector;
use super::{Place, Queue};
use crate::address::pages::Pages;
use crate::keys::ConsumerKey;
use crate::selector_index::Term;
use crate::wall_time::WallTime;

/// A browser of one queue.
///
/// *Invariant*: the browser is `busy` exactly if it is queued to run or a page read for it is in progress.
#[derive(Debug)]
pub(crate) struct Browser {
    /// The session that owns the browser.
    pub session: SessionId,
    /// The remaining credit.
    pub credit: Credit,
    pub cursor: Cursor,
    busy: bool,
    /// Whether the client has been notified that the browser is open.
    active: bool,
    selector: Option<Selector>,
    terms: Box<[Term]>,
    roles: Option<Box<RoleFilter>>,
    no_local: bool,
    /// How many messages in a row the browser has not received.
    rejected: usize,
}

impl Browser {
    pub(crate) fn new(
        queue: QueueId,
        open: &ConsumerOpen,
        selector: Option<Selector>,
        roles: Option<Box<RoleFilter>>,
    ) -> Self {
        Self {
            session: open.session,
            credit: open.credit,
            cursor: Cursor::browsing(queue),
            busy: false,
            active: false,
            terms: Term::all_of(selector.as_ref()),
            selector,
            roles,
            no_local: open.no_local,
            rejected: 0,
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

    /// Examines the next message, and returns it if the browser on connection `own` is to receive it.
    pub(crate) fn next(
        &mut self,
        queue: &Queue,
        pages: &Pages,
        own: ConnectionId,
        wall: WallTime,
    ) -> Next {
        let selects = |message: &Message| {
            !message.is_expired(wall.stamp())
                && self.selector.as_ref().is_none_or(|it| it.matches(message))
                && self.roles.as_ref().is_none_or(|it| it.permits(message))
        };
        let next = self.cursor.next(Some(queue), pages, Some(&selects));
        self.rejected += 1;
        if let Next::Message(found) = &next {
            if origin_if_deliverable(queue, pages, found, wall)
                .is_none_or(|it| self.no_local && it == own)
            {
                return Next::Skipped;
            }
            self.rejected = 0;
        }
        next
    }

    /// Takes the work of [`Browser::next`] from `budget`. After many rejected messages, skips more by the queue's index.
    pub(crate) fn charge_and_skip(&mut self, queue: &mut Queue, budget: &mut usize) {
        *budget -= 1;
        charge_selector(self.selector.as_ref(), budget);
        if self.rejected > INDEXED_AFTER && !self.terms.is_empty() {
            self.rejected = 0;
            self.cursor.skip_by_index(queue, &self.terms, budget);
        }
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

/// The connection that has sent a message; `None` if the message is with a consumer, or is not due.
fn origin_if_deliverable(
    queue: &Queue,
    pages: &Pages,
    found: &Found,
    wall: WallTime,
) -> Option<ConnectionId> {
    if let Some(entry) = queue.entry(found.message.id) {
        let is_deliverable = match entry.place {
            Place::Ready | Place::Ahead => true,
            Place::Held => entry.paged.is_none() && entry.scheduled <= wall.stamp(),
            Place::Scheduled | Place::Delivering => false,
        };
        return is_deliverable.then_some(entry.origin);
    }
    let place = found.place?;
    let page = pages.get(place.page)?;
    let mark = page.share(queue.id())?.marks.get(&place.index);
    mark.is_none_or(|it| it.scheduled <= wall.stamp())
        .then(|| page.origins.of(place.index))
}

impl Queue {
    /// Takes a browser out, so that it can walk the queue. [`Queue::put_browser`] returns it.
    pub(crate) fn take_browser(&mut self, key: ConsumerKey) -> Option<Browser> {
        self.browsers.remove(&key)
    }

    pub(crate) fn put_browser(&mut self, key: ConsumerKey, browser: Browser) {
        self.browsers.insert(key, browser);
    }
}
