// SPDX-License-Identifier: Apache-2.0
//! One copy of a message with all that is known of it.

use super::guarantees::Way;
use super::{Copy, Delivery, Event, Failure, Incident, Kind, OPEN, Oracle, Place, Sent, Visit};
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::swarm::scenario::{Address, Scenario, Site};

/// The counter of the reason for which a copy may be lost, repeated or overtaken.
pub type Excuse = &'static str;

/// The first excuse whose condition holds.
pub fn first_of<const N: usize>(excuses: [(bool, Excuse); N]) -> Option<Excuse> {
    excuses.into_iter().find(|it| it.0).map(|it| it.1)
}

#[derive(Clone, Copy)]
pub(super) struct Case<'a> {
    pub oracle: &'a Oracle,
    pub scenario: &'a Scenario,
    pub uid: usize,
    pub place: Place,
    pub address: &'a Address,
    pub sent: &'a Sent,
    pub copy: &'a Copy,
}

impl<'a> Case<'a> {
    pub fn of(
        oracle: &'a Oracle,
        scenario: &'a Scenario,
        uid: usize,
        place: Place,
    ) -> Option<Self> {
        Some(Self {
            oracle,
            scenario,
            uid,
            place,
            address: &scenario.addresses[place.address],
            sent: &oracle.sent[uid],
            copy: oracle.copies.get(&(uid, place))?,
        })
    }

    /// The copies of other messages at its place.
    pub fn neighbours(self) -> impl Iterator<Item = Self> {
        (0..self.oracle.sent.len())
            .filter(move |it| *it != self.uid)
            .filter_map(move |it| Self::of(self.oracle, self.scenario, it, self.place))
    }

