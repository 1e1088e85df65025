// SPDX-License-Identifier: Apache-2.0
//! The reference model of a cluster: follows each message from its producer to its consumers, on whichever nodes they are.
//!
//! A message has one uid however often its producer resends it. A delivery may be repeated until its acknowledgement is
//! confirmed; any other repetition means that forwarding has made a second copy.

use std::collections::BTreeMap;

use bytes::Bytes;
use hind_model::id::MessageId;

use super::layout::Layout;
use super::places::{Place, Stage};
use crate::simulator::check::Violation;

/// What the producer knows of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fate {
    /// There was no reply: the message may arrive or not.
    InDoubt,
    Confirmed,
    Refused,
}

/// A message as its producer made it.
#[derive(Debug)]
pub(super) struct Sent {
    pub producer: usize,
    pub node: usize,
    pub address: &'static str,
    pub colour: &'static str,
    pub group: Option<usize>,
    pub size: usize,
    pub is_durable: bool,
    pub has_duplicate_id: bool,
    /// It was sent again after a lost connection, so it has no certain position among its producer's messages.
    pub is_resent: bool,
    /// Its connection ended during the commit of its transaction, which has several messages.
    pub is_commit_interrupted: bool,
    pub fate: Fate,
    /// How many processes had ended when it was sent.
    pub processes_ended: u64,
}

/// One message at one place.
#[derive(Debug, Default)]
struct Receipt {
    /// It must arrive if it is durable and confirmed.
    is_owed: bool,
    /// The node and the id of its first delivery.
    first: Option<(usize, MessageId)>,
    /// A consumer has sent an acknowledgement.
    is_acknowledged: bool,
    /// A broker has confirmed an acknowledgement.
    is_consumed: bool,
}

/// A delivery as its consumer sees it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub uid: usize,
    pub place: usize,
    pub node: usize,
    pub id: MessageId,
}

#[derive(Debug)]
pub(super) struct Model {
    pub places: Vec<Place>,
    /// By uid.
    pub messages: Vec<Sent>,
    /// How many processes have ended so far.
    pub processes_ended: u64,
    /// The messages below this uid may have reached the forgotten node without its confirmation, and are routed anew all the same.
    pub repeatable: usize,
    /// By uid and place, for each place that may get the message.
    receipts: BTreeMap<(usize, usize), Receipt>,
    /// The uids of first deliveries in their order, by place, node and producer.
    sequences: BTreeMap<(usize, usize, usize), Vec<usize>>,
    /// The node on which each group is consumed.
    groups: BTreeMap<usize, usize>,
    /// A message can move on after a delivery.
    moves_messages: bool,
    /// Sites share the queues that all of them have. A message whose move is in doubt may then go to a second consumer.
    is_federated: bool,
}

/// The body of a message.
pub(super) fn body(uid: usize, size: usize) -> Bytes {
    let mut bytes = format!("{uid} ").repeat(size / 2 + 1).into_bytes();
    bytes.truncate(size);
    bytes.into()
}

impl Model {
    pub fn new(layout: &Layout, places: Vec<Place>) -> Self {
        Self {
            places,
            messages: Vec::new(),
            processes_ended: 0,
            repeatable: 0,
            is_federated: layout.sites.is_some(),
            receipts: BTreeMap::new(),
            sequences: BTreeMap::new(),
            groups: BTreeMap::new(),
            moves_messages: layout.moves_messages(),
        }
    }

    /// Registers a new message, and returns its uid.
    pub fn send(&mut self, layout: &Layout, sent: Sent) -> usize {
        let uid = self.messages.len();
        for (index, place) in self.places.iter().enumerate() {
            let is_reached = |node| !place.is_subscription() || layout.reaches(sent.node, node);
            if place.source == sent.address
                && place.colour.is_none_or(|it| it == sent.colour)
                && place.node.is_none_or(is_reached)
            {
                let receipt = Receipt {
                    is_owed: place.stage == Stage::Known,
                    ..Receipt::default()
                };
                self.receipts.insert((uid, index), receipt);
            }
        }
        self.messages.push(sent);
        uid
    }

