// SPDX-License-Identifier: Apache-2.0
//! The merge after a split brain: the records that only the yielding broker acknowledged are added to the active broker.
//! `ha/PROTOCOL.md`, M2 to M10.
//!
//! ```text
//! yielding broker                    active broker
//!    Tail ────────────────────────▶    looks up the progress of an earlier merge
//!    ◀──────────────────────── Known
//!    Rescue, Rescue, … ───────────▶    ordinary changes, which pass its gate
//!    ◀─────────────────── Merged(n)    n items are durable
//!    Rescue (empty) ──────────────▶
//!    ◀─────────────────── Merged(all)  the yielding broker cuts its journal and joins
//! ```
//!
//! The yielding broker's journal is unchanged until the end. After any failure the merge starts again, and skips what the
//! active broker has.

mod large_body;
mod receiver;
mod sender;

use bytes::Bytes;
use hind_engine::engine::Engine;
use hind_engine::journal::file::File;
use hind_engine::journal::request::Completion;
use hind_engine::journal::{Position, Storage};
use hind_engine::merge::{Item, Progress, Tail};
use hind_engine::state::State;
use hind_model::time::{Instant, Now};

use super::Replication;
use crate::effect::Effects;
use crate::event::Integrity;
use crate::identity::NodeState;
use crate::integrity::Startup;
use crate::pair::Role;
use crate::peer::{LinkId, Message};
use crate::policy::MergePolicy;
pub(super) use receiver::IncomingMerge;
pub(super) use sender::OutgoingMerge;

/// The yielding broker's side.
impl Replication {
    /// Offers the active broker a tail that it lacks.
    pub fn offer_merge(
        &mut self,
        now: Instant,
        tail: Tail,
        own: &NodeState,
        effects: &mut Effects,
    ) {
        // The link may have been closed before this order was carried out. M9: the merge starts again on the next one.
        if let Some(link) = self.pair.partner() {
            self.outgoing_merge = Some(OutgoingMerge::offer(now, link, tail, own, effects));
        }
    }

    /// The link to close because the offer is not answered; the merge begins again on the next one. Heartbeats cause the
    /// turns.
    pub fn unanswered_merge(&self, now: Instant) -> Option<LinkId> {
        let merge = self.outgoing_merge.as_ref()?;
        (self.is_merging() && merge.is_unanswered(now)).then(|| merge.link())
    }

    /// D18: whether an open merge goes on without an unavailable file.
    pub(super) fn leaves_out_files(&self, now: Instant) -> bool {
        let merge = self.outgoing_merge.as_ref();
        merge.is_some_and(|it| it.leaves_out_files(now)) && self.is_merging()
    }

    /// Whether the outgoing merge is still open. It may have been given up, or its link lost, while a reply or a page was
    /// on its way.
    fn is_merging(&self) -> bool {
        let link = self.outgoing_merge.as_ref().map(OutgoingMerge::link);
        matches!(self.pair.role(), Role::Merging { .. }) && link == self.pair.partner()
    }

    /// The active broker has reported the progress of an earlier merge: sends the rest.
    pub fn on_known(
        &mut self,
        known: Progress,
        state: &State,
        startup: &Startup,
        effects: &mut Effects,
    ) {
        if self.is_merging()
            && let Some(merge) = &mut self.outgoing_merge
        {
            merge.on_known(known, state, startup);
            merge.send_items(
                self.pair.level_of(merge.link()),
                state,
                &mut self.reads,
                effects,
            );
        }
    }

    /// The active broker has confirmed so many items. If that ends the merge, returns the number of messages left out.
    #[must_use]
    pub fn on_merged(&mut self, items: u64, state: &State, effects: &mut Effects) -> Option<u64> {
        let is_merging = self.is_merging();
        let merge = self.outgoing_merge.as_mut().filter(|_| is_merging)?;
        let left_out = merge.on_merged(items);
        match left_out {
            Some(_) => self.outgoing_merge = None,
            None => merge.send_items(
                self.pair.level_of(merge.link()),
                state,
                &mut self.reads,
                effects,
            ),
        }
        left_out
    }

