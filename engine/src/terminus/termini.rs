// SPDX-License-Identifier: Apache-2.0
//! All termini that are kept: by their names, and by what each waits for.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use hind_model::id::{ConnectionId, SessionId};
use hind_model::terminus::{Expiry, Tag};
use hind_model::time::Instant;

use super::source::Source;
use crate::consumer_key::ConsumerKey;

/// About so many bytes a terminus takes beside its texts, and so many a tag.
const TERMINUS_WEIGHT: u64 = 1024;
const TAG_WEIGHT: u64 = 80;

/// What a terminus is found by. The user belongs to it: anybody can name any container.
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
    /// For this time, when it goes. First in the order, so that the next of them is the first of all.
    Expiring(Instant),
    /// For the end of this session, or (`None`) of the connection.
    Detached(ConnectionId, Option<SessionId>),
    /// For the end of this link.
    Attached(ConsumerKey),
}

/// One terminus.
#[derive(Debug)]
pub(super) struct Terminus {
    pub name: Name,
    /// Address and selector.
    pub node: (Arc<str>, String),
    pub expiry: Expiry,
    /// That of its last link.
    pub session: SessionId,
    pub stage: Stage,
    /// `None`: it is a target.
    pub source: Option<Source>,
    /// What a target has accepted and its sender has not settled.
    pub accepted: BTreeSet<Tag>,
}

impl Terminus {
    fn weight(&self) -> u64 {
        let container = self.name.container.as_deref().unwrap_or_default();
        let texts = container.len() + self.name.link.len() + self.node.0.len() + self.node.1.len();
        TERMINUS_WEIGHT + texts as u64 + TAG_WEIGHT * self.accepted.len() as u64
    }
}

/// Where a terminus stands among the others until it is taken out.
pub(super) type Place = (Stage, u64);

/// All of them. One is changed by taking it out and putting it back.
///
/// *Invariants*: both maps have the same termini; a link has one at most; `weight` is the sum of theirs.
#[derive(Debug, Default)]
pub(crate) struct Termini {
    by_stage: BTreeMap<Place, Box<Terminus>>,
    by_name: BTreeMap<Name, Place>,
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

    /// Those in these stages.
    pub(super) fn within(
        &self,
        stages: RangeInclusive<Stage>,
    ) -> impl Iterator<Item = (Place, &Terminus)> {
        let all = self
            .by_stage
            .range((*stages.start(), 0)..=(*stages.end(), u64::MAX));
        all.map(|(place, terminus)| (*place, &**terminus))
    }

    /// The one that a link is attached to.
    pub(super) fn of(&self, link: ConsumerKey) -> Option<Place> {
        let stage = Stage::Attached(link);
        self.within(stage..=stage).next().map(|(place, _)| place)
    }

    /// About so many bytes they take.
    pub(super) fn weight(&self) -> u64 {
        self.weight
    }

    /// The target of a link has accepted a delivery.
    pub(crate) fn accept(&mut self, link: ConsumerKey, tag: Tag) {
        if self.accepted(link).is_some_and(|all| all.insert(tag)) {
            self.weight += TAG_WEIGHT;
        }
    }

    /// Its sender has settled that.
    pub(crate) fn settle(&mut self, link: ConsumerKey, tag: &[u8]) {
        if self.accepted(link).is_some_and(|all| all.remove(tag)) {
            self.weight -= TAG_WEIGHT;
        }
    }

    fn accepted(&mut self, link: ConsumerKey) -> Option<&mut BTreeSet<Tag>> {
        let place = self.of(link)?;
        Some(&mut self.by_stage.get_mut(&place)?.accepted)
    }

    /// When the next one goes.
    pub fn deadline(&self) -> Option<Instant> {
        match self.by_stage.first_key_value()? {
            ((Stage::Expiring(at), _), _) => Some(*at),
            _ => None,
        }
    }
}