    /// Checks a delivery. Returns whether it is the message's first at its place.
    pub fn deliver(&mut self, arrival: Arrival) -> Result<bool, Violation> {
        let Arrival {
            uid,
            place,
            node,
            id,
        } = arrival;
        let Some(receipt) = self.receipts.get(&(uid, place)) else {
            return Err(self.violation("routing", uid, place, "arrived, but was not sent there"));
        };
        match receipt.first {
            _ if receipt.is_consumed => self.twice(arrival, "arrived after it was consumed")?,
            Some(first) if first != (node, id) && !self.moves_messages => {
                self.twice(
                    arrival,
                    &format!("arrived as {first:?} and as {:?}", (node, id)),
                )?;
            }
            Some(_) => {}
            None => {
                self.check_group(arrival)?;
                self.receipt(arrival).first = Some((node, id));
                let producer = self.messages[uid].producer;
                let sequence = self.sequences.entry((place, node, producer));
                sequence.or_default().push(uid);
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn check_group(&mut self, arrival: Arrival) -> Result<(), Violation> {
        // A restarted node finishes a large commit before it knows any group: docs/guides/clusters.md, "Message groups".
        let sent = &self.messages[arrival.uid];
        let Some(group) = sent.group.filter(|_| !sent.is_commit_interrupted) else {
            return Ok(());
        };
        let owner = *self.groups.entry(group).or_insert(arrival.node);
        if owner == arrival.node {
            return Ok(());
        }
        let what = format!(
            "arrived on node {}, but its group on node {owner}",
            arrival.node
        );
        Err(self.violation("groups", arrival.uid, arrival.place, &what))
    }

    /// A consumer has sent an acknowledgement.
    pub fn acknowledge(&mut self, arrival: Arrival) {
        self.receipt(arrival).is_acknowledged = true;
    }

    /// A broker has confirmed an acknowledgement.
    pub fn consume(&mut self, arrival: Arrival) -> Result<(), Violation> {
        match std::mem::replace(&mut self.receipt(arrival).is_consumed, true) {
            true => self.twice(arrival, "was consumed twice"),
            false => Ok(()),
        }
    }

    fn receipt(&mut self, arrival: Arrival) -> &mut Receipt {
        let receipt = self.receipts.get_mut(&(arrival.uid, arrival.place));
        receipt.expect("its delivery was checked")
    }

    /// Reports a second copy. A broker that restarts may forget that it has had a non-durable message.
    fn twice(&self, arrival: Arrival, what: &str) -> Result<(), Violation> {
        let sent = &self.messages[arrival.uid];
        let is_remembered = sent.is_durable || sent.processes_ended == self.processes_ended;
        let is_shared = self.is_federated && self.places[arrival.place].node.is_none();
        match is_remembered && arrival.uid >= self.repeatable && !is_shared {
            true => Err(self.violation("duplicates", arrival.uid, arrival.place, what)),
            false => Ok(()),
        }
    }

    /// Checks, once all queues are drained, that each promised message has arrived and no refused one. Returns the number
    /// of promises.
    pub fn check_arrivals(&self) -> Result<u64, Violation> {
        let mut promises = 0;
        for (&(uid, place), receipt) in &self.receipts {
            let sent = &self.messages[uid];
            if sent.fate == Fate::Refused && receipt.first.is_some() {
                return Err(self.violation("routing", uid, place, "arrived, but was refused"));
            }
            let is_kept = self.places[place].stage == Stage::Known;
            if receipt.is_owed && is_kept && sent.is_durable && sent.fate == Fate::Confirmed {
                if !receipt.is_acknowledged {
                    return Err(self.violation("no_loss", uid, place, "is lost"));
                }
                promises += 1;
            }
        }
        Ok(promises)
    }

    /// Checks that each node has delivered the confirmed durable messages of each producer in order.
    pub fn check_order(&self) -> Result<(), Violation> {
        for (&(place, node, _), uids) in &self.sequences {
            let counts = |uid: &&usize| {
                let sent = &self.messages[**uid];
                sent.is_durable && sent.fate == Fate::Confirmed && !sent.is_resent
            };
            let uids: Vec<usize> = uids.iter().filter(counts).copied().collect();
            let swapped = uids.windows(2).find(|it| it[0] > it[1]);
            if let Some(pair) = swapped.filter(|_| self.places[place].is_ordered) {
                let what = format!("arrived on node {node} after message {}", pair[0]);
                return Err(self.violation("order", pair[1], place, &what));
            }
        }
        Ok(())
    }

    pub fn violation(
        &self,
        check: &'static str,
        uid: usize,
        place: usize,
        what: &str,
    ) -> Violation {
        let (queue, sent) = (&self.places[place].queue, self.messages.get(uid));
        Violation::new(check, format!("message {uid} for {queue} {what}: {sent:?}"))
    }
}
