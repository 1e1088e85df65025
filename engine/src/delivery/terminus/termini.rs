// SPDX-License-Identifier: Apache-2.0
//! The registry of termini, indexed by name and by stage.

use std::ops::RangeInclusive;
use std::sync::Arc;

use hind_model::id::{ConnectionId, SessionId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::terminus::{Expiry, Tag};
use hind_model::time::Instant;

use super::source::Source;
use crate::keys::ConsumerKey;

/// The approximate size in bytes of a terminus without its strings, and of a delivery tag.
const TERMINUS_WEIGHT: u64 = 1024;
const TAG_WEIGHT: u64 = 80;

/// The key of a terminus. It includes the user, because any client can claim any container id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Name {
    pub user: Arc<str>,
    pub container: Option<Arc<str>>,
    pub link: Arc<str>,
    pub is_source: bool,
}

/// What a terminus waits for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Stage {
    /// Expires at this time. This variant sorts first, so the next expiry is the first entry of the index.
    Expiring(Instant),
    /// Waits for the end of this session, or of the connection if `None`.
    Detached(ConnectionId, Option<SessionId>),
    /// Waits for this link to detach.
    Attached(ConsumerKey),
}

/// A source or target that can outlive its link.
#[derive(Debug)]
pub(super) struct Terminus {
    pub name: Name,
    /// Address and selector.
    pub node: (Arc<str>, String),
    pub expiry: Expiry,
    /// The session of its last link.
    pub session: SessionId,
    pub stage: Stage,
    /// `None` for a target.
    pub source: Option<Source>,
    /// The deliveries that a target has accepted and its sender has not settled.
    pub accepted: OrderedSet<Tag>,
}

impl Terminus {
    fn weight(&self) -> u64 {
        let container = self.name.container.as_deref().unwrap_or_default();
        let texts = container.len() + self.name.link.len() + self.node.0.len() + self.node.1.len();
        TERMINUS_WEIGHT + texts as u64 + TAG_WEIGHT * self.accepted.len() as u64
    }
}

/// The index key of a terminus, valid until [`Termini::take`].
pub(super) type Place = (Stage, u64);

/// All termini. To change one, take it out and put it back.
///
/// *Invariants*: both maps hold the same termini; a link has at most one; `weight` is the sum of their weights.
#[derive(Debug, Default)]
pub(crate) struct Termini {
    by_stage: OrderedMap<Place, Box<Terminus>>,
    by_name: OrderedMap<Name, Place>,
    last: u64,
    weight: u64,
}

impl Termini {
    pub(super) fn put(&mut self, terminus: Box<Terminus>) {
        self.last += 1;
        let place = (terminus.stage, self.last);
        self.weight += terminus.weight();
        let before = self.by_name.insert(terminus.name.clone(), place);
        assert!(before.is_none(), "a name has one terminus");
        self.by_stage.insert(place, terminus);
    }

    pub(super) fn take(&mut self, place: Place) -> Option<Box<Terminus>> {
        let terminus = self.by_stage.remove(&place)?;
        self.by_name.remove(&terminus.name);
        self.weight -= terminus.weight();
        Some(terminus)
    }

    pub(super) fn named(&self, name: &Name) -> Option<Place> {
        self.by_name.get(name).copied()
    }

    /// The termini in this range of stages.
    pub(super) fn within(
        &self,
        stages: RangeInclusive<Stage>,
    ) -> impl Iterator<Item = (Place, &Terminus)> {
        let all = self
            .by_stage
            .range((*stages.start(), 0)..=(*stages.end(), u64::MAX));
        all.map(|(place, terminus)| (*place, &**terminus))
    }

    /// The terminus that a link is attached to.
    pub(super) fn of(&self, link: ConsumerKey) -> Option<Place> {
        let stage = Stage::Attached(link);
        self.within(stage..=stage).next().map(|(place, _)| place)
    }

    /// The approximate size of all termini in bytes.
    pub(super) fn weight(&self) -> u64 {
        self.weight
    }

    /// Records that the target of a link has accepted a delivery.
    pub(crate) fn accept(&mut self, link: ConsumerKey, tag: Tag) {
        if self.accepted(link).is_some_and(|all| all.insert(tag)) {
            self.weight += TAG_WEIGHT;
        }
    }

    /// Forgets an accepted delivery that its sender has settled.
    pub(crate) fn settle(&mut self, link: ConsumerKey, tag: &[u8]) {
        if self.accepted(link).is_some_and(|all| all.remove(tag)) {
            self.weight -= TAG_WEIGHT;
        }
    }

    fn accepted(&mut self, link: ConsumerKey) -> Option<&mut OrderedSet<Tag>> {
        let place = self.of(link)?;
        Some(&mut self.by_stage.get_mut(&place)?.accepted)
    }

    /// When the next terminus expires.
    pub fn deadline(&self) -> Option<Instant> {
        match self.by_stage.first_key_value()? {
            ((Stage::Expiring(at), _), _) => Some(*at),
            _ => None,
        }
    }
}
