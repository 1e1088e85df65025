// SPDX-License-Identifier: Apache-2.0
//! The target's side of one pass: it decides for each message of the source whether its history needs that.

use std::collections::VecDeque;
use std::ops::Range;

use hind_model::time::Now;

use super::alignment::STRETCHES_MAX;
use super::index::{Index, Search};
use super::matched::MatchedMessages;
use super::message::Reply;
use super::{Parts, Read, origin_hash};
use crate::address::histories::History;
use crate::journal::record::{Alignment, HistoryId};
use crate::paging::history::history_settings;
use crate::store::Store;
use crate::store::mirrors::history::Listed;
use crate::turn::Turn;

#[derive(Debug)]
pub(super) struct Matching {
    pub history: HistoryId,
    index: Index,
    matched: MatchedMessages,
    /// The messages that are still to be searched.
    pub listed: VecDeque<Listed>,
    /// The source waits for a reply.
    pub is_asked: bool,
    /// The source's offset after the last of the listed messages that is missing.
    until: Option<u64>,
    pub added: u64,
    /// Where this history may have the messages that the source has deleted unlisted, and the source's offset after those.
    deleted: Vec<(Range<u64>, u64)>,
}

impl Matching {
    pub fn new(store: &Store, history: HistoryId, source: &str, alignment: &Alignment) -> Self {
        Self {
            history,
            index: Index::new(store, history, source),
            matched: MatchedMessages::new(Index::new(store, history, source), alignment.end()),
            listed: VecDeque::new(),
            is_asked: false,
            until: None,
            added: 0,
            deleted: Vec::new(),
        }
    }

    pub fn is_ready(&self) -> bool {
        self.is_asked && !self.is_waiting()
    }

    /// Whether a read of a page is in progress.
    pub fn is_waiting(&self) -> bool {
        self.index.is_waiting() || self.matched.index.is_waiting()
    }

    pub fn end_read(&mut self, read: Read<'_>) {
        self.index.complete(read);
        self.matched.index.complete(read);
    }

    /// Searches the next listed message. Returns the reply after the last.
    pub fn advance(
        &mut self,
        alignment: &mut Alignment,
        to: &mut Parts<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<Reply> {
        // A list does not continue the alignment if events before it were purged.
        let next = self
            .listed
            .front()
            .filter(|it| self.until.is_some() || it.after == alignment.next);
        let Some(&listed) = next else {
            (self.listed, self.is_asked) = (VecDeque::new(), false);
            return Some(Reply::Matched {
                next: alignment.next,
                until: self.until.take().unwrap_or(alignment.next),
                added: std::mem::take(&mut self.added),
            });
        };
        if self.lacks(&listed, alignment, to, turn)? {
            self.until = Some(listed.offset + 1);
        }
        self.listed.pop_front();
        None
    }

    /// Whether the history needs a message; `None` while the search is unfinished. One that it does not need is aligned, unless an
    /// earlier one is missing.
    pub fn lacks(
        &mut self,
        listed: &Listed,
        alignment: &mut Alignment,
        to: &mut Parts<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<bool> {
        to.store.spend(1);
        let offset = match self.index.find(listed.key, alignment, to, turn) {
            Search::Unfinished => return None,
            Search::At(offset) => Some(offset),
            Search::Absent => match to.store.histories().get(self.history) {
                Some(it) if !is_beyond_retention(to.store, it, alignment, listed, turn.now) => {
                    let may_be_from_here =
                        listed.is_returned || self.index.has_other_origin(listed.key);
                    if !may_be_from_here || !self.matched.contains(listed.key, to, turn)? {
                        return Some(true);
                    }
                    None
                }
                _ => None,
            },
        };
        if listed.after == alignment.next {
            self.align(listed, offset, alignment);
        }
        Some(false)
    }

    /// Notes where the history has the source's next message, if it has that.
    pub fn align(&mut self, listed: &Listed, offset: Option<u64>, alignment: &mut Alignment) {
        if let Some(offset) = offset {
            if listed.after < listed.offset && self.deleted.len() < STRETCHES_MAX {
                let first = alignment.end();
                let end = offset.min(first + (listed.offset - listed.after));
                self.deleted.push((first..end, listed.offset));
            }
            self.index.remove(listed.key, offset);
            alignment.match_one(offset, listed.offset);
        } else {
            alignment.deleted_end = listed.offset + 1;
        }
        (alignment.next, alignment.last_id) = (listed.offset + 1, listed.id);
    }

    /// When all is listed: matches the messages that the source has deleted. They would otherwise hold back each translated offset.
    pub fn complete(&mut self, alignment: &mut Alignment) {
        for (offsets, source_end) in self.deleted.drain(..) {
            let end = offsets
                .end
                .min(self.index.undelivered)
                .min(alignment.next_unmatched(offsets.start).end);
            alignment.match_deleted(offsets.start..end, source_end);
        }
    }

    /// Continues a pass that the source has given up.
    pub fn succeed(&mut self, earlier: Self) {
        (self.deleted, self.added) = (earlier.deleted, earlier.added);
        self.index.undelivered = earlier.index.undelivered;
    }
}

/// Whether retention or a purge has deleted a message that a history lacks, or would delete it at once.
fn is_beyond_retention(
    store: &Store,
    history: &History,
    alignment: &Alignment,
    listed: &Listed,
    now: Now,
) -> bool {
    let bounds = history.bounds();
    let settings = history_settings(store.settings(), &bounds.address);
    let age = u128::from(store.earliest_wall(now).saturating_sub(listed.time));
    let is_too_old =
        !settings.keeps_unread && settings.max_age.is_some_and(|it| it.as_millis() <= age);
    // An id between two runs is that of a message which a restore has lost.
    let (origin, id) = listed.key;
    let is_own = || {
        origin == origin_hash(store.node_id())
            && store.runs().iter().any(|it| (it.0..=it.1).contains(&id))
    };
    let oldest = || {
        Some(
            store
                .pages()
                .of_history(history.pages().next()?.1)?
                .1
                .first_time,
        )
    };
    let deleted_until = history.deleted_until.or_else(oldest).unwrap_or(bounds.time);
    is_too_old
        || bounds.first > 0 && (listed.is_returned || is_own())
        || bounds.first > alignment.end() && listed.time <= deleted_until
}
