// SPDX-License-Identifier: Apache-2.0
//! When the manual lets a message go, come twice or lose its position.

use super::super::scenario::{RING, Scenario};
use super::{Kind, Oracle, Outcome, Place};
use crate::simulator::feature::Feature::{self, *};

impl Oracle {
    /// Whether a copy must have a fate.
    pub(super) fn is_owed(&self, scenario: &Scenario, uid: usize, place: Place) -> bool {
        let (sent, copy) = (&self.sent[uid], &self.copies[&(uid, place)]);
        let address = &scenario.addresses[place.address];
        let mut passed = scenario.addresses[sent.address..=place.address].iter();
        // Only the producer's own broker drops a message. A federated address takes its copy as from a producer.
        let may_be_dropped = sent.may_be_dropped && passed.any(|it| it.has(Drop))
            || address.has(Drop) && matches!(place.kind, Kind::Far(_));
        let may_vanish =
            sent.message.expires.is_some() && !address.has(Expiry) && place.kind != Kind::Stream;
        // One half of a split node does not learn of a session that moves to the other. `check config` warns of that.
        let may_be_unknown =
            place.kind == Kind::Session && scenario.has(SplitBrain) && scenario.has(Cluster);
        // A commit discards a message for one queue that has been deleted.
        let may_lack_queue = address.has(Recreate) && sent.message.destination.contains("::");
        sent.outcome == Outcome::Confirmed
            && !may_lack_queue
            && !may_be_unknown
            && sent.message.is_durable
            && !(copy.is_excused || copy.is_filtered || may_be_dropped || may_vanish)
            && !self.refiltered.contains(&(sent.round, place))
    }

    /// The feature by which newer messages may have replaced a copy.
    pub(super) fn replaced_by(
        &self,
        scenario: &Scenario,
        uid: usize,
        place: Place,
    ) -> Option<Feature> {
        let (sent, features) = (&self.sent[uid], scenario.addresses[place.address].features);
        if place.kind != Kind::First || !features.any(&[Ring, LastValue]) {
            return None;
        }
        let rivals = || {
            self.sent.iter().filter(|other| {
                let Some(copy) = self.copies.get(&(other.message.uid, place)) else {
                    return false;
                };
                // As in Artemis, a ring gives up the highest priority first, and that of MQTT is low.
                let is_earlier = other.round < sent.round
                    && self.keeps_order(scenario, place)
                    && other.message.due.is_none()
                    && other.message.colour.is_some();
                let is_gone = copy.consumed_in.is_some_and(|it| it < sent.round)
                    && !self.may_repeat(scenario, other.message.uid, place);
                other.message.uid != uid
                    && other.outcome != Outcome::Refused
                    && !is_earlier
                    && !is_gone
            })
        };
        if features.has(LastValue)
            && sent.message.key.is_some()
            && rivals().any(|it| it.message.key == sent.message.key)
        {
            return Some(LastValue);
        }
        (features.has(Ring) && rivals().count() >= RING).then_some(Ring)
    }

