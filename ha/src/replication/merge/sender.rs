// SPDX-License-Identifier: Apache-2.0
//! The yielding broker's side of a merge: it sends its tail to the active broker.

use std::time::Duration;

use hind_engine::merge::{MergeSource, Progress, Step, Tail};
use hind_engine::storage::Level;
use hind_engine::storage::file::File;
use hind_engine::storage::request::{Completion, PageCompletion};
use hind_model::id::PageId;
use hind_model::time::{Instant, Now};

use crate::effect::Effects;
use crate::integrity::Integrity;
use crate::node::Node;
use crate::pair::Role;
use crate::peer::{LinkId, Message};
use crate::replication::{PAIRED, Reader};

/// The limit on items in flight (M9).
const WINDOW: u64 = 256;
/// The active broker answers an offer at once. Release 0.1.0 drops one that arrives while it writes `node.state`.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The records that only this broker has, while it sends them to the active broker.
#[derive(Debug)]
pub(crate) struct OutgoingMerge {
    /// The link to the active broker.
    link: LinkId,
    tail: Tail,
    offered_at: Instant,
    /// The source of items, once `Known` has arrived.
    walk: Option<MergeSource>,
    sent: u64,
    /// The number of items that the active broker has confirmed.
    confirmed: u64,
    /// The page and offset of the read in flight.
    reads: Option<(PageId, u64)>,
    ended: bool,
}

impl Node {
    /// Offers the active broker a tail that it lacks.
    pub(in crate::replication) fn offer_merge(
        &mut self,
        now: Now,
        tail: Tail,
        effects: &mut Effects,
    ) {
        let replication = self.replication.as_mut().expect(PAIRED);
        let Some(link) = replication.pair.partner() else {
            // The link was closed before this order was carried out. M9: the merge starts again on the next one.
            return;
        };
        replication.outgoing_merge = Some(OutgoingMerge {
            link,
            tail,
            offered_at: now.monotonic,
            walk: None,
            sent: 0,
            confirmed: 0,
            reads: None,
            ended: false,
        });
        self.send_to_peer(Message::Tail(tail), effects);
    }

    /// Closes the link if the offer is not answered; the merge begins again on the next one. Heartbeats cause the turns.
    pub(in crate::replication) fn restart_unanswered_merge(
        &mut self,
        now: Now,
        effects: &mut Effects,
    ) {
        let link = self.replication.as_ref().expect(PAIRED).pair.partner();
        if let Some(link) = link
            && let Some(outgoing) = self.outgoing_merge(link)
            && outgoing.walk.is_none()
            && now.monotonic.since(outgoing.offered_at) > ANSWER_TIMEOUT
        {
            self.hang_up(now, link, effects);
        }
    }

    fn outgoing_merge(&mut self, link: LinkId) -> Option<&mut OutgoingMerge> {
        let replication = self.replication.as_mut().expect(PAIRED);
        let is_merging = matches!(replication.pair.role(), Role::Merging { .. });
        replication
            .outgoing_merge
            .as_mut()
            .filter(|it| is_merging && it.link == link)
    }

    /// The active broker has reported the progress of an earlier merge: sends the rest.
    pub(in crate::replication) fn on_known(
        &mut self,
        link: LinkId,
        known: Progress,
        effects: &mut Effects,
    ) {
        let Some(tail) = self.outgoing_merge(link).map(|outgoing| outgoing.tail) else {
            // The reply to an offer that this broker has given up.
            return;
        };
        let mut walk = MergeSource::new(self.engine.state(), tail.highest_id, known);
        if self.startup.salvaged.is_some() {
            let of_tail = self
                .startup
                .consumed
                .iter()
                .filter(|(at, _)| *at > tail.after);
            walk = walk.salvaged(of_tail.map(|(_, consumed)| *consumed));
        }
        let outgoing = self.outgoing_merge(link).expect("the merge is still open");
        outgoing.walk = Some(walk);
        self.send_merge_items(effects);
    }

    /// The active broker has confirmed so many items.
    pub(in crate::replication) fn on_merged(
        &mut self,
        now: Now,
        link: LinkId,
        items: u64,
        effects: &mut Effects,
    ) {
        // The merge may have been given up since the items were sent.
        let Some(outgoing) = self.outgoing_merge(link) else {
            return;
        };
        outgoing.confirmed = items.min(outgoing.sent);
        if !outgoing.ended || outgoing.confirmed < outgoing.sent {
            return self.send_merge_items(effects);
        }
        let walk = outgoing
            .walk
            .as_ref()
            .expect("M9: items are sent only after `Known`");
        let left_out = walk.left_out();
        self.replication.as_mut().expect(PAIRED).outgoing_merge = None;
        self.decide(now, effects, |pair, view| pair.merged(left_out, view));
    }

    fn send_merge_items(&mut self, effects: &mut Effects) {
        let state = self.engine.state();
        let replication = self.replication.as_mut().expect(PAIRED);
        let is_merging = matches!(replication.pair.role(), Role::Merging { .. });
        let link = replication.pair.partner().filter(|_| is_merging);
        let level = link.map_or(Level::FIRST, |link| replication.pair.level_of(link));
        let outgoing = replication
            .outgoing_merge
            .as_mut()
            .filter(|outgoing| Some(outgoing.link) == link);
        // The link may have been lost while a page was read.
        let Some(outgoing) = outgoing else { return };
        // A `Merged` before `Known` is the peer's error.
        let Some(walk) = &mut outgoing.walk else {
            return;
        };
        let mut items = Vec::new();
        while !outgoing.ended
            && outgoing.reads.is_none()
            && outgoing.sent - outgoing.confirmed < WINDOW
        {
            outgoing.sent += 1;
            match walk.next(state) {
                Step::Give(item) => items.push(item.encode_at(level)),
                Step::End => {
                    outgoing.ended = true;
                    items.push(bytes::Bytes::new());
                }
                Step::Read {
                    page,
                    offset,
                    length,
                } => {
                    outgoing.sent -= 1;
                    outgoing.reads = Some((page, offset));
                    let page = File::Page(page);
                    replication.reads.push(page, Reader::Merge);
                    effects.disk.push(page.read(offset, length));
                }
            }
        }
        let items = items.into_iter().map(Message::Rescue);
        items.for_each(|item| self.send_to_peer(item, effects));
    }

    /// Takes the result of a page read for the merge. Returns any other completion.
    pub(in crate::replication) fn on_merge_page_read(
        &mut self,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let replication = self.replication.as_mut().expect(PAIRED);
        let outgoing = replication.outgoing_merge.as_mut();
        let (part, bytes) = match &completion {
            Completion::Page(PageCompletion::Read {
                page,
                offset,
                bytes,
            }) => ((*page, *offset), Some(bytes)),
            Completion::Page(PageCompletion::Unreadable { page, offset, .. }) => {
                ((*page, *offset), None)
            }
            _ => return Some(completion),
        };
        // The read may belong to an earlier merge whose link broke.
        let Some(outgoing) = outgoing.filter(|outgoing| outgoing.reads == Some(part)) else {
            return Some(completion);
        };
        outgoing.reads = None;
        if let Completion::Page(PageCompletion::Unreadable { page, why, .. }) = &completion {
            let (file, cause) = (File::Page(*page).name(), why.clone());
            Integrity::MergePageUnreadable { file, cause }.log(effects);
        }
        let walk = outgoing
            .walk
            .as_mut()
            .expect("M9: pages are read only after `Known`");
        walk.read(bytes, self.engine.state());
        self.send_merge_items(effects);
        None
    }
}
