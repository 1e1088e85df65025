// SPDX-License-Identifier: Apache-2.0
//! The cursor with which browsers, bulk operations, mirrors and merges walk the messages of a queue, in memory and in pages.
//!
//! A walk changes nothing and depages nothing. Depaging has [its own position](super::page_cursor), because it also removes the
//! messages that it cannot read.

mod browsing;
mod listing;
mod pages;

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::page_cursor::Place as InPage;
use super::{Entry, Queue};
use crate::address::pages::Pages;
use crate::journal::record::PagePlace;
use browsing::BrowsePosition;
use listing::ListPosition;
use pages::{PageWalk, Scope};

/// While a queue has no further page, a walk by id looks for a new one after this many entries.
const ENTRIES_PER_SEEK: usize = 256;

/// A position in the messages of a queue. The constructor chooses their order.
///
/// The owner calls [`Cursor::next`] as often as its budget allows, and carries out the reads. The queue may change between calls.
///
/// *Invariants*: a message is on its queue when it is returned; neither depaging nor eviction makes the cursor
/// repeat a message; a paged message that cannot be read is skipped, and [counted](Cursor::unreadable).
#[derive(Debug)]
pub(crate) struct Cursor {
    order: Order,
    paged: PageWalk,
}

/// How the messages in memory join those in pages, with the position in memory.
#[derive(Debug)]
enum Order {
    Browsing(Box<BrowsePosition>),
    Listing(Box<ListPosition>),
    /// The unpaged messages between these ids precede the next page.
    ById {
        after: MessageId,
        until: MessageId,
    },
    /// The unpaged messages after this one precede all pages.
    UnpagedFirst(MessageId),
    PagesOnly,
}

/// The result of [`Cursor::next`].
#[derive(Debug)]
pub(crate) enum Next {
    Message(Found),
    /// The cursor has examined a message, or a damaged part of a page, and has nothing to return for it.
    Skipped,
    /// The owner must read a page from this place, with at least this many bytes, and call [`Cursor::begin_read`].
    Read(InPage, u64),
    /// A read is in progress, and ends with [`Cursor::end_read`].
    Waiting,
    /// There is no further message at present, or the queue is gone.
    End,
}

/// A message that a cursor has reached.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub message: Arc<Message>,
    /// `None` unless the message is paged.
    pub place: Option<PagePlace>,
    /// The file offset of a paged message, or of an earlier one.
    pub offset: u64,
}

/// The result of a page read. A read that has failed for good has no bytes, and is cut short.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageRead<'a> {
    pub page: PageId,
    pub offset: u64,
    pub bytes: &'a Bytes,
    /// Whether the file has ended before its known length.
    pub is_cut_short: bool,
}

/// Selects messages; `None` selects all. Only a selected message is copied out of the read buffer.
pub(crate) type Filter<'a> = Option<&'a dyn Fn(&Message) -> bool>;

impl Next {
    fn of_entry(entry: &Entry, filter: Filter<'_>) -> Self {
        if filter.is_some_and(|selects| !selects(&entry.message)) {
            return Self::Skipped;
        }
        Self::Message(Found {
            message: Arc::clone(&entry.message),
            place: entry.paged,
            offset: 0,
        })
    }
}

impl Cursor {
    fn new(order: Order, scope: Scope) -> Self {
        Self {
            order,
            paged: PageWalk::new(scope),
        }
    }

    /// In the order of delivery, including later arrivals. Within one priority, the cursor never returns to an older message.
    pub fn browsing(queue: QueueId) -> Self {
        Self::new(Order::Browsing(Box::default()), Scope::Queue(queue)).stopping_at_gate()
    }

    /// The ready messages by priority unless `skips_ready`, then the scheduled ones by time, the pages, and the messages that
    /// are held behind the pages.
    pub fn listing(queue: &Queue, skips_ready: bool) -> Self {
        let position = Box::new(ListPosition::start(queue, skips_ready));
        Self::new(Order::Listing(position), Scope::Queue(queue.id())).stopping_at_gate()
    }

    /// The messages in any state, in about the order of their ids.
    pub fn by_id(queue: QueueId) -> Self {
        let (after, until) = Default::default();
        Self::new(Order::ById { after, until }, Scope::Queue(queue))
    }

    /// The unpaged messages in any state from `first` on, and then the pages. Neither depaging nor a delivery moves a message in
    /// this order, so another cursor can continue the walk.
    pub fn unpaged_first(queue: QueueId, first: MessageId) -> Self {
        let after = MessageId(first.0.saturating_sub(1));
        Self::new(Order::UnpagedFirst(after), Scope::Queue(queue))
    }

    /// The paged messages of a queue, depaged or not.
    pub fn pages_of_queue(queue: QueueId) -> Self {
        Self::new(Order::PagesOnly, Scope::Queue(queue))
    }

