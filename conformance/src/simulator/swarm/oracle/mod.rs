// SPDX-License-Identifier: Apache-2.0
//! The manual's promises, without any type of the engine. It sees only what clients and operators see.
//!
//! A send makes a copy at each [`Place`] that the message should reach. A confirmed durable copy must be acknowledged there, or
//! on a dead-letter, expiry or move queue, unless one of the rules in `rules.rs` lets it go.

mod place;
mod rules;

use std::collections::{BTreeMap, BTreeSet};

pub use self::place::{Kind, Place};
use super::meetings::Meetings;
use super::message::{Message, uid_of};
use super::scenario::{DIVERTED, Scenario};
use crate::simulator::check::Violation;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::feature::Features;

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
    pub round: usize,
    pub outcome: Outcome,
    /// It was sent again or committed by recovery, so it has no certain position among its producer's messages.
    pub is_late: bool,
    /// Its broker has dropped some message before it confirmed this one.
    pub may_be_dropped: bool,
}

/// One message at one place.
#[derive(Debug, Default)]
struct Copy {
    /// An operator's action or a loss of data has ended the promise.
    is_excused: bool,
    /// A filter rejects it, unless it was being changed.
    is_filtered: bool,
    is_delivered: bool,
    /// The acknowledgements that were sent, and those that were confirmed.
    acknowledged: usize,
    consumed: usize,
    /// The round of its first confirmed acknowledgement.
    consumed_in: Option<usize>,
}

#[derive(Debug)]
pub struct Oracle {
    /// By uid.
    pub sent: Vec<Sent>,
    pub round: usize,
    /// The features that have taken effect for all addresses, and for each.
    pub effective: Features,
    effective_at: Vec<Features>,
    /// A site was restored or suddenly lost, so that any message can come again.
    pub is_rewound: bool,
    copies: BTreeMap<(usize, Place), Copy>,
    /// The rounds in which a place's filter was changed.
    refiltered: BTreeSet<(usize, Place)>,
    /// The uids of first deliveries, by place and node.
    arrivals: BTreeMap<(Place, usize), Vec<usize>>,
}

/// The addresses that a message passes, each with whether it stays there.
fn path(scenario: &Scenario, first: usize, message: &Message) -> Vec<(usize, bool)> {
    let mut path = Vec::new();
    for address in &scenario.addresses[first..] {
        let is_taken = address.has(ExclusiveDivert) && message.colour == Some(DIVERTED);
        path.push((address.number, !is_taken));
        if !address.has(Divert) || address.has(ExclusiveDivert) && !is_taken {
            break;
        }
    }
    path
}

/// The places that a message reaches, each with whether its filter rejects it.
pub fn destinations(scenario: &Scenario, first: usize, message: &Message) -> Vec<(Place, bool)> {
    let mut all = Vec::new();
    for (number, _) in path(scenario, first, message).into_iter().filter(|it| it.1) {
        let address = &scenario.addresses[number];
        let is_for_queue = number == first && message.destination.contains("::");
        let is_rejected = address.rejected.is_some() && address.rejected == message.colour;
        for place in Place::all_of(address, scenario) {
            if !is_for_queue
                || matches!(place.kind, Kind::First | Kind::Stream)
                || place.kind.is_side()
            {
                all.push((place, place.kind == Kind::First && is_rejected));
            }
        }
    }
    all
}

impl Oracle {
    pub fn new(scenario: &Scenario) -> Self {
        Self {
            sent: Vec::new(),
            round: 0,
            effective: Features::default(),
            effective_at: vec![Features::default(); scenario.addresses.len()],
            is_rewound: false,
            copies: BTreeMap::new(),
            refiltered: BTreeSet::new(),
            arrivals: BTreeMap::new(),
        }
    }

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
        self.effective_at[address] |= features;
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

    /// Ends the promise of the copies at some places that were sent in `first_round` or since.
    pub fn excuse(&mut self, first_round: usize, is_hit: impl Fn(Place) -> bool) {
        for (&(uid, place), copy) in &mut self.copies {
            copy.is_excused |= is_hit(place) && self.sent[uid].round >= first_round;
        }
    }

    /// Either filter may apply to the messages of this round.
    pub fn change_filter(&mut self, place: Place) {
        self.refiltered.insert((self.round, place));
    }

