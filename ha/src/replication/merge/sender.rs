// SPDX-License-Identifier: Apache-2.0
//! The yielding broker's side of a merge: it sends its tail to the active broker.

use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::Level;
use hind_engine::journal::file::File;
use hind_engine::merge::{MergeAction, MergeSource, Progress, Tail};
use hind_engine::state::State;
use hind_model::id::PageId;
use hind_model::time::Instant;

use crate::effect::Effects;
use crate::event::Integrity;
use crate::identity::NodeState;
use crate::integrity::Startup;
use crate::peer::{LinkId, Message};
use crate::reads::{Reads, Remote};

/// The limit on items in flight (M9).
const WINDOW: u64 = 256;
/// The active broker answers an offer at once. Release 0.1.0 drops one that arrives while it writes `node.state`.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// D18: how long the merge of an unfinished copy waits for unavailable files.
const COPY_FILES_TIMEOUT: Duration = Duration::from_secs(30);

/// The records that only this broker has, while it sends them to the active broker.
#[derive(Debug)]
pub(crate) struct OutgoingMerge {
    /// The link to the active broker.
    link: LinkId,
    tail: Tail,
    offered_at: Instant,
    /// This broker has only copied the tail, and was never in sync during it.
    is_copy: bool,
    /// The source of items, once `Known` has arrived.
    walk: Option<MergeSource>,
    sent: u64,
    /// The number of items that the active broker has confirmed.
    confirmed: u64,
    /// The page and offset of the read in flight.
    reads: Option<(PageId, u64)>,
    ended: bool,
}

impl OutgoingMerge {
    /// Offers the active broker a tail that it lacks.
    pub fn offer(
        now: Instant,
        link: LinkId,
        tail: Tail,
        own: &NodeState,
        effects: &mut Effects,
    ) -> Self {
        effects.send_to_peer(Some(link), Message::Tail(tail));
        Self {
            link,
            tail,
            offered_at: now,
            is_copy: !own.was_in_sync_after(tail.after),
            walk: None,
            sent: 0,
            confirmed: 0,
            reads: None,
            ended: false,
        }
    }

    pub fn link(&self) -> LinkId {
        self.link
    }

    /// Whether the offer has waited too long for its answer.
    pub fn is_unanswered(&self, now: Instant) -> bool {
        self.walk.is_none() && now.since(self.offered_at) > ANSWER_TIMEOUT
    }

    /// D18: whether the merge goes on without an unavailable file.
    pub fn leaves_out_files(&self, now: Instant) -> bool {
        self.is_copy && now.since(self.offered_at) > COPY_FILES_TIMEOUT
    }

    /// The active broker has reported the progress of an earlier merge, which is skipped.
    pub fn on_known(&mut self, known: Progress, state: &State, startup: &Startup) {
        let mut walk = MergeSource::new(state, self.tail.highest_id, known);
        if startup.is_salvaged() {
            walk = walk.salvaged(startup.consumed_after(self.tail.after));
        }
        self.walk = Some(walk);
    }

    /// The active broker has confirmed so many items. If those are all, returns the number of messages left out.
    pub fn on_merged(&mut self, items: u64) -> Option<u64> {
        self.confirmed = items.min(self.sent);
        if !self.ended || self.confirmed < self.sent {
            return None;
        }
        let walk = self.walk.as_ref();
        Some(
            walk.expect("M9: items are sent only after `Known`")
                .left_out(),
        )
    }

    /// Sends items of this format level until the window is full, or a page has to be read.
    pub fn send_items(
        &mut self,
        level: Level,
        state: &State,
        reads: &mut Reads,
        effects: &mut Effects,
    ) {
        // A `Merged` before `Known` is the peer's error.
        let Some(walk) = &mut self.walk else {
            return;
        };
        let mut items = Vec::new();
        while !self.ended && self.reads.is_none() && self.sent - self.confirmed < WINDOW {
            self.sent += 1;
            match walk.next(state) {
                MergeAction::Give(item) if level < item.level() => self.sent -= 1,
                MergeAction::Give(item) => items.push(item.encode_at(level)),
                MergeAction::End => {
                    self.ended = true;
                    items.push(Bytes::new());
                }
                MergeAction::Read {
                    page,
                    offset,
                    length,
                } => {
                    self.sent -= 1;
                    self.reads = Some((page, offset));
                    let remote = Remote::Merge(self.link, length);
                    reads.read_for(remote, File::Page(page), offset, effects);
                }
            }
        }
        let items = items.into_iter().map(Message::Rescue);
        items.for_each(|item| effects.send_to_peer(Some(self.link), item));
    }

    /// Takes the bytes of a page that were read for a merge. Returns whether this merge has waited for them: the read may
    /// belong to an earlier one whose link broke.
    pub fn on_page_read(
        &mut self,
        (file, offset): (File, u64),
        bytes: &Bytes,
        state: &State,
        effects: &mut Effects,
    ) -> bool {
        let is_awaited = |it: &mut (PageId, u64)| (File::Page(it.0), it.1) == (file, offset);
        if self.reads.take_if(is_awaited).is_none() {
            return false;
        }
        if bytes.is_empty() {
            let (file, cause) = (file.name(), "it is truncated or given up".to_owned());
            Integrity::MergePageUnreadable { file, cause }.log(effects);
        }
        let walk = self.walk.as_mut();
        let walk = walk.expect("M9: pages are read only after `Known`");
        walk.read(Some(bytes), state);
        true
    }
}