    /// Whether a message may arrive at a place after its confirmed acknowledgement.
    pub(super) fn may_repeat(&self, scenario: &Scenario, uid: usize, place: Place) -> bool {
        let (message, address) = (&self.sent[uid].message, &scenario.addresses[place.address]);
        let is_linked = match place.kind {
            Kind::First => address.remote_queue().is_some(),
            kind => matches!(kind, Kind::Far(_)),
        };
        let is_interrupted = scenario.features.any(&[
            Kill, PowerLoss, Stop, Reset, Partition, SlowDisk, Reload, ScaleDown, WipeBackup,
            TakeOver, LoseSource,
        ]);
        // A link's message whose confirmation is lost returns to its queue, and may then leave it in another way.
        let has_other_exit = is_linked
            && (address
                .features
                .any(&[QueueFederation, Move, Redistribution])
                || scenario.features.any(&[ScaleDown, TakeOver, LoseSource]))
            || message.expires.is_some()
                && place.kind != Kind::Stream
                && (is_linked
                    || scenario.has(Cluster)
                    || scenario.has(DualMirror) && scenario.has(TakeOver));
        // As in Artemis, a retry to a queue that is named like its address passes the diverts again.
        let mut before = scenario.addresses[self.sent[uid].address..place.address].iter();
        // A node that has restarted does not know which copies of another node its own federation brings too.
        let has_two_ways = matches!(place.kind, Kind::Far(_))
            && scenario.has(RemoteCluster)
            && (message.expires.is_some()
                || scenario
                    .features
                    .any(&[Kill, PowerLoss, Stop, CoreFederation])
                || scenario.has(Pair) && is_interrupted);
        self.is_rewound
            || has_two_ways
            || before.any(|it| it.has(Retry) && !it.is_topic())
            || scenario.has(SplitBrain)
            || is_interrupted && (has_other_exit || !message.is_durable)
            || place.kind == Kind::Session && scenario.has(ScaleDown)
    }

    /// Whether nothing moves the messages of a place behind later ones.
    fn keeps_order(&self, scenario: &Scenario, place: Place) -> bool {
        let features = scenario.addresses[place.address].features;
        let moves = match place.kind {
            Kind::Stream => false,
            kind if kind.is_side() => true,
            _ if features.any(&[Redistribution, Retry]) || scenario.has(ScaleDown) => true,
            // The bridges of several nodes meet at one queue, and later messages overtake one that a link's target has refused.
            Kind::First => {
                features.any(&[QueueFederation, Recreate])
                    || features.has_link()
                        && (scenario.has(Cluster) || features.any(&[Fail, Drop, Disable]))
            }
            // So do those of a new link, while the source has not noticed the loss of the old one.
            Kind::Far(_) => {
                features.any(&[Fail, Drop])
                    || scenario
                        .features
                        .any(&[RemoteCluster, PowerLoss, Reset, Partition])
            }
            // A restored half of a dual mirror brings a session back to a node that it has left. The two are merged later.
            Kind::Session => [Cluster, DualMirror, WipeTarget]
                .iter()
                .all(|it| scenario.has(*it)),
            _ => false,
        };
        let mut before = scenario.addresses[..place.address].iter();
        // A repair restores the order at a target, unless it is interrupted.
        let is_repaired = scenario.features.any(&[TakeOver, LoseSource])
            && scenario
                .features
                .any(&[WipeTarget, PurgeMirror, MirrorFilter])
            && scenario
                .features
                .any(&[Kill, PowerLoss, Stop, Reset, Partition, Reload]);
        !moves
            && !is_repaired
            && !before.any(|it| it.has(Retry) && it.has(Divert))
            && !self.is_rewound
            && !scenario.has(SplitBrain)
    }

    /// What identifies the messages among which this one must keep its position, if it must.
    pub(super) fn sequence(
        &self,
        scenario: &Scenario,
        uid: usize,
        place: Place,
    ) -> Option<impl Ord + use<>> {
        let (sent, address) = (&self.sent[uid], &scenario.addresses[place.address]);
        let (message, is_first) = (&sent.message, place.kind == Kind::First);
        // The queue of an address with groups has two consumers.
        let is_shared = is_first && address.has(Groups);
        let has_position = sent.outcome == Outcome::Confirmed
            && message.is_durable
            && !sent.is_late
            && message.due.is_none()
            && (!is_shared || message.group.is_some());
        let colour = message
            .colour
            .filter(|_| is_first && address.has(Selectors));
        // Only MQTT sends no colour. Its messages have a lower priority.
        let is_mqtt = message.colour.is_none();
        (has_position && self.keeps_order(scenario, place)).then_some((
            sent.producer,
            is_mqtt,
            colour,
            message.group.filter(|_| is_shared),
        ))
    }
}
