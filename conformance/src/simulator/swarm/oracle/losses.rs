// SPDX-License-Identifier: Apache-2.0
//! When a confirmed message may be missing.

use std::collections::BTreeMap;

use super::case::{Case, Excuse, first_of};
use super::guarantees::{COLUMNS, Guarantee, Way};
use super::{Event, Failure, Incident, Kind, OPEN, Outcome, Removal};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::feature::Feature::*;
use crate::simulator::settings::FULL_FROM;
use crate::simulator::swarm::scenario::{HISTORY_AGE, RING, Site};

impl Case<'_> {
    /// Whether a consumer must get it, unless there is an excuse.
    pub fn is_owed(self) -> bool {
        let is_kept = self.place.kind != Kind::Stream || self.sent.message.is_durable;
        self.sent.outcome == Outcome::Confirmed && !self.copy.is_filtered && is_kept
    }

    /// Whether it has ever been on its queue, as far as is known.
    fn has_arrived(self) -> bool {
        self.copy.seen_at > 0 || !self.copy.deliveries.is_empty()
    }

    /// The last time at which it certainly existed. A delivery can be late by as long as its consumer is connected.
    fn known_at(self) -> u64 {
        self.copy
            .deliveries
            .iter()
            .map(|it| self.visit(it).from)
            .fold(self.sent.at.max(self.copy.seen_at), u64::max)
    }

    /// Whether an incident falls into the time in which it has vanished.
    pub fn has_vanished_in(self, incident: &Incident) -> bool {
        (self.known_at() < incident.until || self.is_in_unread_history(incident))
            && incident.from <= self.copy.missed_at.unwrap_or(OPEN)
    }

    /// Whether a link's target can have lost it in a restart, and kept its receipt. The source then has it until the target refuses
    /// the repetition.
    fn is_lost_at_target_in(self, incident: &Incident) -> bool {
        !self.sent.message.is_durable
            && incident.is(&[Failure::Restart])
            && self.scenario.is_remote(incident.node)
            && self.may_be_held_in(incident)
    }

    /// Whether an incident has hit the standby site's history, and that site has not delivered the message since. Each site
    /// deletes its own messages, so a delivery at the main site shows nothing.
    fn is_in_unread_history(self, incident: &Incident) -> bool {
        let mut visits = self.copy.deliveries.iter().map(|it| self.visit(it));
        self.place.kind == Kind::Stream
            && matches!(incident.event, Event::FullDisk | Event::DamagedHistory)
            && self.scenario.nodes[incident.node].site == Site::Standby
            && self.may_pass(incident.node)
            && visits.all(|it| it.node != incident.node || it.from < incident.until)
    }

    /// Whether it can have been on the node of an operation.
    pub fn may_have_reached(self, operation: &Incident) -> bool {
        let moves = self
            .address
            .features
            .any(&[Redistribution, QueueFederation, Retry])
            || self.has_suffered(
                &[
                    Failure::ScaleDown,
                    Failure::SplitBrain,
                    Failure::SiteOutage,
                    Failure::SiteLoss,
                ],
                operation.until,
            );
        moves || self.copy.seen_on.is_none_or(|it| it == operation.node)
    }

    /// The reason for which it may be missing at the time `end`. Purges and replacements are in `removals.rs`.
    pub fn excuse_loss(self, end: u64) -> Option<Excuse> {
        let end = self.copy.missed_at.unwrap_or(end);
        let by_setting = first_of([
            (
                !self.address.has(Expiry) && self.may_have_expired(end),
                "excuse.lost.expired_without_address",
            ),
            (
                self.is_outdated_on_arrival(end),
                "excuse.lost.moved_last_value",
            ),
            (self.may_be_dropped(), "excuse.lost.dropped_at_full_address"),
            (self.is_beyond_retention(end), "excuse.lost.retention"),
        ]);
        by_setting.or_else(|| {
            self.incidents(end)
                .filter(|it| self.has_vanished_in(it) || self.is_lost_at_target_in(it))
                .find_map(|it| self.loss_by(it))
        })
    }

    /// The reason for which it can be among the messages that its queue has replaced.
    pub fn excuse_replacement(self, removal: &Removal) -> Option<Excuse> {
        let is_possible = removal.replaced > 0
            && self.is_first()
            && self.may_pass(removal.location.node)
            && self.may_be_in(removal)
            && removal.at <= self.copy.missed_at.unwrap_or(OPEN);
        if !is_possible {
            return None;
        }
        let is_full = self.address.has(Ring) && removal.length > RING as u64;
        first_of([
            (
                self.newer_values(removal.at).next().is_some(),
                "excuse.lost.last_value",
            ),
            (
                is_full && self.rivals(removal.at).count() >= RING,
                "excuse.lost.ring",
            ),
        ])
    }

    fn loss_by(self, incident: &Incident) -> Option<Excuse> {
        let is_new = !self.has_arrived() && incident.settled <= self.sent.confirmed_at;
        let is_being_sent = is_new && incident.from <= self.sent.confirmed_at;
        match incident.event {
            // Forgetting a node ends its subscriptions for later messages.
            Event::Failure(Failure::ForgottenNode)
                if self.place.kind == Kind::Session && is_being_sent =>
            {
                Some("excuse.lost.no_subscriber")
            }
            Event::Failure(failure) if self.may_pass(incident.node) => {
                // A mirror has all that was sent before the sites last agreed, unless that has since moved to another node.
                let is_unmirrored = || {
                    incident.settled <= self.sent.at
                        || self.may_change_node(incident.until)
                        || (self.oracle.incidents)
                            .during(incident.settled, incident.until)
                            .any(|it| it.is(&[Failure::ScaleDown]))
                };
                let touches = |way| match (way, failure) {
                    (Way::Mirror, _) => is_unmirrored(),
                    (Way::NonDurable, Failure::Restart | Failure::ScaleDown) => {
                        self.may_be_held_in(incident)
                    }
                    _ => true,
                };
                self.ways(incident.until)
                    .any(|it| it.under(failure) == Guarantee::CanBeLost && touches(it))
                    .then_some(COLUMNS[failure as usize].2)
            }
            Event::Operation(Recreate, place)
                if place == self.place && self.may_have_reached(incident) =>
            {
                Some("excuse.lost.deleted_queue")
            }
            // A commit discards a message for one queue that has been deleted.
            Event::Operation(Recreate, place)
                if place.address == self.place.address
                    && is_being_sent
                    && self.sent.message.destination.contains("::") =>
            {
                Some("excuse.lost.deleted_queue")
            }
            // A link keeps the messages for a disabled queue at its source.
            Event::Operation(Disable, place)
                if place == self.place
                    && is_new
                    && !self.scenario.is_remote(incident.node)
                    && !self.was_queued_beside(incident.node)
                    && (is_being_sent
                        || self.scenario.has(Cluster) && self.may_be_in_transit(incident)) =>
            {
                Some("excuse.lost.disabled_queue")
            }
            Event::Operation(ChangeFilter, place) if place == self.place && is_being_sent => {
                Some("excuse.lost.changed_filter")
            }
            Event::Unsubscribed(place) if place == self.place => Some("excuse.lost.no_subscriber"),
            Event::DamagedHistory if self.place.kind == Kind::Stream => {
                Some("excuse.lost.damaged_history")
            }
            Event::FullDisk if self.place.kind == Kind::Stream => {
                Some("excuse.lost.history_at_full_disk")
            }
            Event::FullDisk
                if is_being_sent
                    && [Some(self.sent.node), self.sent.repeated_on]
                        .contains(&Some(incident.node))
                    && self.scenario.disk_full_policy() == "DROP" =>
            {
                Some("excuse.lost.dropped_at_full_disk")
            }
            // Nothing fills the source of a one-way mirror.
            Event::SiteReturn
                if is_being_sent
                    && self.scenario.has(LoseSource)
                    && (self.place.kind == Kind::Session || self.place.kind.is_far())
                    && !self.scenario.has(DualMirror) =>
            {
                Some("excuse.lost.subscription_not_refilled")
            }
            _ => None,
        }
    }

    fn may_change_node(self, until: u64) -> bool {
        self.scenario.has(Cluster)
            && (self.place.kind == Kind::Session
                || self
                    .address
                    .features
                    .any(&[Redistribution, DeadLetters, Workers])
                || self.may_have_expired(until))
    }

    /// Whether an address with the policy `DROP` can have been full when the message came. A federated address takes its copy as from a producer.
    fn may_be_dropped(self) -> bool {
        let until = if self.place.kind.is_far() {
            OPEN
        } else {
            self.sent.confirmed_at
        };
        !self.has_arrived()
            && self
                .passed()
                .iter()
                .filter(|it| it.has(Drop))
                .any(|address| {
                    let copies = self.oracle.copies.keys().filter(|(uid, place)| {
                        *uid != self.uid
                            && place.address == address.number
                            && !place.kind.is_side()
                            && place.kind != Kind::Stream
                    });
                    let cases =
                        copies.filter_map(|it| Self::of(self.oracle, self.scenario, it.0, it.1));
                    // The queues of a node share one message, but a copy that was moved or retried is a message of its own.
                    let is_scaled_down =
                        self.incidents(until).any(|it| it.is(&[Failure::ScaleDown]));
                    let own_place = |it: Self| {
                        (is_scaled_down
                            || it.may_change_node(until)
                            || it.has_undergone(Retry, until))
                        .then_some(it.place)
                    };
                    // A merge can add the other broker's copy of a message.
                    let count =
                        |it: Self| 1 + u64::from(it.has_suffered(&[Failure::SplitBrain], until));
                    let messages = BTreeMap::from_iter(
                        cases
                            .filter(|it| it.may_be_queued(self.sent.at, until))
                            .map(|it| ((it.uid, own_place(it)), count(it))),
                    );
                    messages.values().sum::<u64>() >= FULL_FROM
                })
    }

    /// Whether it can have been on its queue at some time within a span.
    fn may_be_queued(self, from: u64, until: u64) -> bool {
        let consumed_at = self.consumed_at();
        // The source of a link or a cluster bridge learns later than the consumer that a message has left.
        let is_gone = consumed_at
            < if self.is_linked() || self.scenario.has(Cluster) {
                self.oracle.incidents.settled_before(from)
            } else {
                from
            }
            || self.copy.missed_at.is_some_and(|it| it <= from);
        self.sent.at <= until
            && (!is_gone
                || self.copy.deliveries.last().is_some_and(|it| it.at >= from)
                || self.excuse_repetition(consumed_at, OPEN).is_some())
    }

    /// The messages that can have reached its queue behind it by a time.
    fn rivals(self, until: u64) -> impl Iterator<Item = Self> {
        // As in Artemis, a ring gives up the highest priority first.
        self.neighbours().filter(move |it| {
            it.sent.outcome != Outcome::Refused
                && it.may_be_queued(self.sent.at, until)
                && (!it.precedes(self) || it.sent.message.priority < self.sent.message.priority)
        })
    }

    /// Whether it has certainly reached its queue before another message.
    fn precedes(self, other: Self) -> bool {
        let is_direct =
            !self.scenario.has(Cluster) && !self.is_linked() && !self.address.has(Paging);
        let limit = if is_direct {
            other.sent.at
        } else {
            self.oracle.incidents.settled_before(other.sent.at)
        };
        self.sent.confirmed_at < limit
            && self.sent.message.due.is_none()
            && self.excuse_overtaking(OPEN).is_none()
    }

    /// Whether a newer value has certainly reached its queue by a time. A queue replaces a paged value only when it reads the page.
    pub fn is_outdated(self, by: u64) -> bool {
        let key = self.sent.message.key;
        let is_alone = self.is_first()
            && self.address.has(LastValue)
            && key.is_some()
            && !self.is_linked()
            && !self.scenario.features.any(&[Cluster, Paging]);
        is_alone
            && self.neighbours().any(|it| {
                it.sent.message.key == key
                    && it.sent.message.is_durable
                    && it.sent.message.due.is_none()
                    && it.sent.confirmed_at < by
                    && it.has_arrived()
                    && self.precedes(it)
                    // A value replaces another only once it is durable, and a purge can remove it before that.
                    && !(it.copy.deliveries.is_empty() && it.has_undergone(Purge, it.sent.confirmed_at))
                    && !(it.sent.precedes_level && it.has_suffered(&[Failure::Restart], by))
            })
    }

    /// The messages that can have replaced it on a last-value queue by a time.
    fn newer_values(self, until: u64) -> impl Iterator<Item = Self> {
        let key = self.sent.message.key;
        // A value that was sent before a site was lost must not replace one that was sent afterwards, unless it is retried or sent again.
        let is_stale = move |other: Self| {
            !self.has_undergone(Retry, OPEN)
                && !self.may_be_linked_before_refill()
                && !other.is_sent_to_both_sites()
                && other.incidents(self.sent.at).any(|it| {
                    it.is(&Failure::OF_SITES)
                        && other.sent.confirmed_at <= it.from
                        && it.until <= self.sent.at
                        && other.sent.message.due.is_none()
                })
        };
        let has_key = self.is_first() && self.address.has(LastValue) && key.is_some();
        let rivals = has_key.then(|| self.rivals(until)).into_iter().flatten();
        rivals.filter(move |it| it.sent.message.key == key && !is_stale(*it))
    }

    /// Whether a node can have discarded it on arrival from another, because it had a newer value. No counter shows that.
    fn is_outdated_on_arrival(self, end: u64) -> bool {
        let moves = self.address.has(Redistribution)
            || self.has_suffered(&[Failure::ScaleDown, Failure::ForgottenNode], end);
        moves
            && self
                .newer_values(end)
                .any(|it| self.may_have_arrived_beside(it))
    }

    /// Whether an early client has sent it to a site that had lost data. A link may then pass it on ahead of the older messages.
    fn may_be_linked_before_refill(self) -> bool {
        let mut incidents = self.oracle.incidents.during(self.sent.at, self.sent.at);
        self.is_linked()
            && self.scenario.has(LoseSource)
            && self.scenario.has(EarlyClients)
            && incidents.any(|it| it.event == Event::SiteReturn)
    }

    /// Whether it was older than its history's limit when the reader came to it.
    fn is_beyond_retention(self, end: u64) -> bool {
        let later = self
            .neighbours()
            .filter(|it| it.sent.node == self.sent.node && it.sent.at > self.sent.confirmed_at);
        let passed_at = || {
            later
                .flat_map(|it| &it.copy.deliveries)
                .filter(|it| it.consumed_at.is_some() && self.visit(it).node == self.sent.node)
                .map(|it| it.at)
                .min()
                .unwrap_or(end)
        };
        let incidents = &self.oracle.incidents;
        // A broker that starts cannot tell the error of a clock from downtime.
        let has_restarted = || incidents.has_failed(self.sent.at, &[Failure::Restart]);
        let is_stamped_early = *incidents
            .clock_offsets(self.sent.at, self.sent.confirmed_at)
            .start()
            < 0
            && has_restarted();
        // A larger error gets a grace period.
        let leads = incidents
            .during(self.sent.at, end)
            .filter_map(|it| match it.event {
                Event::WrongClock {
                    offset: lead @ 1..=60_000,
                    ..
                } => Some(lead.unsigned_abs()),
                _ => None,
            });
        let lead = leads.max().filter(|_| has_restarted()).unwrap_or(0);
        self.place.kind == Kind::Stream
            && self.address.has(Retention)
            && (is_stamped_early
                || passed_at() + lead * MILLISECOND
                    >= self.sent.at + (HISTORY_AGE - 1) * MILLISECOND)
    }
}
