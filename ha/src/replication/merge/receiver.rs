// SPDX-License-Identifier: Apache-2.0
//! The active broker's side of a merge: it applies the items of its peer's tail.

use std::collections::VecDeque;

use hind_engine::engine::Engine;
use hind_engine::journal::file::File;
use hind_engine::journal::request::{Completion, LargeCompletion};
use hind_engine::journal::{Position, Storage};
use hind_engine::merge::{Item, MergeTarget, Tail};
use hind_model::time::Now;

use super::large_body::{BodyTransfer, Stage};
use crate::effect::Effects;
use crate::event::HaEvent;
use crate::pair::Pair;
use crate::peer::{FileMessage, LinkId, Message};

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
    /// The work budget has ended before the items that have arrived.
    pub is_paused: bool,
    /// For each applied item: the position that makes it durable, and the count of items up to it.
    waiting: VecDeque<(Position, u64)>,
}

impl IncomingMerge {
    /// Accepts a tail that this broker lacks. With `parks`, its messages are not delivered.
    pub fn accept(
        link: LinkId,
        tail: Tail,
        parks: bool,
        engine: &mut Engine,
        effects: &mut Effects,
    ) -> Self {
        let (taking, known) = engine.begin_merging(tail, parks);
        effects.send_to_peer(Some(link), Message::Known(known));
        Self {
            link,
            taking,
            arrived: VecDeque::new(),
            body: None,
            taken: 0,
            is_paused: false,
            waiting: VecDeque::new(),
        }
    }

    pub fn link(&self) -> LinkId {
        self.link
    }

    /// An item has arrived; `None` ends the merge.
    pub fn push(&mut self, item: Option<Item>) {
        self.arrived.push_back(item);
    }

    /// Applies the items that have arrived, as far as their large bodies are synced.
    pub fn apply(
        &mut self,
        now: Now,
        storage: &mut Storage,
        engine: &mut Engine,
        pair: &Pair,
        effects: &mut Effects,
    ) {
        let before = self.taken;
        self.is_paused = false;
        while let Some(next) = self.arrived.front() {
            if self.taken > before && engine.is_exhausted() {
                self.is_paused = true;
                return;
            }
            let turn = &mut effects.turn(now, storage);
            let large = next.as_ref().and_then(Item::large_body);
            let body = match (large, &self.body) {
                (None, _) => None,
                (Some(_), Some(copy)) => match copy.stage {
                    Stage::Receiving | Stage::Sealing => return,
                    Stage::Complete => Some(copy.to()),
                    Stage::Gone => None,
                },
                (Some(large), None) => {
                    let copy = BodyTransfer::new(large, engine.body_to_merge(turn));
                    let want = copy.want();
                    self.body = Some(copy);
                    return effects.send_to_peer(pair.partner(), want);
                }
            };
            self.body = None;
            let next = self.arrived.pop_front().flatten();
            let lost = large.is_some() && body.is_none();
            match next {
                Some(item) if !lost => engine.merge(&mut self.taking, item, body, turn),
                Some(_) => self.taking.skip_missing_body(),
                None => {
                    engine.finish_merging(&self.taking, turn);
                    // M11: a third broker may have a tail too.
                    if !pair.has_spares() {
                        engine.end_split();
                    } else if pair.lacks_link() {
                        engine.report_kept_publications(turn);
                    }
                    let taken = self.taking.counts();
                    effects.turnings.push(HaEvent::TookOver(taken));
                }
            }
            self.taken += 1;
            let position = storage.appended();
            let last = self.waiting.back();
            assert!(
                last.is_none_or(|(at, _)| *at <= position),
                "M6: merged items pass the gate in order"
            );
            self.waiting.push_back((position, self.taken));
        }
    }

    /// Reports to the peer how many items have passed the gate, which is open up to `durable`.
    pub fn confirm(&mut self, durable: Position, effects: &mut Effects) {
        let mut confirmed = None;
        while let Some((_, items)) = self.waiting.pop_front_if(|(at, _)| *at <= durable) {
            confirmed = Some(items);
        }
        if let Some(confirmed) = confirmed {
            effects.send_to_peer(Some(self.link), Message::Merged(confirmed));
        }
    }

    /// The link is lost: deletes the unused bodies. The next merge starts with the first item that was not applied.
    pub fn abandon(self, effects: &mut Effects) {
        let body = self.body.map(|copy| copy.to());
        let bodies = body.into_iter().chain(self.taking.bodies());
        effects
            .disk
            .extend(bodies.map(|id| File::Body(id).delete()));
    }

    /// Takes the reply to a request for a piece of a body. Returns any other message.
    pub fn on_body_piece(&mut self, message: Message, effects: &mut Effects) -> Option<Message> {
        let Some(copy) = self.body.as_mut().filter(|copy| copy.waits_for(&message)) else {
            return Some(message);
        };
        let part = match message {
            Message::File(_, FileMessage::Piece { bytes, .. }) => Some(bytes),
            _ => None,
        };
        effects.disk.extend(copy.take(part));
        if copy.stage == Stage::Receiving {
            effects.send_to_peer(Some(self.link), copy.want());
        }
        None
    }

    /// Takes a completion about the body that is being transferred. Returns any other.
    pub fn on_body_written(&mut self, completion: Completion) -> Option<Completion> {
        let Some(copy) = &mut self.body else {
            return Some(completion);
        };
        match completion {
            Completion::Large(LargeCompletion::Appended(id, _)) if id == copy.to() => {}
            Completion::Large(LargeCompletion::Sealed(id)) if id == copy.to() => {
                copy.stage = Stage::Complete;
            }
            completion => return Some(completion),
        }
        None
    }
}