    /// All histories are read again from their beginning.
    pub fn rewind_streams(&mut self) {
        self.arrivals
            .retain(|(place, _), _| place.kind != Kind::Stream);
        for (_, copy) in self
            .copies
            .iter_mut()
            .filter(|(it, _)| it.1.kind == Kind::Stream)
        {
            *copy = Copy {
                is_excused: copy.is_excused,
                ..Copy::default()
            };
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

    /// Checks a delivery on a node, at a time in milliseconds since 1970.
    pub fn deliver(
        &mut self,
        scenario: &Scenario,
        uid: usize,
        place: Place,
        node: usize,
        wall: u64,
    ) -> Result<(), Violation> {
        let Sent { message, round, .. } = &self.sent[uid];
        let copy = self.copies.get(&(uid, place));
        let Some(copy) =
            copy.filter(|it| !it.is_filtered || self.refiltered.contains(&(*round, place)))
        else {
            return Err(self.violation("routing", uid, place, "arrived, but was not sent there"));
        };
        if place.kind == Kind::Expired && message.expires.is_none_or(|it| wall < it) {
            return Err(self.violation("time", uid, place, "has expired early"));
        }
        if !place.kind.is_side()
            && place.kind != Kind::Stream
            && message.due.is_some_and(|it| wall < it)
        {
            return Err(self.violation("time", uid, place, "arrived before it was due"));
        }
        if copy.consumed > 0 && !place.kind.is_side() && !self.may_repeat(scenario, uid, place) {
            return Err(self.violation("duplicates", uid, place, "arrived after it was consumed"));
        }
        if !std::mem::replace(&mut self.copy(uid, place).is_delivered, true) {
            self.arrivals.entry((place, node)).or_default().push(uid);
        }
        Ok(())
    }

    /// A consumer has sent an acknowledgement.
    pub fn acknowledge(&mut self, uid: usize, place: Place) {
        self.copy(uid, place).acknowledged += 1;
    }

    /// A broker has confirmed an acknowledgement.
    pub fn consume(&mut self, uid: usize, place: Place) {
        let round = self.round;
        let copy = self.copy(uid, place);
        copy.consumed += 1;
        copy.consumed_in.get_or_insert(round);
    }

    fn copy(&mut self, uid: usize, place: Place) -> &mut Copy {
        self.copies
            .get_mut(&(uid, place))
            .expect("its delivery was checked")
    }

    /// Checks, once all queues are empty, that each copy has had one allowed fate. Returns the number of promises.
    pub fn check_fates(&mut self, scenario: &Scenario) -> Result<u64, Violation> {
        let (all, mut promises) = (Vec::from_iter(self.copies.iter()), 0);
        for copies in all.chunk_by(|(a, _), (b, _)| (a.0, a.1.address) == (b.0, b.1.address)) {
            // A side queue does not tell which of the address's queues has given the message up.
            let sides = || {
                copies
                    .iter()
                    .filter(|(it, _)| it.1.kind.is_side())
                    .map(|it| it.1)
            };
            let mut substitutes: usize = sides().map(|it| it.acknowledged).sum();
            let mut unexplained: usize = sides().map(|it| it.consumed).sum();
            let has_substitute = substitutes > 0;
            for &(&(uid, place), copy) in copies {
                if copy.is_delivered && self.sent[uid].outcome == Outcome::Refused {
                    return Err(self.violation("routing", uid, place, "arrived, but was refused"));
                } else if place.kind.is_side() {
                    continue;
                }
                let (is_queue, may_repeat) = (
                    place.kind != Kind::Stream,
                    self.may_repeat(scenario, uid, place),
                );
                if copy.consumed > 1 && !may_repeat {
                    return Err(self.violation("duplicates", uid, place, "was consumed twice"));
                } else if is_queue {
                    unexplained = if may_repeat {
                        0
                    } else {
                        unexplained.saturating_sub(1 - copy.consumed)
                    };
                }
                let replaced_by = self
                    .replaced_by(scenario, uid, place)
                    .filter(|_| copy.acknowledged == 0);
                if !self.is_owed(scenario, uid, place) {
                    continue;
                } else if let Some(feature) = replaced_by {
                    self.effective_at[place.address] |= feature;
                    continue;
                }
                promises += 1;
                match place.kind {
                    _ if copy.acknowledged > 0 => {}
                    // The subscriptions of the remote site can share one queue at the main site.
                    Kind::Far(_) if has_substitute => {}
                    _ if is_queue && substitutes > 0 => substitutes -= 1,
                    _ => return Err(self.violation("no_loss", uid, place, "is lost")),
                }
            }
            if let (1.., &(uid, place)) = (unexplained, copies[0].0) {
                return Err(self.violation(
                    "duplicates",
                    uid,
                    place,
                    "was given up more often than it was queued",
                ));
            }
        }
        Ok(promises)
    }

    /// Checks that each node has delivered the messages of each producer in order.
    pub fn check_order(&self, scenario: &Scenario) -> Result<(), Violation> {
        for (&(place, node), uids) in &self.arrivals {
            let mut last = BTreeMap::new();
            for &uid in uids {
                let before = self
                    .sequence(scenario, uid, place)
                    .and_then(|it| last.insert(it, uid));
                if let Some(before) = before.filter(|it| *it > uid) {
                    return Err(self.violation(
                        "order",
                        uid,
                        place,
                        &format!("arrived on node {node} after message {before}"),
                    ));
                }
            }
        }
        Ok(())
    }

    pub fn meetings(&self, scenario: &Scenario) -> Meetings {
        let consumed = self.copies.iter().filter(|it| it.1.consumed > 0);
        let spans = BTreeSet::from_iter(
            consumed.map(|((uid, place), _)| (self.sent[*uid].address, place.address)),
        );
        let mut meetings = Meetings::default();
        for (first, last) in spans {
            let passed = self.effective_at[first..=last].iter();
            meetings.add(passed.fold(self.effective, |all, it| all | *it) & scenario.features);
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
