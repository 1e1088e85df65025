// SPDX-License-Identifier: Apache-2.0
//! The half that gives way.

use std::time::Duration;

use hind_engine::merge::{Giving, Progress, Step, Tail};
use hind_engine::storage::file::File;
use hind_engine::storage::request::{Completion, PageCompletion};
use hind_model::id::PageId;
use hind_model::time::{Instant, Now};

use crate::effect::Effects;
use crate::node::Node;
use crate::pair::Role;
use crate::peer::{LinkId, Message};
use crate::replication::Reader;

/// So many things are on their way at a time.
const WINDOW: u64 = 256;
/// The active broker answers an offer at once. Release 0.1.0 drops one that arrives while it writes `node.state`.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The records that only this broker has, while it sends them to the active broker.
#[derive(Debug)]
pub(crate) struct OutgoingMerge {
    /// Over which link.
    link: LinkId,
    tail: Tail,
    offered_at: Instant,
    /// Begins when the other one has said what it has.
    walk: Option<Giving>,
    sent: u64,
    /// So many of them are there for good.
    there: u64,
    /// A part of a page is being read: the page, and where in it the part begins.
    reads: Option<(PageId, u64)>,
    ended: bool,
}

impl Node {
    /// The machine of the pair has found the other one serving without something that was acknowledged here.
    pub(in crate::replication) fn begin_giving(
        &mut self,
        now: Now,
        tail: Tail,
        effects: &mut Effects,
    ) {
        let Some(half) = &mut self.half else { return };
        let Some(link) = half.machine.partner() else {
            return;
        };
        half.gift = Some(OutgoingMerge {
            link,
            tail,
            offered_at: now.monotonic,
            walk: None,
            sent: 0,
            there: 0,
            reads: None,
            ended: false,
        });
        self.say(Message::Tail(tail), effects);
    }

    /// Closes the link if the offer is not answered; the merge begins again on the next one. Heartbeats cause the turns.
    pub(in crate::replication) fn restart_unanswered_merge(
        &mut self,
        now: Now,
        effects: &mut Effects,
    ) {
        let link = self.half.as_ref().and_then(|half| half.machine.partner());
        if let Some(link) = link
            && let Some(gift) = self.gift(link)
            && gift.walk.is_none()
            && now.monotonic.since(gift.offered_at) > ANSWER_TIMEOUT
        {
            self.hang_up(now, link, effects);
        }
    }

    fn gift(&mut self, link: LinkId) -> Option<&mut OutgoingMerge> {
        let half = self.half.as_mut()?;
        let gives = matches!(half.machine.role(), Role::Merging { .. });
        half.gift.as_mut().filter(|it| gives && it.link == link)
    }

    /// The other one has so much of it.
    pub(in crate::replication) fn give_from(
        &mut self,
        link: LinkId,
        known: Progress,
        effects: &mut Effects,
    ) {
        let Some(tail) = self.gift(link).map(|gift| gift.tail) else {
            return;
        };
        let mut walk = Giving::new(self.engine.state(), tail.highest_id, known);
        if self.startup.salvaged.is_some() {
            let of_tail = self
                .startup
                .consumed
                .iter()
                .filter(|(at, _)| *at > tail.after);
            walk = walk.salvaged(of_tail.map(|(_, consumed)| *consumed));
        }
        if let Some(gift) = self.gift(link) {
            gift.walk = Some(walk);
        }
        self.give_on(effects);
    }

    /// So many things are there for good.
    pub(in crate::replication) fn given(
        &mut self,
        now: Now,
        link: LinkId,
        items: u64,
        effects: &mut Effects,
    ) {
        let Some(gift) = self.gift(link) else { return };
        gift.there = items.min(gift.sent);
        if !gift.ended || gift.there < gift.sent {
            return self.give_on(effects);
        }
        let left_out = gift.walk.as_ref().map_or(0, Giving::left_out);
        if let Some(half) = &mut self.half {
            half.gift = None;
        }
        self.decide(now, effects, |pair, view| pair.merged(left_out, view));
    }

    fn give_on(&mut self, effects: &mut Effects) {
        let state = self.engine.state();
        let Some(half) = &mut self.half else { return };
        let gives = matches!(half.machine.role(), Role::Merging { .. });
        let link = half.machine.partner().filter(|_| gives);
        let gift = half.gift.as_mut().filter(|gift| Some(gift.link) == link);
        let Some(gift) = gift else { return };
        let Some(walk) = &mut gift.walk else { return };
        let mut items = Vec::new();
        while !gift.ended && gift.reads.is_none() && gift.sent - gift.there < WINDOW {
            gift.sent += 1;
            match walk.next(state) {
                Step::Give(item) => items.push(item.encode()),
                Step::End => {
                    gift.ended = true;
                    items.push(bytes::Bytes::new());
                }
                Step::Read {
                    page,
                    offset,
                    length,
                } => {
                    gift.sent -= 1;
                    gift.reads = Some((page, offset));
                    let page = File::Page(page);
                    half.reads.push(page, Reader::Merge);
                    effects.disk.push(page.read(offset, length));
                }
            }
        }
        let items = items.into_iter().map(Message::Rescue);
        items.for_each(|item| self.say(item, effects));
    }

    /// The disk has answered; comes back if that was not asked for here.
    pub(in crate::replication) fn read_for_gift(
        &mut self,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let gift = self.half.as_mut().and_then(|half| half.gift.as_mut());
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
        // A link that broke may have left a question of an earlier gift.
        let Some(gift) = gift.filter(|gift| gift.reads == Some(part)) else {
            return Some(completion);
        };
        gift.reads = None;
        if let Some(walk) = &mut gift.walk {
            walk.read(bytes, self.engine.state());
        }
        self.give_on(effects);
        None
    }
}
