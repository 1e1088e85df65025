// SPDX-License-Identifier: Apache-2.0
//! Browsers: they see the messages of a queue in order and take none, so that nobody else notices them.
//!
//! As in Artemis they see neither what is with other consumers nor what is scheduled, go on while their session is
//! stopped, and count as no consumer. What comes after they have seen everything they see when they ask for more, by
//! credit or by a flush.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::command::{ConsumerOpen, Credit};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConnectionId, DeliveryId, MessageId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::selector::Selector;

use super::consumer::ConsumerKey;
use super::page_cursor::Place as InPage;
use super::{Entry, Place, Queue};
use crate::engine::{Engine, Turn};

/// Messages that one browser looks at in one go.
const PORTION: usize = 2_048;
/// Messages that all browsers together look at in one turn.
const LOOKS: usize = 16_384;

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
    pub(super) page: InPage,
    /// The next read has to be so long to show a whole message.
    pub(super) at_least: u64,
    pub(super) busy: bool,
    /// Has been told that it is open.
    active: bool,
    selector: Option<Selector>,
    no_local: bool,
    /// Per priority level: everything up to this id has been looked at.
    seen: [MessageId; 10],
}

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

impl Browser {
    pub(super) fn new(open: &ConsumerOpen, selector: Option<Selector>) -> Self {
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
    pub(super) fn looks_for(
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
    pub(super) fn show(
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
enum Came {
    /// It has seen everything.
    ToTheEnd,
    /// It has no credit left.
    Sated,
    /// It has done its portion.
    SoFar,
}

impl Queue {
    /// Shows a browser what it has not seen of what is ready: highest priority first, oldest first in each.
    fn browse(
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
    pub(super) fn browse_behind_pages(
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

impl Engine {
    /// The browser has been told that it is open. Whether it is one.
    pub(super) fn activate_browser(&mut self, key: ConsumerKey, id: QueueId) -> bool {
        let queue = self.state.queues.get_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browsers.get_mut(&key)) else {
            return false;
        };
        browser.active = true;
        self.browse_on(key, id);
        true
    }

    /// A browser may have more to look at.
    pub(super) fn browse_on(&mut self, key: ConsumerKey, id: QueueId) {
        let queue = self.state.queues.get_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browsers.get_mut(&key)) else {
            return;
        };
        if browser.active && browser.credit.is_left() && !browser.busy {
            browser.busy = true;
            self.browsing.line.push_back((id, key));
        }
    }

    /// End of a turn: browsers look on, after everybody else has been served.
    pub(crate) fn browse(&mut self, turn: &mut Turn<'_>) {
        let mut looks = LOOKS;
        while looks > 0
            && let Some((id, key)) = self.browsing.line.pop_front()
        {
            let Some(queue) = self.state.queues.get_mut(id) else {
                continue;
            };
            let came = queue.browse(key, turn.now.wall, turn.events, &mut looks);
            if let Some(browser) = queue.browsers.get_mut(&key) {
                browser.busy = false;
            }
            match came {
                Came::Sated => {}
                Came::SoFar => self.browse_on(key, id),
                Came::ToTheEnd => self.browse_pages(key, id, turn),
            }
        }
    }

    /// A browser has seen what is in memory: it goes on where the queue has not read yet.
    fn browse_pages(&mut self, key: ConsumerKey, id: QueueId, turn: &mut Turn<'_>) {
        let queue = self.state.queues.get(id);
        let browser = queue.and_then(|queue| Some((queue, queue.browsers.get(&key)?)));
        let Some((queue, browser)) = browser.filter(|(_, browser)| browser.credit.is_left()) else {
            return;
        };
        let from = browser.page.max(queue.cursor.next);
        match self.next_place(id, from) {
            Some(place) => self.browse_page(key, id, place, turn),
            None => {
                self.browse_up_to(key, id, MessageId(u64::MAX), turn);
            }
        }
    }
}
