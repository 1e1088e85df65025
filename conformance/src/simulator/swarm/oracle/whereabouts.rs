// SPDX-License-Identifier: Apache-2.0
//! On which queue each message has been, and when. That shows which messages an event can have touched.
//!
//! It only narrows excuses, so it is recorded only in runs whose features give one.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::{Failure, Incident, OPEN, Place};
use crate::simulator::feature::Feature::SharedStore;

/// A queue on one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Location {
    pub node: usize,
    /// `None` for a queue that messages only pass, such as a store-and-forward queue.
    pub place: Option<Place>,
}

/// The time that a message has spent on a queue.
#[derive(Debug)]
struct Stay {
    location: Location,
    from: u64,
    until: u64,
    /// The queue has shown which message it is.
    is_listed: bool,
    /// It has ended because its broker did.
    is_cut: bool,
}

/// What a queue has discarded in one call of its broker, by the queue's counters.
#[derive(Debug)]
pub struct Removal {
    pub at: u64,
    pub location: Location,
    /// By a purge, or as dead letters.
    pub killed: u64,
    /// By a ring or a newer value.
    pub replaced: u64,
    /// The most messages that the queue can have had.
    pub length: u64,
    /// All messages that have left the queue in that call, if they are known.
    pub uids: Option<Vec<usize>>,
}

#[derive(Debug, Default)]
pub struct Whereabouts {
    /// By uid. `None` has the times in which a queue had messages that could not be listed.
    stays: BTreeMap<Option<usize>, Vec<Stay>>,
    pub removals: Vec<Removal>,
}

impl Whereabouts {
    /// Returns the number of the stay, for [`Whereabouts::end`].
    pub fn begin(&mut self, uid: Option<usize>, location: Location, now: u64) -> usize {
        let stays = self.stays.entry(uid).or_default();
        stays.push(Stay {
            location,
            from: now,
            until: OPEN,
            is_listed: uid.is_some(),
            is_cut: false,
        });
        stays.len() - 1
    }

    pub fn end(&mut self, uid: Option<usize>, number: usize, now: u64, is_cut: bool) {
        let stay = &mut self.stays.get_mut(&uid).expect("it has begun")[number];
        (stay.until, stay.is_cut) = (now, is_cut);
    }

    fn of(&self, uid: Option<usize>) -> impl Iterator<Item = &Stay> {
        self.stays.get(&uid).into_iter().flatten()
    }
}

