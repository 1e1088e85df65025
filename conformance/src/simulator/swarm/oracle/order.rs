// SPDX-License-Identifier: Apache-2.0
//! Which messages keep their order, and when one may be overtaken.

use super::case::{Case, Excuse, first_of};
use super::{Event, Failure, Incident, Kind, Outcome, Visit};
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::scenario::Site;

impl Case<'_> {
    /// What identifies the messages among which this one must keep its position, if it must.
    pub fn sequence(self) -> Option<impl Ord + use<>> {
        let (sent, message) = (self.sent, &self.sent.message);
        let has_rivals = self.is_first()
            && self.address.features.any(&[Groups, LastValue])
            && !self.address.has(Exclusive);
        let has_position = sent.outcome == Outcome::Confirmed
            && message.is_durable
            && !sent.is_late
            && sent.repeated_on.is_none_or(|it| it == sent.node)
            && message.due.is_none()
            && (!has_rivals || message.group.is_some())
            && !self.place.kind.is_side()
            && self.place.kind != Kind::Shared;
        let colour = message
            .colour
            .filter(|_| self.is_first() && self.address.has(Selectors));
        has_position.then_some((
            sent.producer,
            sent.node,
            message.priority,
            colour,
            message.group.filter(|_| self.is_first()),
        ))
    }

    /// Whether its MQTT client has connected to another node while one was forgotten. It may then have a session on both, until
    /// a later connection merges them.
    fn has_session_beside_forgotten(self, until: u64) -> bool {
        let incidents = self.oracle.incidents.during(0, until);
        let mut forgotten = incidents.filter(|it| it.is(&[Failure::ForgottenNode]));
        self.place.kind == Kind::Session
            && forgotten.any(|gone| {
                let mut visits = self
                    .oracle
                    .visits
                    .iter()
                    .filter(|it| it.place == self.place);
                // A CONNECT waits while the node is down, and takes effect even if its client has left meanwhile.
                let down = (self.oracle.incidents.during(gone.from, gone.from))
                    .filter(|it| it.is(&[Failure::Restart]) && it.node == gone.node);
                let since = down.last().map_or(gone.from, |it| it.from);
                visits.any(|it| it.node != gone.node && it.from <= gone.until && since <= it.until)
            })
    }

    /// A message that redistribution has moved by a time can have overtaken others, or be overtaken.
    pub fn excuse_redistribution(self, until: u64) -> Option<Excuse> {
        (self.place.kind != Kind::Stream
            && self.address.has(Redistribution)
            && self.may_have_moved(until))
        .then_some("excuse.overtaken.redistribution")
    }

    /// A crash can undo its removal by a ring, a newer value, a purge, a move, expiry, retention or as a dead letter, unless the
    /// acknowledgement of a later message was confirmed.
    pub fn excuse_return(self, later: Self, until: u64) -> Option<Excuse> {
        let discards = self.oracle.whereabouts.removals.iter();
        let discards = discards.filter(|it| self.may_be_in(it));
        let moves = self.incidents(until);
        let moves =
            moves.filter(|it| it.event == Event::Operation(Move, self.place) && it.count.is_none());
        let mut removals = (discards.map(|it| (it.at, it.location.node)))
            .chain(moves.map(|it| (it.from, it.node)))
            .chain(self.implicit_removal(later));
        let is_undone = removals.any(|(at, node)| {
            self.oracle.incidents.during(at, until).any(|it| {
                it.is(&[Failure::Restart])
                    && it.node == node
                    && (at..later.consumed_at()).contains(&it.from)
            })
        });
        is_undone.then_some("excuse.overtaken.undone_removal")
    }

    /// The time and node of a later message's first delivery, if this one can have expired, died or left its history by then.
    fn implicit_removal(self, later: Self) -> Option<(u64, usize)> {
        let delivery = later.copy.deliveries.first()?;
        // Its attempts can have gone to consumers that left before it arrived.
        let has_left = |it: &&Visit| {
            it.place == self.place && (self.sent.at..=delivery.at).contains(&it.until)
        };
        let is_gone = self.may_have_expired(delivery.at)
            || self.address.has(DeadLetters)
                && self.oracle.visits.iter().filter(has_left).count()
                    >= self.scenario.attempts_max()
            || self.place.kind == Kind::Stream
                && (self.address.has(Retention) || self.has_met(Event::FullDisk, delivery.at));
        is_gone.then(|| (delivery.at, later.visit(delivery).node))
    }

    /// Whether a scale-down that has lost a link has left its MQTT client two sessions, and those were not merged before it was sent.
    fn has_session_from_scale_down(self, until: u64) -> bool {
        let incidents = &self.oracle.incidents;
        let is_disturbed = |it: &Incident| {
            let ends_link = |other: &Incident| {
                other.event == Event::BrokenLink
                    || other.is(&[Failure::Restart]) && other.node != it.node
            };
            it.is(&[Failure::ScaleDown]) && incidents.during(it.settled, it.until).any(ends_link)
        };
        self.has_met(Event::TwoSessions(self.place), until)
            && incidents.during(0, until).any(is_disturbed)
    }

    /// Whether an operator has retried the dead letters of an address whose divert leads to it, by a time.
    pub fn is_retried_through_divert(self, until: u64) -> bool {
        self.incidents(until).any(|it| matches!(it.event, Event::Operation(Retry, place) if self.is_behind_divert_of(place.address)))
    }

    /// Whether the first delivery that a client saw was a redelivery.
    fn was_delivered_unseen(self) -> bool {
        let first = self.copy.deliveries.first();
        (first.and_then(|it| it.headers.as_ref())).is_some_and(|it| *it.attempts.start() > 0)
    }

    /// The reason for which later messages may have overtaken it by a time.
    pub fn excuse_overtaking(self, until: u64) -> Option<Excuse> {
        let (scenario, features, is_queue) = (
            self.scenario,
            self.address.features,
            self.place.kind != Kind::Stream,
        );
        let is_retried =
            self.is_retried_through_divert(until) || is_queue && self.has_undergone(Retry, until);
        let is_refused = features.any(&[Fail, Drop])
            || self.has_undergone(Disable, until)
            || self.has_undergone(RemoteFilter, until)
            || self.has_met(Event::FullDisk, until);
        let has_several_paths = self.is_first()
            && (features.has(QueueFederation) || scenario.has(Cluster))
            || self.place.kind.is_far() && scenario.nodes_of(Site::Remote).len() > 1;
        let is_pulled = self.place.kind.is_far() || self.is_linked() && scenario.has(PullBridge);
        // A session that was moving when its site was lost, or its pair split, is on two nodes until its client connects.
        let has_two_sessions = self.place.kind == Kind::Session
            && scenario.has(Cluster)
            && self
                .oracle
                .incidents
                .during(0, until)
                .any(|it| it.is(&Failure::OF_SITES) || it.is(&[Failure::SplitBrain]));
        self.excuse_redistribution(until).or(first_of([
            (
                self.may_be_routed_again(),
                "excuse.overtaken.returned_by_federation",
            ),
            // While a session moves, a message that its new node would drop goes by way of the old one.
            (
                self.place.kind == Kind::Session && scenario.has(Cluster) && features.has(Drop),
                "excuse.overtaken.session_at_full_address",
            ),
            (is_retried, "excuse.overtaken.retry"),
            (
                is_queue && scenario.has(Suspend) && self.was_delivered_unseen(),
                "excuse.overtaken.consumer_left_in_pause",
            ),
            (
                self.is_first() && self.has_undergone(Recreate, until),
                "excuse.overtaken.deleted_queue",
            ),
            (
                self.is_linked() && has_several_paths,
                "excuse.overtaken.several_links",
            ),
            (
                self.is_linked() && is_refused,
                "excuse.overtaken.refused_by_target",
            ),
            // The source may not have noticed the loss of the old link.
            (
                is_pulled && self.has_suffered(&[Failure::LinkLoss], until),
                "excuse.overtaken.lost_link",
            ),
            (
                is_queue && self.has_suffered(&[Failure::ScaleDown, Failure::ForgottenNode], until),
                "excuse.overtaken.node_left",
            ),
            (
                self.has_session_beside_forgotten(until) || self.has_session_from_scale_down(until),
                "excuse.overtaken.second_session",
            ),
            (
                self.has_suffered(&[Failure::SplitBrain], until),
                "excuse.overtaken.split_brain",
            ),
            (
                has_two_sessions
                    || self
                        .incidents(until)
                        .any(|it| it.is(&Failure::OF_SITES) || it.event == Event::SiteReturn),
                "excuse.overtaken.lost_site",
            ),
        ]))
    }
}
