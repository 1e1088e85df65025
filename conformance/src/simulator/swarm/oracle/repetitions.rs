// SPDX-License-Identifier: Apache-2.0
//! When a message may exist twice.

use super::case::{Case, Excuse};
use super::guarantees::{COLUMNS, Guarantee, Way};
use super::{Delivery, Event, Failure, Incident, Kind, Oracle, Place};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::scenario::Scenario;

/// How long a stored offset may wait for its mirror's queue, while the brokers count as settled.
const OFFSET_LAG: u64 = 500 * MILLISECOND;

impl Oracle {
    /// Whether federation can bring a message back, so that a place gets a second copy without any failure.
    pub fn may_be_routed_again(&self, scenario: &Scenario, uid: usize, place: Place) -> bool {
        Case::of(self, scenario, uid, place).is_some_and(Case::may_be_routed_again)
    }
}

impl Case<'_> {
    /// The reason for which it may arrive at the time `again`, although it has left its queue at the time `first`.
    pub fn excuse_repetition(self, first: u64, again: u64) -> Option<Excuse> {
        if self.may_be_routed_again() {
            return Some("excuse.repeated.returned_by_federation");
        }
        if self.may_follow_unread(first, again) {
            return Some("excuse.repeated.stream_in_another_order");
        }
        if self.may_be_on_two_nodes(again) {
            return Some("excuse.repeated.sent_to_two_nodes");
        }
        if self.may_have_lost_carrier(again) {
            return Some("excuse.repeated.upstream_forgot_carrier");
        }
        if self.may_meet_new_upstream() {
            return Some("excuse.repeated.new_upstream");
        }
        if self.may_precede_wildcard_link(again) {
            return Some("excuse.repeated.federating_nodes_restarted");
        }
        let ways = self.ways(again);
        self.incidents(again)
            .find_map(|incident| match incident.event {
                Event::Failure(failure)
                    if self.may_pass(incident.node) || failure == Failure::Restore =>
                {
                    ways.clone()
                        .any(|it| {
                            it.under(failure) > Guarantee::Once
                                && self.is_in_doubt(it, incident, first)
                        })
                        .then_some(COLUMNS[failure as usize].1)
                }
                Event::SiteReturn
                    if self.is_sent_to_both_sites()
                        && (self.place.kind == Kind::Stream || !self.scenario.has(DualMirror)) =>
                {
                    Some("excuse.repeated.sent_to_both_sites")
                }
                Event::SiteReturn if self.may_have_moved_unconfirmed(incident) => {
                    Some("excuse.repeated.unconfirmed_move")
                }
                Event::SiteReturn if self.may_follow_resumed_move(incident) => {
                    Some("excuse.repeated.unconfirmed_move")
                }
                Event::FailedScaleDown if self.may_be_half_moved(incident) => {
                    Some("excuse.repeated.failed_scale_down")
                }
                // As in Artemis, a retry to a queue that is named like its address passes the diverts again.
                Event::Operation(Retry, place) if self.is_behind_divert_of(place.address) => {
                    Some("excuse.repeated.retry_through_divert")
                }
                _ => None,
            })
    }

    /// Whether a scale-down that fails has lost its link or its process before, and its node may still have had the message.
    fn may_be_half_moved(self, failure: &Incident) -> bool {
        let mut earlier = self.oracle.incidents.during(failure.settled, failure.from);
        let is_interrupted = |it: &Incident| {
            it.event == Event::BrokenLink
                || it.event == Event::ResumedScaleDown && it.node == failure.node
        };
        self.place.kind != Kind::Stream
            && self.may_pass(failure.node)
            && earlier.any(|it| is_interrupted(it) && self.sent.at <= it.from)
            && (self.copy.deliveries.iter()).any(|it| it.at >= failure.from)
    }

    /// The reason for which its expiry queue may get a copy from each site. The lost site had not mirrored its copy, or has made it
    /// before it learned of the takeover, and has returned with its data.
    pub fn excuse_second_expiry(self, end: u64) -> Option<Excuse> {
        let incidents = || self.incidents(end);
        let loss = incidents().find(|it| it.is(&[Failure::SiteOutage, Failure::SiteLoss]))?;
        let back = incidents().find(|it| it.event == Event::SiteReturn)?;
        // A site of a dual mirror expires no old message until it has caught up.
        let acts_until = match self.scenario.has(DualMirror) {
            true => loss.from,
            false => back.until,
        };
        (self.address.has(Expiry)
            && !self.scenario.has(LoseSource)
            && self.sent.at <= loss.from
            && self.consumed_at() > loss.from
            && self.copy.missed_at.is_none_or(|it| it > loss.from)
            && self.may_have_expired(acts_until.min(end)))
        .then_some("excuse.repeated.expired_at_both_sites")
    }

    /// Whether a send that was repeated on another node may have reached the queues of two nodes. Only one queue can recognise both copies.
    fn may_be_on_two_nodes(self, until: u64) -> bool {
        let is_repeated = self.scenario.has(Cluster)
            && self.sent.repeated_on.is_some_and(|it| it != self.sent.node);
        let stays = || {
            matches!(self.place.kind, Kind::First | Kind::Second)
                && !self.sent.precedes_level
                && !self.is_linked()
                && self.sent.message.expires.is_none()
                && !self.passed().iter().any(|it| {
                    it.features
                        .any(&[Redistribution, DeadLetters, Expiry, Move, Workers, Recreate])
                })
                && !self.has_suffered(&[Failure::ScaleDown, Failure::ForgottenNode], until)
                && !self.has_suffered(&Failure::OF_SITES, until)
        };
        // Between two consumers, a node can auto-delete a queue and create another with its name.
        let is_same_queue = |it: &[Delivery]| match self.is_first() && self.address.has(AutoCreate)
        {
            true => it[0].visit == it[1].visit,
            false => self.visit(&it[0]).node == self.visit(&it[1]).node,
        };
        is_repeated && !(stays() && self.copy.deliveries.windows(2).all(is_same_queue))
    }

    /// A stream's consumer resumes at its first unread message. At another site, that can be ahead of one that it has read: the
    /// site has kept it through an outage, or has stored it at once for `sync` while older ones were missing.
    fn may_follow_unread(self, first: u64, again: u64) -> bool {
        let site = |node: usize| self.scenario.nodes[node].site;
        let is_ahead = |it: Self| match self.copy.deliveries.first() {
            Some(read) if site(it.sent.node) != site(self.visit(read).node) => it.sent.at < first,
            _ => {
                self.scenario.has(SyncMirror)
                    && [Event::Divergence, Event::SiteReturn]
                        .into_iter()
                        .any(|event| it.has_met(event, it.sent.confirmed_at))
            }
        };
        self.place.kind == Kind::Stream
            && (self.has_met(Event::SiteReturn, again)
                || self.has_suffered(&Failure::OF_SITES, again))
            && self.neighbours().any(|it| {
                it.consumed_at() > first
                    && it
                        .copy
                        .deliveries
                        .iter()
                        .any(|it| (first..=again).contains(&it.at))
                    && is_ahead(it)
            })
    }

    /// An upstream that restarts forgets which node it has sent a federated message, and gives it to the first one that is there. That
    /// is another node only if a node has failed too, or had lost its link before.
    fn may_have_lost_carrier(self, again: u64) -> bool {
        let is_remote = |it: &Incident| self.scenario.is_remote(it.node);
        let mut restarts = self
            .incidents(again)
            .filter(|it| it.is(&[Failure::Restart]) && !is_remote(it));
        self.place.kind.is_far()
            && self.scenario.has(RemoteCluster)
            && restarts.any(|restart| {
                let mut others = self
                    .oracle
                    .incidents
                    .during(restart.settled, again)
                    .filter(|it| is_remote(it));
                others.any(|it| {
                    it.is(&[Failure::Restart])
                        || it.is(&[Failure::LinkLoss]) && it.from < restart.from
                })
            })
    }

    /// The node that first connects to the standby site does not know that the other node will connect too. So it gives the backlog
    /// also to that node's wildcard subscription, whose own link repeats it.
    fn may_meet_new_upstream(self) -> bool {
        let incidents = &self.oracle.incidents;
        let mut recent = incidents.during(incidents.settled_before(self.sent.at), self.sent.at);
        self.place.kind == Kind::FarWild
            && self.scenario.has(RemoteCluster)
            && recent.any(|it| it.is(&[Failure::SiteOutage, Failure::SiteLoss]))
    }

    /// When both federating nodes have restarted, the one that connects first does not know that the other federates too. So it gives
    /// the backlog also to that node's wildcard subscription, whose own link repeats it.
    fn may_precede_wildcard_link(self, again: u64) -> bool {
        let incidents = &self.oracle.incidents;
        let mut restarted = incidents
            .during(incidents.settled_before(self.sent.at), again)
            .filter(|it| it.is(&[Failure::Restart]) && self.scenario.is_remote(it.node))
            .map(|it| it.node);
        self.place.kind == Kind::FarWild
            && (restarted.next()).is_some_and(|first| restarted.any(|it| it != first))
    }

    /// A message that federation brings back is routed again: into the history, and through diverts.
    pub fn may_be_routed_again(self) -> bool {
        self.scenario.has(TwoWayFederation)
            && self.passed().iter().any(|it| {
                it.has(QueueFederation)
                    && (it.number != self.place.address || self.place.kind == Kind::Stream)
            })
    }

    /// Whether the lost site may have committed, moved or dead-lettered the message without a confirmation, and brings the result back.
    fn may_have_moved_unconfirmed(self, back: &Incident) -> bool {
        let keeps_data = |it: &&Incident| {
            it.is(&[Failure::SiteOutage])
                || it.is(&[Failure::SiteLoss]) && !self.scenario.has(LoseSource)
        };
        let Some(outage) = self.incidents(back.from).find(keeps_data) else {
            return false;
        };
        let copies = self
            .oracle
            .copies
            .iter()
            .filter(|(key, _)| key.0 == self.uid);
        let was_held = copies
            .flat_map(|(_, it)| &it.deliveries)
            .any(|it| (outage.settled..=outage.until).contains(&it.at) && it.consumed_at.is_none());
        let was_moving = self.oracle.incidents.during(outage.settled, outage.from).any(|it| it.count.is_none() && matches!(it.event, Event::Operation(Move | Retry, place) if place.address == self.place.address));
        was_moving || was_held && self.address.features.any(&[DeadLetters, Workers])
    }

    /// Whether its MQTT session may have been moving when the site was lost. The old node then passes on a message from the other
    /// site before the acknowledgement arrives.
    fn may_follow_resumed_move(self, back: &Incident) -> bool {
        let mut incidents = self.oracle.incidents.during(0, back.from);
        let outage = incidents.find(|it| it.is(&[Failure::SiteOutage]));
        let visits = self
            .oracle
            .visits
            .iter()
            .filter(|it| it.place == self.place);
        let mut steps = visits.clone().zip(visits.skip(1));
        self.place.kind == Kind::Session
            && outage.is_some_and(|outage| {
                steps.any(|(old, new)| {
                    old.node != new.node && (outage.settled..=outage.from).contains(&new.from)
                })
            })
    }

    pub fn is_behind_divert_of(self, address: usize) -> bool {
        (self.sent.address..self.place.address).contains(&address)
    }

    /// Whether a failure can have kept a broker from knowing that the message has left.
    fn is_in_doubt(self, way: Way, incident: &Incident, left_at: u64) -> bool {
        // A link that opens only on demand repeats an unconfirmed message late. Until then its source keeps the message.
        let is_unconfirmed = way == Way::Link
            && incident.is(&[Failure::SiteOutage, Failure::SiteLoss, Failure::Restore])
            && self
                .copy
                .at_source
                .iter()
                .any(|it| (incident.settled..=incident.from).contains(it));
        let is_recent = is_unconfirmed || incident.settled <= left_at;
        match way {
            // Stored offsets are not merged.
            Way::Stream if incident.is(&[Failure::SplitBrain]) => true,
            Way::Stream => incident.settled <= left_at.saturating_add(OFFSET_LAG),
            // A merge repeats the last page that both brokers have.
            _ if incident.is(&[Failure::SplitBrain]) => is_recent || self.scenario.has(Paging),
            _ if !incident.is(&[Failure::SiteOutage, Failure::SiteLoss]) => is_recent,
            Way::Link if self.place.kind == Kind::First => {
                let is_delivered = self
                    .copy
                    .deliveries
                    .first()
                    .is_some_and(|it| it.at <= incident.until);
                is_recent
                    && (is_delivered || self.copy.crossed_at.is_some_and(|it| it <= incident.until))
            }
            Way::Mirror => {
                is_recent
                    && (left_at <= incident.until
                        || self.sent.message.expires.is_some()
                        || self.address.features.any(&[DeadLetters, Move, Workers]))
            }
            _ => is_recent,
        }
    }
}
