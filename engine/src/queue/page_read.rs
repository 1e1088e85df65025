// SPDX-License-Identifier: Apache-2.0
//! Moves a queue's [page cursor](super::page_cursor::PageCursor) as its reads begin and end.

use std::collections::BTreeSet;
use std::time::Duration;

use hind_model::id::{MessageId, PageId};
use hind_model::time::Instant;

use super::Queue;
use super::page_cursor::{Place, Purpose};
use crate::wall_time::WallTime;

impl Queue {
    /// Records a read from `place`, and returns its minimum length.
    pub(crate) fn begin_read(&mut self, purpose: Purpose, place: Place) -> u64 {
        self.cursor.reading = Some(purpose);
        match purpose {
            Purpose::Next => self.read_up_to(place),
            Purpose::Search => self.cursor.search = place,
            Purpose::Due => self.cursor.due = place,
        }
        self.cursor.at_least
    }

    /// Ends the read, and returns the position at which it began.
    pub(crate) fn end_read(&mut self, purpose: Purpose) -> Place {
        self.cursor.reading = None;
        match purpose {
            Purpose::Next => self.cursor.next,
            Purpose::Search => self.cursor.search,
            Purpose::Due => self.cursor.due,
        }
    }

    /// Sets the minimum length of the next read, so that it contains a whole message.
    pub(crate) fn read_at_least(&mut self, bytes: u64) {
        self.cursor.at_least = bytes;
    }

    /// Starts to look for the messages in a page that are due by `wall`, unless that has begun. Returns where the read continues.
    pub(crate) fn begin_due_read(&mut self, page: PageId, wall: WallTime) -> Place {
        if self.cursor.due.page != page {
            let until = self.due_until(wall);
            self.cursor.begin_due(page, until);
        }
        self.cursor.due
    }

    /// Moves the read for due messages; `None` at its end.
    pub(crate) fn advance_due(&mut self, to: Option<Place>) {
        self.cursor.due = to.unwrap_or_default();
    }

    /// Records that the message at `place` is due at `at`.
    pub(crate) fn leave_in_page(&mut self, place: Place, at: u64) {
        self.cursor.leave(place, at);
    }

    /// Has the messages of a page from `from` to `end` read, to find when each expires.
    pub(crate) fn scan_for_expiry(&mut self, from: Place, end: u32, wall: WallTime) {
        self.cursor.scan_for_expiry(from, end, wall.stamp());
    }

    /// Whether it may go on without messages whose file is unavailable. A stream and the queues of links must keep their
    /// order, and to a queue that is being handed over every message is due at once.
    pub(crate) fn may_pass_over(&self) -> bool {
        !self.is_stream() && !self.is_unroutable() && !self.is_handed_over
    }

    /// Leaves the messages of an unavailable page from `from` to `end` there until `at`.
    pub(crate) fn pass_over(&mut self, from: Place, end: u32, at: u64) {
        self.cursor.pass_over(from, end, at);
    }

    /// Notes that the read of this page and offset seems damaged. Returns false if the previous one did too.
    pub(crate) fn suspect(&mut self, part: (PageId, u64)) -> bool {
        let is_first = self.cursor.suspect != Some(part);
        self.cursor.suspect = is_first.then_some(part);
        is_first
    }

    /// Marks a due message that must wait for capacity in the depage window.
    pub(crate) fn wait_for_capacity(&mut self, place: Place) {
        self.cursor.crowd(place);
    }

    /// Forgets a deleted page.
    pub(crate) fn forget_page(&mut self, page: PageId) {
        self.cursor.forget_due(page);
        self.cursor.summaries.forget_page(page);
    }

    /// Takes the unpaged messages that were held behind pages and are older than `message`.
    pub(crate) fn take_held_before(&mut self, message: MessageId) -> BTreeSet<MessageId> {
        if self.cursor.after.is_empty() {
            return BTreeSet::new();
        }
        let later = self.cursor.after.split_off(&message);
        std::mem::replace(&mut self.cursor.after, later)
    }

    /// Asks for the pages to be read again, and hides the messages from `first` on until the read reaches them.
    pub(crate) fn request_restart(&mut self, first: MessageId) {
        self.cursor.read_before = Some(first);
        self.cursor.must_restart = true;
    }

    /// Carries out a [requested restart](Queue::request_restart), between two reads.
    pub(crate) fn restart_if_requested(&mut self) {
        if std::mem::take(&mut self.cursor.must_restart) {
            self.cursor.next = Place::default();
        }
    }

    /// Lets consumers see the messages up to `message`, or all. Returns false unless a restarted read is in progress.
    pub(crate) fn reveal_up_to(&mut self, message: Option<MessageId>) -> bool {
        let is_restarted = self.cursor.read_before.is_some() && !self.cursor.must_restart;
        if is_restarted {
            self.cursor.read_before = message.map(|message| MessageId(message.0 + 1));
            self.scanners.iter_mut().for_each(|it| it.wake_all());
        }
        is_restarted
    }

    /// Whether to warn now that unreadable messages were skipped: at most once in `period`.
    pub(crate) fn take_unreadable_warning(&mut self, now: Instant, period: Duration) -> bool {
        let is_due = self
            .cursor
            .unreadable_warned
            .is_none_or(|at| now.since(at) >= period);
        if is_due {
            self.cursor.unreadable_warned = Some(now);
        }
        is_due
    }

    /// Whether to warn now that a consumer starves while depaged messages fill the window: at most once in `period`.
    pub(crate) fn take_starvation_warning(&mut self, now: Instant, period: Duration) -> bool {
        let is_recent = self
            .cursor
            .held_warned
            .is_some_and(|at| now.since(at) < period);
        let is_due = self.is_starved() && !is_recent && self.cursor.in_memory.messages > 0;
        if is_due {
            self.cursor.held_warned = Some(now);
        }
        is_due
    }
}
