// SPDX-License-Identifier: Apache-2.0
//! A model of the manual's guarantees, without any type of the engine.
//!
//! The [`Oracle`] records what clients and operators see. A send makes a copy at each [`Place`] that the message should reach.
//! At the end of the run, `verdict.rs` judges each copy. A copy that is lost, repeated or overtaken needs an excuse: a setting that
//! asks for it, or an [`Incident`] that has touched the copy and for which the table in `guarantees.rs` allows it.

mod case;
mod deliveries;
mod guarantees;
mod incident;
mod known;
mod losses;
mod order;
mod place;
mod removals;
mod repetitions;
mod verdict;
mod whereabouts;

use std::collections::{BTreeMap, BTreeSet};

pub use self::guarantees::{Failure, table};
pub use self::incident::{Event, Incident, Incidents, OPEN};
pub use self::known::{KNOWN_FAULTS, KnownFault};
pub use self::place::{Kind, Place, destinations, path};
pub use self::verdict::{Finding, judge};
pub use self::whereabouts::{Location, Removal, Whereabouts};
use super::meetings::Meetings;
use super::message::{Headers, Message, Received, uid_of};
use super::scenario::Scenario;
use crate::simulator::check::Violation;
use crate::simulator::feature::{Feature, Features};

/// What a producer knows of its message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    InDoubt,
    /// Its XA branch will be committed.
    Prepared,
    Confirmed,
    /// Refused, rolled back or not permitted.
    Refused,
}

#[derive(Debug)]
pub struct Sent {
    pub message: Message,
    pub address: usize,
    pub producer: usize,
    pub node: usize,
    pub outcome: Outcome,
    pub at: u64,
    /// When it was first confirmed, or [`OPEN`].
    pub confirmed_at: u64,
    /// It was sent again or committed by recovery, so it has no certain position among its producer's messages.
    pub is_late: bool,
    /// A node to which it was sent again with its duplicate id: another than the first, if there was one.
    pub repeated_on: Option<usize>,
    /// It was sent to a pair that could not raise its data to level 5, which stores the duplicate ids of queues and replaced values.
    pub precedes_level: bool,
}

/// One connection of a consumer.
#[derive(Debug)]
pub struct Visit {
    pub place: Place,
    pub node: usize,
    pub machine: usize,
    pub from: u64,
    pub until: u64,
    /// What its selector takes.
    pub colour: Option<&'static str>,
    /// It sends a result with each acknowledgement.
    pub is_worker: bool,
    /// Its tags are the broker's message ids.
    pub shows_ids: bool,
}

#[derive(Debug)]
struct Delivery {
    at: u64,
    visit: usize,
    tag: u64,
    headers: Option<Headers>,
    is_acknowledged: bool,
    /// When the broker has confirmed the acknowledgement.
    consumed_at: Option<u64>,
}

/// One message at one place.
#[derive(Debug, Default)]
struct Copy {
    /// A filter rejects it, unless the filter was being changed.
    is_filtered: bool,
    deliveries: Vec<Delivery>,
    /// When an operator has last seen it on a queue, and on which node.
    seen_at: u64,
    seen_on: Option<usize>,
    /// When an operator has first missed it since, although the brokers had settled.
    missed_at: Option<u64>,
    /// When it may first have been seen at the remote site.
    crossed_at: Option<u64>,
    /// The times at which it was seen at another site than the remote one.
    at_source: Vec<u64>,
}

/// What an operator sees on a queue.
#[derive(Debug)]
pub struct Listing {
    pub place: Place,
    pub node: usize,
    pub is_remote: bool,
    pub uids: Vec<usize>,
    /// The queue has further messages in pages.
    pub is_partial: bool,
}

#[derive(Debug, Default)]
pub struct Oracle {
    /// By uid.
    pub sent: Vec<Sent>,
    pub visits: Vec<Visit>,
    pub incidents: Incidents,
    pub whereabouts: Whereabouts,
    /// The time by which all messages of histories with retention are beyond their age limit.
    pub outlived_at: Option<u64>,
    /// The uids that the middle node of a chain had yet to pass on when the main site was lost.
    pub on_middle_node: Vec<usize>,
    /// What was wrong during the run, but did not end it.
    pub findings: Vec<Finding>,
    /// The features that have taken effect for all addresses, and for each.
    pub effective: Features,
    effective_at: BTreeMap<usize, Features>,
    copies: BTreeMap<(usize, Place), Copy>,
    /// The uid and the visit of each delivery, in their order.
    arrivals: Vec<(usize, usize)>,
}

impl Oracle {
    pub fn send(&mut self, scenario: &Scenario, sent: Sent) {
        for (place, is_filtered) in destinations(scenario, sent.address, &sent.message) {
            self.copies.insert(
                (sent.message.uid, place),
                Copy {
                    is_filtered,
                    ..Copy::default()
                },
            );
        }
        self.sent.push(sent);
    }

    /// Notes that a feature has taken effect at an address.
    pub fn note(&mut self, address: usize, features: impl Into<Features>) {
        *self.effective_at.entry(address).or_default() |= features;
    }

    /// Notes that a feature has taken effect on the way of a message.
    pub fn note_on_path(&mut self, scenario: &Scenario, uid: usize, feature: Feature) {
        for (address, _) in path(scenario, self.sent[uid].address, &self.sent[uid].message) {
            self.note(
                address,
                scenario.addresses[address].features & feature.into(),
            );
        }
    }

