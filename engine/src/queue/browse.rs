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

use super::page_cursor::Place as InPage;
use super::{Entry, Place, Queue};
use crate::consumer_key::ConsumerKey;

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
    pub(crate) page: InPage,
    /// The minimum length of the next read, so that it contains a whole message.
    pub(crate) at_least: u64,
    pub(crate) busy: bool,
    /// Whether the client has been notified that the browser is open.
    pub(crate) active: bool,
    selector: Option<Selector>,
    no_local: bool,
    /// Per priority level: every message up to this id has been examined.
    seen: [MessageId; 10],
}

impl Browser {
    pub(crate) fn new(open: &ConsumerOpen, selector: Option<Selector>) -> Self {
        Self {
            session: open.session,
            credit: open.credit,
            page: InPage::default(),
            at_least: 0,
            busy: false,
            active: false,
            selector,
            no_local: open.no_local,
            seen: Default::default(),
        }
    }

    /// Marks a message from `origin` as examined, and returns whether the browser is to receive it.
    pub(crate) fn looks_for(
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
        let selected = self.selector.as_ref().is_none_or(|it| it.matches(message));
        is_new && !is_own && !message.is_expired(wall) && selected
    }

    /// Charges the browser's credit, and returns the delivery event.
    pub(crate) fn show(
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
pub(crate) enum Came {
    /// It has examined all of them.
    ToTheEnd,
    /// It has no credit left.
    Sated,
    /// It has used up its batch or the turn's budget.
    SoFar,
}

impl Queue {
    /// Delivers the ready messages that a browser has not examined: highest priority first, then oldest first.
    pub(crate) fn browse(
        &mut self,
        key: ConsumerKey,
        wall: u64,
        events: &mut Vec<(ConnectionId, Event)>,
        looks: &mut usize,
    ) -> Came {
        let Some(browser) = self.browsers.get_mut(&key) else {
            return Came::Sated;
        };
        let mut portion = PORTION;
        for level in (0..10).rev() {
            for id in self.ready.after(level, browser.seen[level]) {
                if !browser.credit.is_left() {
                    return Came::Sated;
                }
                if portion == 0 || *looks == 0 {
                    return Came::SoFar;
                }
                (portion, *looks) = (portion - 1, *looks - 1);
                let entry = self.entries.get(&id).expect("ready ids have entries");
                if browser.looks_for(&entry.message, entry.origin, key.0, wall) {
                    events.push(browser.show(key, entry.message.clone()));
                }
            }
        }
        Came::ToTheEnd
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
            let entry = self.entries.get(id);
            let is_due = |entry: &&Entry| entry.place == Place::Held && entry.scheduled <= wall;
            if let Some(entry) = entry.filter(is_due)
                && browser.looks_for(&entry.message, entry.origin, key.0, wall)
            {
                events.push(browser.show(key, entry.message.clone()));
            }
        }
        browser.credit.is_left()
    }
}
