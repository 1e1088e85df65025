// SPDX-License-Identifier: Apache-2.0
//! The half that serves.

use std::collections::VecDeque;

use bytes::Bytes;
use hind_engine::merge::{Item, Tail, Taking};
use hind_engine::storage::Position;
use hind_engine::storage::file::File;
use hind_engine::storage::request::{Completion, LargeCompletion};
use hind_model::time::Now;

use super::body::{Copy, Stage};
use crate::effect::Effects;
use crate::node::{Node, turn};
use crate::pair::HaEvent;
use crate::peer::{FileMessage, LinkId, Loss, Message, PeerEvent, PeerRequest};
use crate::policy::MergePolicy;

/// What the other half has alone, on its way here.
#[derive(Debug)]
pub(crate) struct Merge {
    /// Over which link.
    link: LinkId,
    taking: Taking,
    /// What has come and waits for its turn; `None`: that was all.
    arrived: VecDeque<Option<Item>>,
    /// The body of the first of them.
    body: Option<Copy>,
    taken: u64,
    /// So many things are here for good when this is.
    waiting: VecDeque<(Position, u64)>,
}

impl Node {
    /// The other half has something that this one lacks.
    pub(in crate::replication) fn begin_merge(
        &mut self,
        now: Now,
        link: LinkId,
        tail: Tail,
        effects: &mut Effects,
    ) {
        if !self.activation.serves() {
            // It is about to, or has ceased: over the next link the other one will find out which.
            return self.hang_up(now, link, effects);
        }
        if let Some(half) = &mut self.half {
            let parks = half.machine.merge_policy() == MergePolicy::Park;
            let (taking, known) = self.engine.begin_merging(tail, parks);
            half.merge = Some(Merge {
                link,
                taking,
                arrived: VecDeque::new(),
                body: None,
                taken: 0,
                waiting: VecDeque::new(),
            });
            self.say(Message::Known(known), effects);
        }
    }

    fn merge(&mut self, link: LinkId) -> Option<&mut Merge> {
        let merge = self.half.as_mut()?.merge.as_mut();
        merge.filter(|merge| merge.link == link)
    }

    /// A thing that it has.
    pub(in crate::replication) fn rescue(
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
                None => return self.refuse_merge(now, link, effects),
            },
        };
        if let Some(merge) = self.merge(link) {
            merge.arrived.push_back(item);
            self.merge_on(now, effects);
        }
    }

    fn refuse_merge(&mut self, now: Now, link: LinkId, effects: &mut Effects) {
        let why = "what it has alone cannot be read";
        effects.turnings.push(HaEvent::Refused(why));
        self.hang_up(now, link, effects);
    }

    pub(in crate::replication) fn hang_up(
        &mut self,
        now: Now,
        link: LinkId,
        effects: &mut Effects,
    ) {
        effects.peers.push(PeerRequest::HangUp(link));
        let lost = PeerEvent::Lost(Loss::Broken);
        self.decide(now, effects, |pair, view| pair.peer(link, lost, view));
    }

    /// Takes over what has come, as far as its bodies are here.
    fn merge_on(&mut self, now: Now, effects: &mut Effects) {
        while self.activation.serves()
            && let Some(merge) = self.half.as_mut().and_then(|half| half.merge.as_mut())
            && let Some(next) = merge.arrived.front()
        {
            let turn = &mut turn(now, &mut self.storage, effects);
            let large = next.as_ref().and_then(Item::large_body);
            let body = match (large, &merge.body) {
                (None, _) => None,
                (Some(_), Some(copy)) => match copy.stage {
                    Stage::Coming | Stage::Sealing => return,
                    Stage::Whole => Some(copy.to()),
                    Stage::Gone => None,
                },
                (Some(large), None) => {
                    let copy = Copy::new(large, self.engine.body_to_merge(turn));
                    let want = copy.want();
                    merge.body = Some(copy);
                    return self.say(want, effects);
                }
            };
            merge.body = None;
            let next = merge.arrived.pop_front().flatten();
            let lost = large.is_some() && body.is_none();
            match next {
                Some(item) if !lost => self.engine.merge(&mut merge.taking, item, body, turn),
                Some(_) => merge.taking.pass_over(),
                None => {
                    let taken = merge.taking.taken();
                    effects.turnings.push(HaEvent::TookOver(taken));
                }
            }
            merge.taken += 1;
            let position = self.storage.appended();
            merge.waiting.push_back((position, merge.taken));
        }
    }

    /// Says what is here for good by now.
    pub(crate) fn confirm_merge(&mut self, effects: &mut Effects) {
        let durable = self.engine.gate().durable();
        let Some(half) = &mut self.half else { return };
        let partner = half.machine.partner();
        if let Some(left) = half.merge.take_if(|merge| Some(merge.link) != partner) {
            // When the other one comes back it begins with what is not here.
            let body = left.body.map(|copy| copy.to());
            let bodies = body.into_iter().chain(left.taking.bodies());
            effects
                .disk
                .extend(bodies.map(|id| File::Body(id).delete()));
        }
        let Some(merge) = &mut half.merge else { return };
        let mut there = None;
        while let Some((_, items)) = merge.waiting.pop_front_if(|(at, _)| *at <= durable) {
            there = Some(items);
        }
        if let Some(there) = there {
            self.say(Message::Merged(there), effects);
        }
    }

    /// A part of a body has come, or it is not there; comes back if nothing here waits for it.
    pub(in crate::replication) fn body_came(
        &mut self,
        now: Now,
        link: LinkId,
        message: Message,
        effects: &mut Effects,
    ) -> Option<Message> {
        let copy = self.merge(link).and_then(|merge| merge.body.as_mut());
        let Some(copy) = copy.filter(|copy| copy.waits_for(&message)) else {
            return Some(message);
        };
        let part = match message {
            Message::File(_, FileMessage::Piece { bytes, .. }) => Some(bytes),
            _ => None,
        };
        effects.disk.extend(copy.take(part));
        if copy.stage == Stage::Coming {
            let want = copy.want();
            self.say(want, effects);
        }
        self.merge_on(now, effects);
        None
    }

    /// The disk has written to a body; comes back if that was not asked for here.
    pub(in crate::replication) fn body_written(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) -> Option<Completion> {
        let merge = self.half.as_mut().and_then(|half| half.merge.as_mut());
        let Some(copy) = merge.and_then(|merge| merge.body.as_mut()) else {
            return Some(completion);
        };
        match completion {
            Completion::Large(LargeCompletion::Appended(id, _)) if id == copy.to() => {}
            Completion::Large(LargeCompletion::Sealed(id)) if id == copy.to() => {
                copy.stage = Stage::Whole;
                self.merge_on(now, effects);
            }
            completion => return Some(completion),
        }
        None
    }
}