    pub fn visit(self, delivery: &Delivery) -> &'a Visit {
        &self.oracle.visits[delivery.visit]
    }

    /// Its deliveries and the incidents until a time, with their milliseconds, for a report.
    pub fn story(self, until: u64) -> String {
        let deliveries = self.copy.deliveries.iter().map(|it| {
            (
                it.at,
                self.visit(it).node,
                if it.consumed_at.is_some() {
                    "consumed"
                } else {
                    "delivered"
                }
                .to_owned(),
            )
        });
        let incidents = self
            .incidents(until)
            .filter(|it| !it.is(&[Failure::LinkLoss]) || self.may_pass(it.node))
            .map(|it| (it.from, it.node, format!("{:?}", it.event)));
        let mut events = Vec::from_iter(deliveries.chain(incidents));
        events.sort();
        events.dedup_by(|a, b| a.2 == b.2 && a.0 < b.0 + 50 * MILLISECOND);
        let events = Vec::from_iter(
            events
                .iter()
                .map(|(at, node, what)| format!("{} {what} on node {node}", at / MILLISECOND)),
        );
        format!(
            "; last listed at {}; {}",
            self.copy.seen_at / MILLISECOND,
            events.join(", ")
        )
    }

    pub fn is_first(self) -> bool {
        self.place.kind == Kind::First
    }

    pub fn is_linked(self) -> bool {
        self.place.is_linked(self.scenario)
    }

    /// Whether its producer has repeated the send at another site.
    pub fn is_sent_to_both_sites(self) -> bool {
        let site = |node: usize| self.scenario.nodes[node].site;
        (self.sent.repeated_on).is_some_and(|it| site(it) != site(self.sent.node))
    }

    /// The addresses that it has passed, its own included.
    pub fn passed(self) -> &'a [Address] {
        &self.scenario.addresses[self.sent.address..=self.place.address]
    }

    /// When an acknowledgement was first confirmed, or [`OPEN`].
    pub fn consumed_at(self) -> u64 {
        self.copy
            .deliveries
            .iter()
            .filter_map(|it| it.consumed_at)
            .min()
            .unwrap_or(OPEN)
    }

    /// The incidents between its send and a time.
    pub fn incidents(self, until: u64) -> impl Iterator<Item = &'a Incident> {
        self.oracle.incidents.during(self.sent.at, until)
    }

    pub fn has_met(self, event: Event, until: u64) -> bool {
        self.incidents(until).any(|it| it.event == event)
    }

    /// Whether one of these failures has hit a node on its way between its send and a time.
    pub fn has_suffered(self, failures: &[Failure], until: u64) -> bool {
        self.incidents(until)
            .any(|it| it.is(failures) && self.may_pass(it.node))
    }

    /// Whether an operator has done this to a queue of its address between its send and a time.
    pub fn has_undergone(self, operation: Feature, until: u64) -> bool {
        self.incidents(until).any(|it| matches!(it.event, Event::Operation(done, place) if done == operation && place.address == self.place.address))
    }

    /// Whether the wall clock of some host has shown this time by `until`.
    pub fn has_clock_reached(self, wall: u64, until: u64) -> bool {
        clock::wall(until).saturating_add_signed(
            *self
                .oracle
                .incidents
                .clock_offsets(self.sent.at, until)
                .end(),
        ) >= wall
    }

    pub fn may_have_expired(self, until: u64) -> bool {
        self.place.kind != Kind::Stream
            && self
                .sent
                .message
                .expires
                .is_some_and(|it| self.has_clock_reached(it, until))
    }

    /// Whether a node can have held it for a consumer.
    pub fn may_pass(self, node: usize) -> bool {
        match self.scenario.nodes[node].site {
            Site::Main => true,
            Site::Remote => self.is_linked(),
            Site::Standby => self.oracle.incidents.has_failed(0, &Failure::OF_SITES),
            Site::Chained => false,
        }
    }

    fn is_clustered(self) -> bool {
        self.place.kind != Kind::Stream && self.scenario.has(Cluster)
            || self.is_linked() && self.scenario.has(RemoteCluster)
    }

    /// Whether something other than a link can have taken it from the link's queue by a time.
    fn has_second_exit(self, until: u64) -> bool {
        let sources = self
            .copy
            .deliveries
            .iter()
            .any(|it| !self.scenario.is_remote(self.visit(it).node));
        let has_rival = sources
            || self.has_undergone(Move, until)
            || self.address.has(Redistribution)
            || self.address.has(QueueFederation)
                && (self.address.has(DeadLetters)
                    || self.scenario.nodes_of(Site::Remote).len() > 1);
        let is_two_way = self.address.has(QueueFederation) && self.scenario.has(TwoWayFederation);
        // Two nodes that federate each other reserve their unconfirmed messages, but only in memory. Over Core, the upstream of a
        // cluster's node may federate from another node.
        let is_one_sided = self.scenario.has(CoreFederation)
            && self.scenario.features.any(&[Cluster, RemoteCluster]);
        let is_exposed = match is_two_way {
            true => is_one_sided || self.has_suffered(&[Failure::Restart], until),
            false => has_rival,
        };
        self.is_linked() && self.is_first() && is_exposed
            || self.may_have_expired(until) && (self.is_linked() || self.is_clustered())
    }

    /// The ways in which it can have travelled by a time.
    pub fn ways(self, until: u64) -> impl Iterator<Item = Way> + Clone {
        let (scenario, message) = (self.scenario, &self.sent.message);
        // `sync` does not wait for a scheduled message that is meant for another node, nor on a node that passes a message on.
        let is_sync = scenario.has(SyncMirror)
            && !(message.due.is_some() && scenario.has(Cluster))
            && !self.oracle.on_middle_node.contains(&self.uid);
        [
            (true, Way::Queue),
            (!message.is_durable, Way::NonDurable),
            (self.place.kind == Kind::Stream, Way::Stream),
            (self.is_clustered(), Way::Cluster),
            (
                self.is_clustered() && matches!(self.place.kind, Kind::Session | Kind::Shared),
                Way::Session,
            ),
            (self.is_linked(), Way::Link),
            (self.has_second_exit(until), Way::SecondExit),
            (
                scenario.has(Mirror),
                if is_sync {
                    Way::SyncMirror
                } else {
                    Way::Mirror
                },
            ),
        ]
        .into_iter()
        .filter(|it| it.0)
        .map(|it| it.1)
    }
}