    /// Takes the bytes of a page that were read for the merge.
    pub(super) fn on_merge_page_read(
        &mut self,
        part: (File, u64),
        bytes: &Bytes,
        state: &State,
        effects: &mut Effects,
    ) {
        let is_merging = self.is_merging();
        if let Some(merge) = &mut self.outgoing_merge
            && merge.on_page_read(part, bytes, state, effects)
            && is_merging
        {
            let level = self.pair.level_of(merge.link());
            merge.send_items(level, state, &mut self.reads, effects);
        }
    }
}

/// The active broker's side. [`Replication::apply_merge_items`] follows whatever these methods take.
impl Replication {
    /// The peer offers a tail that this broker lacks.
    pub fn on_merge_offer(
        &mut self,
        link: LinkId,
        tail: Tail,
        engine: &mut Engine,
        effects: &mut Effects,
    ) {
        let parks = self.pair.merge_policy() == MergePolicy::Park;
        self.incoming_merge = Some(IncomingMerge::accept(link, tail, parks, engine, effects));
    }

    fn incoming_merge(&mut self, link: LinkId) -> Option<&mut IncomingMerge> {
        self.incoming_merge
            .as_mut()
            .filter(|merge| merge.link() == link)
    }

    /// An item of the merge has arrived. Returns `false` if it cannot be decoded; the link is then to be closed.
    #[must_use]
    pub fn on_merge_item(&mut self, link: LinkId, encoded: &Bytes, effects: &mut Effects) -> bool {
        let item = match (!encoded.is_empty()).then(|| Item::decode(encoded)) {
            Some(None) => {
                let (peer, bytes) = (self.peer_address(), encoded.len());
                Integrity::MergeItemRejected { peer, bytes }.log(effects);
                return false;
            }
            item => item.flatten(),
        };
        // An item without an accepted offer is the peer's error.
        if let Some(merge) = self.incoming_merge(link) {
            merge.push(item);
        }
        true
    }

    /// Takes the reply to a request for a piece of a body. Returns any other message.
    pub fn on_body_piece(
        &mut self,
        link: LinkId,
        message: Message,
        effects: &mut Effects,
    ) -> Option<Message> {
        match self.incoming_merge(link) {
            Some(merge) => merge.on_body_piece(message, effects),
            None => Some(message),
        }
    }

    /// Takes a completion about the body that is being transferred. Returns any other.
    pub fn on_body_written(&mut self, completion: Completion) -> Option<Completion> {
        match &mut self.incoming_merge {
            Some(merge) => merge.on_body_written(completion),
            None => Some(completion),
        }
    }

    /// Applies the items that have arrived, on a broker that serves.
    pub fn apply_merge_items(
        &mut self,
        now: Now,
        storage: &mut Storage,
        engine: &mut Engine,
        effects: &mut Effects,
    ) {
        if let Some(merge) = &mut self.incoming_merge {
            merge.apply(now, storage, engine, &self.pair, effects);
        }
    }

    /// Whether [`Self::apply_merge_items`] has left items for a later turn.
    pub(crate) fn has_merge_items(&self) -> bool {
        self.incoming_merge.as_ref().is_some_and(|it| it.is_paused)
    }

    /// Reports to the peer how many items have passed the gate, which is open up to `durable`.
    pub fn confirm_merge(&mut self, durable: Position, effects: &mut Effects) {
        let partner = self.pair.partner();
        if let Some(lost) = self
            .incoming_merge
            .take_if(|merge| Some(merge.link()) != partner)
        {
            lost.abandon(effects);
        }
        if let Some(merge) = &mut self.incoming_merge {
            merge.confirm(durable, effects);
        }
    }
}