    /// The paged messages that are on any queue of an address.
    pub fn pages_of_address(address: AddressId) -> Self {
        Self::new(Order::PagesOnly, Scope::Address(address))
    }

    /// The messages of one page that are on `queue`; with `None`, on any queue or in a history.
    pub fn page(page: PageId, queue: Option<QueueId>) -> Self {
        Self::new(Order::PagesOnly, Scope::Page(queue)).starting_at(InPage {
            page,
            ..InPage::default()
        })
    }

    /// Leaves out the paged messages before `place`.
    pub fn starting_at(mut self, place: InPage) -> Self {
        self.paged.skip_to(place);
        self
    }

    /// Ends the pages at the first message that waits at the gate, which clients must not see yet.
    pub fn stopping_at_gate(mut self) -> Self {
        self.paged.stops_at_gate = true;
        self
    }

    /// Leaves out the messages that are newer than `last`. A [browsing](Cursor::browsing) cursor has no such end.
    pub fn end_at(&mut self, last: MessageId) {
        self.paged.last = last;
    }

    /// The queue that [`Cursor::next`] needs, if any.
    pub fn queue(&self) -> Option<QueueId> {
        self.paged.scope.queue()
    }

    /// Examines at most one message.
    pub fn next(&mut self, queue: Option<&Queue>, pages: &Pages, filter: Filter<'_>) -> Next {
        if self.is_waiting() {
            return Next::Waiting;
        }
        let paged = &mut self.paged;
        let unpaged = match (&mut self.order, queue) {
            (Order::PagesOnly, _) | (_, None) => None,
            (Order::Browsing(position), Some(queue)) => {
                return position.next(paged, queue, pages, filter);
            }
            (Order::Listing(position), Some(queue)) => {
                return position.next(paged, queue, pages, filter);
            }
            (Order::ById { after, until }, Some(queue)) => {
                next_unpaged(queue, after, paged.last.min(*until), filter).or_else(|| {
                    *until = match paged.seek(Some(queue), pages) {
                        Some(page) => page.first,
                        None => queue.entries_after(*after).take(ENTRIES_PER_SEEK).last()?.0,
                    };
                    next_unpaged(queue, after, paged.last.min(*until), filter)
                })
            }
            (Order::UnpagedFirst(after), Some(queue)) => {
                let next = next_unpaged(queue, after, paged.last, filter);
                if next.is_none() {
                    self.order = Order::PagesOnly;
                }
                next
            }
        };
        unpaged.unwrap_or_else(|| paged.next(queue, pages, filter))
    }

    /// Notes that the owner has requested the [read](Next::Read).
    pub fn begin_read(&mut self) {
        self.paged.buffer = pages::Buffer::Reading;
    }

    /// Takes the result of a read. Returns false, and changes nothing, unless the cursor waits for that read.
    pub fn end_read(&mut self, read: PageRead<'_>) -> bool {
        let at = self.position_in_pages();
        let is_awaited = self.is_waiting() && (read.page, read.offset) == (at.page, at.offset);
        if is_awaited {
            self.paged.buffer = pages::Buffer::Filled {
                bytes: read.bytes.clone(),
                is_cut_short: read.is_cut_short,
            };
        }
        is_awaited
    }

    /// Whether a read is in progress.
    pub fn is_waiting(&self) -> bool {
        matches!(self.paged.buffer, pages::Buffer::Reading)
    }

    /// Whether the cursor holds bytes of a page that it has not examined.
    pub fn has_buffer(&self) -> bool {
        matches!(self.paged.buffer, pages::Buffer::Filled { .. })
    }

    /// Frees the read buffer before a pause of unknown length. The cursor reads those bytes again.
    pub fn free_buffer(&mut self) {
        if self.has_buffer() {
            self.paged.buffer = pages::Buffer::Empty;
        }
    }

    /// The place of the next paged message to examine.
    pub fn position_in_pages(&self) -> InPage {
        self.paged.at
    }

    /// How many paged messages were skipped because their file is damaged or cannot be read.
    pub fn unreadable(&self) -> u64 {
        self.paged.unreadable
    }

    /// For a cursor that began before the first page: whether a message in the pages behind it may be missing from the walk.
    pub fn is_incomplete(&self) -> bool {
        self.paged.unreadable > 0 || self.paged.has_missed_arrival
    }
}

/// Examines the entry that follows `after`, unless it is newer than `until`. A depaged message is left to the walk of its page.
fn next_unpaged(
    queue: &Queue,
    after: &mut MessageId,
    until: MessageId,
    filter: Filter<'_>,
) -> Option<Next> {
    let (id, entry) = queue
        .entries_after(*after)
        .next()
        .filter(|(id, _)| *id <= until)?;
    *after = id;
    Some(match entry.paged {
        Some(_) => Next::Skipped,
        None => Next::of_entry(entry, filter),
    })
}
