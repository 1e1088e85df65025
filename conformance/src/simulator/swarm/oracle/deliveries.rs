// SPDX-License-Identifier: Apache-2.0
//! What must hold for each delivery: its content, its time and its delivery count.

use super::case::Case;
use super::{Delivery, Event, Failure, Kind, Outcome};
use crate::simulator::clock;
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::message::{GAP, Headers};

/// A check, and what it has found.
type Checked = Result<(), (&'static str, String)>;

fn forbid(is_wrong: bool, check: &'static str, what: &str) -> Checked {
    if is_wrong {
        Err((check, what.to_owned()))
    } else {
        Ok(())
    }
}

impl Case<'_> {
    /// A restored node routes by the stored filter of another node's queue, until that node announces the queue again.
    fn may_meet_restored_filter(self, delivered_at: u64) -> bool {
        let change = Event::Operation(ChangeFilter, self.place);
        // A producer can repeat a confirmed send after the restore.
        let until = (self.sent.repeated_on).map_or(self.sent.confirmed_at, |_| delivered_at);
        let mut restores = self
            .incidents(until)
            .filter(|it| it.is(&[Failure::Restore]));
        self.scenario.has(Cluster)
            && restores.any(|it| self.oracle.incidents.has(it.settled, change))
    }

    pub fn check_delivery(self, number: usize) -> Checked {
        let delivery = &self.copy.deliveries[number];
        let selected = self.visit(delivery).colour;
        forbid(
            self.sent.outcome == Outcome::Refused,
            "routing",
            "arrived, but was refused",
        )?;
        forbid(
            self.copy.is_filtered
                && !self.has_undergone(ChangeFilter, delivery.at)
                && !self.may_meet_restored_filter(delivery.at),
            "routing",
            "passed a filter that rejects it",
        )?;
        forbid(
            selected.is_some() && selected != self.sent.message.colour,
            "routing",
            "passed a selector that rejects it",
        )?;
        self.check_time(delivery)?;
        // A mirror makes a full address page whatever its policy, and a queue replaces a value only when it has read the newer one.
        let visit = self.visit(delivery);
        let has_pages =
            self.scenario.has(Mirror) && self.has_unlisted_neighbours(visit.node, visit.from);
        forbid(
            self.is_outdated(visit.from) && !has_pages,
            "last_value",
            "arrived after a newer value had replaced it",
        )?;
        if self.place.kind == Kind::Dead
            && !self.has_suffered(&[Failure::ForgottenNode, Failure::ScaleDown], delivery.at)
            && !self.has_undergone(Recreate, delivery.at)
        {
            forbid(
                self.possible_attempts(delivery.at) < self.scenario.attempts_max(),
                "attempts",
                "is a dead letter before its last attempt",
            )?;
        }
        let Some(headers) = &delivery.headers else {
            return Ok(());
        };
        self.check_headers(headers, delivery.at)?;
        match self.place.kind {
            Kind::Stream => self.check_gap(number, headers),
            kind if kind.is_side() => Ok(()),
            _ => self.check_attempts(number, headers),
        }
    }

    fn check_headers(self, headers: &Headers, at: u64) -> Checked {
        let (message, kind) = (&self.sent.message, self.place.kind);
        let sent = message
            .properties()
            .filter(|it| !message.is_mqtt() && !it.0.starts_with('_'));
        let has_properties = sent
            .into_iter()
            .all(|(name, value)| headers.properties.get(name) == Some(&value));
        // A stream's messages have the priority 4 and do not expire. Neither does a message that a queue has given up.
        let keeps_expiry = kind != Kind::Stream && !kind.is_side() && !self.is_retried(at);
        let is_whole = has_properties
            && headers.group == message.group.map(|it| it.to_string())
            && (!keeps_expiry || headers.expires == message.expires)
            && (kind == Kind::Stream
                || (headers.priority, headers.is_durable)
                    == (message.priority, message.is_durable));
        if is_whole {
            Ok(())
        } else {
            Err(("content", format!("arrived with {headers:?}")))
        }
    }

    fn is_retried(self, until: u64) -> bool {
        self.incidents(until)
            .any(|it| matches!(it.event, Event::Operation(Retry, _)))
    }

    fn check_time(self, delivery: &Delivery) -> Checked {
        let (message, kind) = (&self.sent.message, self.place.kind);
        forbid(
            kind == Kind::Expired && !self.may_have_expired(delivery.at),
            "time",
            "has expired early",
        )?;
        if kind.is_side() || kind == Kind::Stream {
            return Ok(());
        }
        forbid(
            message
                .due
                .is_some_and(|it| !self.has_clock_reached(it, delivery.at)),
            "time",
            "arrived before it was due",
        )?;
        // A delivery can wait for the disk, and MQTT completes an exchange that it has begun.
        let earliest = self.visit(delivery).from.max(self.sent.at);
        let wall = clock::wall(earliest).saturating_add_signed(
            *self
                .oracle
                .incidents
                .clock_offsets(earliest, delivery.at)
                .start(),
        );
        forbid(
            kind != Kind::Session
                && message.expires.is_some_and(|it| it < wall)
                && !self.is_retried(delivery.at),
            "time",
            "arrived after its expiry",
        )
    }

    /// The most deliveries that can have failed by a time. A consumer does not see one that waits for the disk when it leaves.
    fn possible_attempts(self, until: u64) -> usize {
        let is_own = |place: super::Place| {
            place == self.place
                || self.place.kind == Kind::Dead
                    && place.address == self.place.address
                    && !place.kind.is_side()
                    && place.kind != Kind::Stream
        };
        let visits = self.oracle.visits.iter().filter(|it| {
            is_own(it.place)
                && it.from < until
                && self.sent.at <= it.until
                // A broker that hands over counts its deliveries before it closes their connections.
                && (it.until <= until || self.oracle.incidents.during(it.from, until).any(|at| at.is(&[Failure::Restart]) && at.node == it.node && it.from <= at.from))
                && it
                    .colour
                    .is_none_or(|it| Some(it) == self.sent.message.colour)
        });
        let links = self
            .incidents(until)
            .filter(|it| it.is(&[Failure::LinkLoss]) && self.address.features.has_link());
        visits.count() + links.count()
    }

    fn check_attempts(self, number: usize, headers: &Headers) -> Checked {
        let delivery = &self.copy.deliveries[number];
        let (least, most) = (
            *headers.attempts.start() as usize,
            *headers.attempts.end() as usize,
        );
        forbid(
            least > self.possible_attempts(delivery.at),
            "attempts",
            "counts more deliveries than it can have had",
        )?;
        // A failure can lose the last count, and a message that moves to another node starts again.
        let is_counted = |it: &&Delivery| {
            self.visit(it).until <= delivery.at
                && !self.oracle.incidents.during(it.at, delivery.at).any(|it| {
                    matches!(
                        it.event,
                        Event::Failure(_) | Event::Operation(Retry, _) | Event::SiteReturn
                    )
                })
        };
        let stays =
            !self
                .address
                .features
                .any(&[Redistribution, CoreBridge, AmqpBridge, QueueFederation])
                && self.excuse_repetition(delivery.at, delivery.at).is_none();
        // A second copy has a count of its own.
        let is_doubled = self
            .copy
            .deliveries
            .iter()
            .filter(|it| it.is_acknowledged)
            .count()
            > 1;
        let failed = self.copy.deliveries[..number]
            .iter()
            .filter(|it| stays && !is_doubled && !it.is_acknowledged)
            .filter(is_counted)
            .count();
        forbid(
            most < failed,
            "attempts",
            "counts fewer deliveries than it has had",
        )?;
        forbid(
            self.address.has(DeadLetters) && failed >= self.scenario.attempts_max(),
            "attempts",
            "arrived after its last attempt",
        )
    }

    /// A reader that has not acknowledged the message behind a gap has not been told of the gap for certain.
    fn check_gap(self, number: usize, headers: &Headers) -> Checked {
        let earlier = &self.copy.deliveries[..number];
        let own = &self.copy.deliveries[number];
        let (node, nodes) = (self.visit(own).node, &self.scenario.nodes);
        // Each node of a cluster has a history and offsets of its own.
        let had_gap = earlier
            .iter()
            .filter(|it| nodes[self.visit(it).node].index == nodes[node].index)
            .flat_map(|it| &it.headers)
            .any(|it| it.properties.contains_key(GAP));
        // Another site's history can have the messages that a damaged one lacked, and a crash can undo a deletion.
        let is_filled = || {
            let mut older = self
                .neighbours()
                .filter(|it| it.uid < self.uid)
                .flat_map(|it| it.copy.deliveries.first());
            let is_undone = self
                .oracle
                .incidents
                .has_failed(earlier[0].at, &[Failure::Restart]);
            (is_undone || earlier.iter().all(|it| self.visit(it).node != node))
                && older.any(|it| {
                    self.visit(it).node == node && (earlier[0].at..=own.at).contains(&it.at)
                })
        };
        forbid(
            had_gap
                && !earlier.iter().any(|it| it.is_acknowledged)
                && !headers.properties.contains_key(GAP)
                // The history can have it twice, each with an offset of its own.
                && !self.may_be_routed_again()
                && !self.is_retried_through_divert(own.at)
                && !is_filled(),
            "gap",
            "arrived again without its gap",
        )
    }
}
