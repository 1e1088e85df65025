// SPDX-License-Identifier: Apache-2.0
//! Browsers: they see the messages of a queue in order and take none, so that nobody else notices them.
//!
//! As in Artemis they see neither what is with other consumers nor what is scheduled, go on while their session is
//! stopped, and count as no consumer. What comes after they have seen everything they see when they ask for more, by
//! credit or by a flush.

use std::sync::Arc;

use hind_model::command::{ConsumerOpen, Credit};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConnectionId, DeliveryId, MessageId, SessionId};
use hind_model::message::Message;
use hind_model::selector::Selector;

use super::page_cursor::Place as InPage;
use super::{Entry, Place, Queue};
use crate::consumer_key::ConsumerKey;

/// Messages that one browser looks at in one go.
const PORTION: usize = 2_048;

/// A browser of one queue.
///
/// *Invariant*: it is in a line of [`Browsing`], or a read for it is under way, exactly if it is `busy`.
#[derive(Debug)]
pub(crate) struct Browser {
    /// Its session.
    pub session: SessionId,
    /// What it is still willing to see.
    pub credit: Credit,
    /// How far it has looked in pages.
    pub(crate) page: InPage,
    /// The next read has to be so long to show a whole message.
    pub(crate) at_least: u64,
    pub(crate) busy: bool,
    /// Has been told that it is open.
    pub(crate) active: bool,
    selector: Option<Selector>,
    no_local: bool,
    /// Per priority level: everything up to this id has been looked at.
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

    /// Whether it wants to see a message, sent by `origin`. From now on it has looked at it.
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

    /// Shows it a message.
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

/// How far a browser has come with what is in memory.
pub(crate) enum Came {
    /// It has seen everything.
    ToTheEnd,
    /// It has no credit left.
    Sated,
    /// It has done its portion.
    SoFar,
}

impl Queue {
    /// Shows a browser what it has not seen of what is ready: highest priority first, oldest first in each.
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

    /// Shows a browser what is held until pages have been read, up to a message. Whether it has credit left.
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
