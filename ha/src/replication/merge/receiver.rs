// SPDX-License-Identifier: Apache-2.0
//! The active broker's side of a merge: it applies the items of its peer's tail.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_engine::merge::{Item, MergeTarget, Tail};
use hind_engine::storage::Position;
use hind_engine::storage::file::File;
use hind_engine::storage::request::{Completion, LargeCompletion};
use hind_model::time::Now;

use super::large_body::{BodyTransfer, Stage};
use crate::effect::Effects;
use crate::integrity::Integrity;
use crate::node::{Node, turn};
use crate::pair::HaEvent;
use crate::peer::{FileMessage, LinkId, Message};
use crate::policy::MergePolicy;
use crate::replication::PAIRED;

/// The peer's tail, while this broker receives it.
#[derive(Debug)]
pub(crate) struct IncomingMerge {
    /// The link to the peer.
    link: LinkId,
    taking: MergeTarget,
    /// The items that are not applied yet; `None` ends the merge.
    arrived: VecDeque<Option<Item>>,
    /// The transfer of the first item's large body.
    body: Option<BodyTransfer>,
    taken: u64,
    /// For each applied item: the position that makes it durable, and the count of items up to it.
    waiting: VecDeque<(Position, u64)>,
}

impl Node {
    /// The peer offers a tail that this broker lacks.
    pub(in crate::replication) fn on_merge_offer(
        &mut self,
        now: Now,
        link: LinkId,
        tail: Tail,
        effects: &mut Effects,
    ) {
        if !self.activation.serves() {
            // M10: this broker is about to serve, or has stopped. The peer finds out which on the next link.
            return self.hang_up(now, link, effects);
        }
        let replication = self.replication.as_mut().expect(PAIRED);
        let parks = replication.pair.merge_policy() == MergePolicy::Park;
        let (taking, known) = self.engine.begin_merging(tail, parks);
        replication.incoming_merge = Some(IncomingMerge {
            link,
            taking,
            arrived: VecDeque::new(),
            body: None,
            taken: 0,
            waiting: VecDeque::new(),
        });
        self.send_to_peer(Message::Known(known), effects);
    }

    fn incoming_merge(&mut self, link: LinkId) -> Option<&mut IncomingMerge> {
        let replication = self.replication.as_mut().expect(PAIRED);
        let merge = replication.incoming_merge.as_mut();
        merge.filter(|merge| merge.link == link)
    }

    /// An item of the merge has arrived.
    pub(in crate::replication) fn on_merge_item(
        &mut self,
        now: Now,
        link: LinkId,
        item: &Bytes,
        effects: &mut Effects,
    ) {
        let item = match item.is_empty() {
            true => None,
            false => match Item::decode(item) {
                Some(item) => Some(item),
                None => return self.refuse_merge(now, link, item.len(), effects),
            },
        };
        // An item without an accepted offer is the peer's error.
        if let Some(merge) = self.incoming_merge(link) {
            merge.arrived.push_back(item);
            self.apply_merge_items(now, effects);
        }
    }

    fn refuse_merge(&mut self, now: Now, link: LinkId, bytes: usize, effects: &mut Effects) {
        let peer = self.peer_address();
        Integrity::MergeItemRejected { peer, bytes }.log(effects);
        self.hang_up(now, link, effects);
    }

    /// Applies the items that have arrived, as far as their large bodies are synced.
    fn apply_merge_items(&mut self, now: Now, effects: &mut Effects) {
        while self.activation.serves()
            && let Some(merge) = &mut self.replication.as_mut().expect(PAIRED).incoming_merge
            && let Some(next) = merge.arrived.front()
        {
            let turn = &mut turn(now, &mut self.storage, effects);
            let large = next.as_ref().and_then(Item::large_body);
            let body = match (large, &merge.body) {
                (None, _) => None,
                (Some(_), Some(copy)) => match copy.stage {
                    Stage::Receiving | Stage::Sealing => return,
                    Stage::Complete => Some(copy.to()),
                    Stage::Gone => None,
                },
                (Some(large), None) => {
                    let copy = BodyTransfer::new(large, self.engine.body_to_merge(turn));
                    let want = copy.want();
                    merge.body = Some(copy);
                    return self.send_to_peer(want, effects);
                }
            };
            merge.body = None;
            let next = merge.arrived.pop_front().flatten();
            let lost = large.is_some() && body.is_none();
            match next {
                Some(item) if !lost => self.engine.merge(&mut merge.taking, item, body, turn),
                Some(_) => merge.taking.skip_missing_body(),
                None => {
                    let taken = merge.taking.counts();
                    effects.turnings.push(HaEvent::TookOver(taken));
                }
            }
            merge.taken += 1;
            let position = self.storage.appended();
            let last = merge.waiting.back();
            assert!(
                last.is_none_or(|(at, _)| *at <= position),
                "M6: merged items pass the gate in order"
            );
            merge.waiting.push_back((position, merge.taken));
        }
    }

    /// Reports to the peer how many items have passed the gate.
    pub(crate) fn confirm_merge(&mut self, effects: &mut Effects) {
        let durable = self.engine.gate().durable();
        let replication = self.replication.as_mut().expect(PAIRED);
        let partner = replication.pair.partner();
        if let Some(left) = replication
            .incoming_merge
            .take_if(|merge| Some(merge.link) != partner)
        {
            // The next merge starts with the first item that was not applied.
            let body = left.body.map(|copy| copy.to());
            let bodies = body.into_iter().chain(left.taking.bodies());
            effects
                .disk
                .extend(bodies.map(|id| File::Body(id).delete()));
        }
        let Some(merge) = &mut replication.incoming_merge else {
            return;
        };
        let mut confirmed = None;
        while let Some((_, items)) = merge.waiting.pop_front_if(|(at, _)| *at <= durable) {
            confirmed = Some(items);
        }
        if let Some(confirmed) = confirmed {
            self.send_to_peer(Message::Merged(confirmed), effects);
        }
    }

    /// Takes the reply to a request for a piece of a body. Returns any other message.
    pub(in crate::replication) fn on_body_piece(
        &mut self,
        now: Now,
        link: LinkId,
        message: Message,
        effects: &mut Effects,
    ) -> Option<Message> {
        let copy = self
            .incoming_merge(link)
            .and_then(|merge| merge.body.as_mut());
        let Some(copy) = copy.filter(|copy| copy.waits_for(&message)) else {
            return Some(message);
        };
        let part = match message {
            Message::File(_, FileMessage::Piece { bytes, .. }) => Some(bytes),
            _ => None,
        };
        effects.disk.extend(copy.take(part));
        if copy.stage == Stage::Receiving {
            let want = copy.want();
            self.send_to_peer(want, effects);
        }
        self.apply_merge_items(now, effects);
        None
    }

    /// Takes a completion about the body that is being transferred. Returns any other.
    pub(in crate::replication) fn on_body_written(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let replication = self.replication.as_mut().expect(PAIRED);
        let merge = replication.incoming_merge.as_mut();
        let Some(copy) = merge.and_then(|merge| merge.body.as_mut()) else {
            return Some(completion);
        };
        match completion {
            Completion::Large(LargeCompletion::Appended(id, _)) if id == copy.to() => {}
            Completion::Large(LargeCompletion::Sealed(id)) if id == copy.to() => {
                copy.stage = Stage::Complete;
                self.apply_merge_items(now, effects);
            }
            completion => return Some(completion),
        }
        None
    }
}