impl<'a> Case<'a> {
    /// The stays in which it was listed.
    fn stays(self) -> impl Iterator<Item = &'a Stay> {
        self.oracle.whereabouts.of(Some(self.uid))
    }

    /// The stays that it has or may have had in a span of time.
    fn possible_stays(self, from: u64, until: u64) -> impl Iterator<Item = &'a Stay> {
        let unlisted = self.oracle.whereabouts.of(None).filter(move |it| {
            let (from, until) = (it.from.max(from).max(self.sent.at), it.until.min(until));
            from <= until && !self.is_listed_elsewhere(it.location, from, until)
        });
        let listed = self
            .stays()
            .filter(move |it| it.from <= until && from <= it.until);
        listed.chain(unlisted)
    }

    /// Whether it was on its queue at another node of the same site for a whole span of time. A node that scales down keeps a
    /// message until the target has confirmed it.
    fn is_listed_elsewhere(self, location: Location, from: u64, until: u64) -> bool {
        self.stays_at_site(location.node).any(|it| {
            it.location.node != location.node
                && it.from < from
                && until < it.until
                && !self.ends_in_scale_down(it, until)
        })
    }

    /// Whether a stay ends in a scale-down of its node that has begun by a time.
    fn ends_in_scale_down(self, stay: &Stay, by: u64) -> bool {
        let mut incidents = self.oracle.incidents.during(stay.until, by);
        incidents.any(|it| it.is(&[Failure::ScaleDown]) && it.node == stay.location.node)
    }

    fn is_same_site(self, one: usize, other: usize) -> bool {
        self.scenario.nodes[one].site == self.scenario.nodes[other].site
    }

    /// Its stays on its own queue at the site of a node.
    fn stays_at_site(self, node: usize) -> impl Iterator<Item = &'a Stay> {
        self.stays().filter(move |it| {
            it.location.place == Some(self.place) && self.is_same_site(it.location.node, node)
        })
    }

    /// Whether it has been on its queue at the site of a node. A crash can undo an arrival that its producer or the sending node has not
    /// seen confirmed.
    pub fn was_queued_beside(self, node: usize) -> bool {
        let is_resent = |stay: &Stay| {
            let mut others = self.possible_stays(stay.until, stay.until);
            others.any(|it| {
                it.location.place.is_none()
                    && it.location.node != stay.location.node
                    && self.is_same_site(it.location.node, node)
            })
        };
        self.stays_at_site(node)
            .any(|it| self.sent.confirmed_at <= it.until && !(it.is_cut && is_resent(it)))
    }

    /// Whether its queue on a node had messages that could not be listed at a time.
    pub fn has_unlisted_neighbours(self, node: usize, at: u64) -> bool {
        let location = Location {
            node,
            place: Some(self.place),
        };
        let mut stays = self.oracle.whereabouts.of(None);
        stays.any(|it| it.location == location && (it.from..=it.until).contains(&at))
    }

    /// Whether it can have been between two nodes during an incident.
    pub fn may_be_in_transit(self, incident: &Incident) -> bool {
        self.possible_stays(incident.from, incident.until)
            .any(|it| {
                it.location.place.is_none() && self.is_same_site(it.location.node, incident.node)
            })
    }

    /// Whether the node of a failure can have held it, or was receiving it from its producer.
    pub fn may_be_held_in(self, failure: &Incident) -> bool {
        let is_being_sent = (self.sent.at..=self.sent.confirmed_at).contains(&failure.from)
            && [Some(self.sent.node), self.sent.repeated_on].contains(&Some(failure.node));
        let holds = |place: Place| {
            place == self.place || place.address == self.place.address && place.kind.is_side()
        };
        // A broker can drop its queues some time before it closes its acceptors.
        let is_restart = failure.is(&[Failure::Restart]);
        let from = if is_restart {
            failure.settled
        } else {
            failure.from
        };
        // A broker that is cut off from its shared store ends after its successor has begun to serve.
        let ends_late = |it: &Stay| {
            self.scenario.has(SharedStore)
                && self.oracle.incidents.settled_before(it.until) == failure.settled
        };
        let ends_with_broker = |it: &Stay| {
            it.is_cut
                && (it.until <= failure.until || ends_late(it))
                && !self.is_listed_elsewhere(it.location, it.until, it.until)
        };
        is_being_sent
            || self.possible_stays(from, failure.until).any(|it| {
                it.location.node == failure.node
                    && it.location.place.is_none_or(holds)
                    && (!is_restart || ends_with_broker(it))
                    && !self.has_outlived(it)
            })
    }

    /// Whether it has come to its queue after a stay, so that it was not lost in that.
    fn has_outlived(self, stay: &Stay) -> bool {
        // A side queue can get the same message from several queues during one stay.
        let is_side = stay.location.place.is_some_and(|it| it.kind.is_side());
        let after = if stay.is_listed && !is_side {
            stay.from
        } else {
            stay.until
        };
        self.stays_at_site(stay.location.node)
            .any(|it| it.from > after)
    }

    /// Whether it can have been on its way to another node while that had another message on its queue.
    pub fn may_have_arrived_beside(self, other: Self) -> bool {
        let scales_down = |stay: &Stay| self.ends_in_scale_down(stay, stay.until);
        self.possible_stays(0, OPEN)
            .filter(|it| {
                it.location
                    .place
                    .is_none_or(|place| place == self.place && scales_down(it))
            })
            .any(|own| {
                let from = own.from.max(self.sent.at);
                other.possible_stays(from, own.until).any(|it| {
                    it.location.place == Some(self.place)
                        && it.location.node != own.location.node
                        && self.is_same_site(it.location.node, own.location.node)
                })
            })
    }

    /// Whether it can be among the messages that a queue has discarded.
    pub fn may_be_in(self, removal: &Removal) -> bool {
        let Removal { at, location, .. } = *removal;
        location.place == Some(self.place)
            && match &removal.uids {
                Some(uids) => uids.contains(&self.uid),
                None => self.sent.at <= at && !self.is_listed_elsewhere(location, at, at),
            }
    }

    /// Whether it can have left its queue on one node for that on another by a time.
    pub fn may_have_moved(self, until: u64) -> bool {
        let nodes = &self.scenario.nodes;
        let key = |node: usize| (self.scenario.is_remote(node), nodes[node].index);
        let deliveries = self.copy.deliveries.iter().filter(|it| it.at <= until);
        let mut visited = BTreeSet::from_iter(deliveries.map(|it| key(self.visit(it).node)));
        for stay in self.possible_stays(0, until) {
            let Location { node, place } = stay.location;
            // A node that is not its first has passed it on, perhaps in the call in which it came.
            if place == Some(self.place) || place.is_none() && key(node) != key(self.sent.node) {
                visited.insert(key(node));
            }
        }
        [false, true]
            .into_iter()
            .any(|is_remote| visited.iter().filter(|it| it.0 == is_remote).count() > 1)
    }
}