    /// All histories are read again from their beginning.
    pub fn rewind_streams(&mut self) {
        self.arrivals
            .retain(|it| self.visits[it.1].place.kind != Kind::Stream);
        for (_, copy) in self
            .copies
            .iter_mut()
            .filter(|(it, _)| it.1.kind == Kind::Stream)
        {
            copy.deliveries.clear();
        }
    }

    /// The uid of a body, which must be as it was sent.
    pub fn identify(&self, body: &[u8]) -> Result<usize, Violation> {
        let uid = uid_of(body).filter(|it| {
            self.sent
                .get(*it)
                .is_some_and(|it| it.message.body() == body)
        });
        uid.ok_or_else(|| {
            Violation::new(
                "content",
                format!(
                    "no producer has sent this body of {} bytes: {:.40}",
                    body.len(),
                    String::from_utf8_lossy(body)
                ),
            )
        })
    }

    pub fn deliver(
        &mut self,
        at: u64,
        visit: usize,
        tag: u64,
        message: Received,
    ) -> Result<(), Violation> {
        let (uid, place) = (self.identify(&message.body)?, self.visits[visit].place);
        let Some(copy) = self.copies.get_mut(&(uid, place)) else {
            return Err(self.violation("routing", uid, place, "arrived, but was not sent there"));
        };
        copy.deliveries.push(Delivery {
            at,
            visit,
            tag,
            headers: message.headers,
            is_acknowledged: false,
            consumed_at: None,
        });
        copy.missed_at = None;
        self.arrivals.push((uid, visit));
        Ok(())
    }

    /// A consumer has sent an acknowledgement.
    pub fn acknowledge(&mut self, uid: usize, visit: usize, tag: u64) {
        self.delivery(uid, visit, tag).is_acknowledged = true;
    }

    /// A broker has confirmed an acknowledgement.
    pub fn consume(&mut self, at: u64, uid: usize, visit: usize, tag: u64) {
        self.delivery(uid, visit, tag).consumed_at = Some(at);
    }

    /// Whether the last consumer of a copy has left without a confirmed acknowledgement.
    pub fn has_failed_delivery(&self, uid: usize, place: Place) -> bool {
        self.copies[&(uid, place)]
            .deliveries
            .last()
            .is_some_and(|it| it.consumed_at.is_none() && self.visits[it.visit].until != OPEN)
    }

    fn delivery(&mut self, uid: usize, visit: usize, tag: u64) -> &mut Delivery {
        let copy = self.copies.get_mut(&(uid, self.visits[visit].place));
        copy.and_then(|it| {
            it.deliveries
                .iter_mut()
                .rfind(|it| (it.visit, it.tag) == (visit, tag))
        })
        .expect("the delivery was recorded")
    }

    /// An operator has listed queues. With `is_complete`, these are all queues of their places, and no message is between two nodes.
    pub fn list(&mut self, at: u64, listings: &[Listing], is_complete: bool) {
        for (&(uid, place), copy) in &mut self.copies {
            let may_have = |it: &&Listing| {
                it.place.address == place.address && (it.is_partial || it.uids.contains(&uid))
            };
            let own = || listings.iter().filter(|it| it.place == place);
            if own().filter(may_have).any(|it| it.is_remote) {
                copy.crossed_at.get_or_insert(at);
            }
            if own().any(|it| !it.is_remote && it.uids.contains(&uid)) {
                copy.at_source.push(at);
            }
            if let Some(listing) = own().find(|it| it.uids.contains(&uid)) {
                (copy.seen_at, copy.seen_on, copy.missed_at) = (at, Some(listing.node), None);
            } else if is_complete
                && !place.kind.is_far()
                && own().next().is_some()
                && !listings
                    .iter()
                    .filter(may_have)
                    .any(|it| it.place == place || it.place.kind.is_side())
            {
                copy.missed_at.get_or_insert(at);
            }
        }
    }

    /// An operator has seen messages of an address on a queue that collects them for the remote site.
    pub fn collected(&mut self, at: u64, address: usize, uids: &[usize]) {
        for ((uid, place), copy) in &mut self.copies {
            if place.address == address && place.kind.is_far() && uids.contains(uid) {
                copy.at_source.push(at);
            }
        }
    }

    pub fn meetings(&self, scenario: &Scenario) -> Meetings {
        let consumed = self
            .copies
            .iter()
            .filter(|it| it.1.deliveries.iter().any(|it| it.consumed_at.is_some()));
        let spans = BTreeSet::from_iter(
            consumed.map(|((uid, place), _)| (self.sent[*uid].address, place.address)),
        );
        let mut meetings = Meetings::default();
        for (first, last) in spans {
            let passed = self.effective_at.range(first..=last);
            meetings.add(passed.fold(self.effective, |all, it| all | *it.1) & scenario.features);
        }
        meetings
    }

    pub fn violation(
        &self,
        check: &'static str,
        uid: usize,
        place: Place,
        what: &str,
    ) -> Violation {
        Violation::new(
            check,
            format!(
                "message {uid} for {:?} of a{} {what}: {:?}",
                place.kind, place.address, self.sent[uid]
            ),
        )
    }
}
