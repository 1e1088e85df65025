// SPDX-License-Identifier: Apache-2.0
//! Whether a plan is admitted. A refused plan changes nothing, and its message stays with its [producer, link or queue](Custody).

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::message::Message;

use super::view::View;
use super::{Arrival, Copied, Hop, InHistory, NotCopied, Outcome};
use crate::address::full_policy::Admission;
use crate::routing::Target;
use crate::routing::origin::{Custody, Origin};

/// What the limits of the disk and of one address do with a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Limits {
    pub disk: Admission,
    pub address: Admission,
    /// The address is full and has the policy `DROP`. Unlike the other fields, this one does not depend on the [`Custody`].
    pub is_dropping: bool,
}

/// Why a plan is refused.
#[derive(Debug)]
pub(crate) struct Refused {
    pub obstacle: Obstacle,
    /// The address or FQQN that has the obstacle. It may lie behind a divert.
    pub at: Arc<str>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Obstacle {
    /// The destination is anycast, and has neither a queue nor a divert for the message.
    NoQueue,
    /// The divert of this name forwards to a destination that has no queue and gets none.
    NoForwardingQueue(Arc<str>),
    DiskFull,
    /// The address is full, and refuses messages.
    Full,
    /// The address is full, and would drop a message that was confirmed.
    Dropping,
    /// The queue for a message that was confirmed is disabled, or no queue's filter accepts the message.
    NotAccepted,
}

impl From<Refused> for Refusal {
    fn from(Refused { obstacle, at }: Refused) -> Self {
        match obstacle {
            Obstacle::NoQueue | Obstacle::NoForwardingQueue(_) => Self::AddressMissing(at),
            Obstacle::DiskFull | Obstacle::Full | Obstacle::Dropping => Self::AddressFull(at),
            Obstacle::NotAccepted => Self::QueueMissing(at),
        }
    }
}

impl Limits {
    pub const NONE: Self = Self {
        disk: Admission::Accept,
        address: Admission::Accept,
        is_dropping: false,
    };

    #[inline]
    pub fn has(self, admission: Admission) -> bool {
        self.disk == admission || self.address == admission
    }
}

impl Obstacle {
    fn at(self, name: &Arc<str>) -> Refused {
        Refused {
            obstacle: self,
            at: Arc::clone(name),
        }
    }
}

impl View<'_> {
    /// Applies the policies of an address to a message. `is_first`: the producer has named this address.
    #[inline]
    pub fn limits(&self, message: &Message, arrival: Arrival, is_first: bool) -> Limits {
        use Admission::{Accept, Block, Drop, Refuse};
        let Some(of) = self.address(arrival.target.address) else {
            return Limits::NONE;
        };
        let (custody, policy) = (arrival.custody, self.store.admission(of));
        let disk = match (custody, self.flow.disk_admission(Some(of))) {
            (_, Accept)
            | (Custody::Will | Custody::Admitted | Custody::Broker, _)
            | (Custody::Operator, Block | Drop) => Accept,
            (Custody::Query, _) | (Custody::Link, Drop) => Refuse,
            (_, configured) => configured,
        };
        let address = match custody {
            Custody::Admitted | Custody::Broker => Accept,
            // A dead letter is taken beyond the limit.
            Custody::Operator if policy == Drop && arrival.origin == Origin::DeadLetter => Accept,
            Custody::Operator => policy,
            Custody::Query if of.shut || policy == Block => Refuse,
            _ if is_first && message.original.is_some() && of.exceeds_reject_threshold() => Refuse,
            _ if of.shut => Block,
            _ => policy,
        };
        Limits {
            disk,
            address,
            is_dropping: policy == Drop,
        }
    }

    /// Whether a plan for this message is certain to be admitted, with nothing dropped or blocked.
    pub fn is_unobstructed(&self, message: &Message, arrival: Arrival) -> bool {
        self.limits(message, arrival, true) == Limits::NONE
            && !self.has_diverts(arrival.target)
            && !self.lacks_queue(arrival.target, arrival.routing)
    }

    pub fn has_diverts(&self, target: Target) -> bool {
        !self.diverts.is_empty()
            && self
                .address(target.address)
                .is_some_and(|it| !self.diverts.of(&it.record.name).is_empty())
    }

    /// Admits the plan that begins with this hop.
    ///
    /// # Errors
    /// The first obstacle.
    #[inline]
    pub fn admit(&self, first: &Hop) -> Result<(), Refused> {
        let is_plain = first.outcome == Outcome::Placed
            && first.copies.is_empty()
            && first.limits == Limits::NONE
            && !first.is_dropped;
        match is_plain || first.outcome == Outcome::Duplicate {
            true => Ok(()),
            false => self.obstacle(first).map_or(Ok(()), Err),
        }
    }

    fn obstacle(&self, first: &Hop) -> Option<Refused> {
        let Arrival {
            custody, origin, ..
        } = first.arrival;
        if self.is_refused_for_queue(first) {
            return Some(Obstacle::NoQueue.at(&first.message.address));
        }
        let refused = first.find_map(&mut |hop| {
            self.missing_forwarding_queue(hop)
                .or_else(|| self.full(hop))
        });
        if refused.is_some() || !matches!(custody, Custody::Link | Custody::Operator) {
            return refused;
        }
        self.blocked_way(
            first,
            origin == Origin::Bridge || custody == Custody::Operator,
        )
        .or_else(|| {
            let name = self
                .intended_queue(first)
                .filter(|_| first.outcome != Outcome::Placed)?;
            Some(Obstacle::NotAccepted.at(name))
        })
    }

    /// Whether [`Obstacle::NoQueue`] applies.
    pub(super) fn is_refused_for_queue(&self, first: &Hop) -> bool {
        let Arrival {
            target,
            routing,
            custody,
            ..
        } = first.arrival;
        // The diverts have not seen a message that the disk has stopped.
        let has_passed_disk = matches!(first.limits.disk, Admission::Accept | Admission::Block);
        custody.needs_queue()
            && first.outcome != Outcome::Placed
            && first.copies.is_empty()
            && (has_passed_disk || !self.has_diverts(target))
            && self.lacks_queue(target, routing)
    }

    /// As in Artemis, a copy with a routing type refuses its producer if its destination cannot be created.
    fn missing_forwarding_queue(&self, hop: &Hop) -> Option<Refused> {
        let is_missing = |copy: &Copied| match &copy.hop {
            Ok(Hop { arrival, .. }) => {
                arrival.routing.is_some() && self.lacks_queue(arrival.target, arrival.routing)
            }
            Err(NotCopied::Missing(routing)) => routing.is_some(),
            Err(NotCopied::Passed) => false,
        };
        let copy = hop.copies.iter().find(|it| {
            hop.arrival.custody.is_producer()
                && is_missing(it)
                && !self.has_bindings(split_fqqn(&it.to).0)
        })?;
        let divert = Arc::clone(&copy.divert.as_ref()?.deployment.name);
        Some(Obstacle::NoForwardingQueue(divert).at(&copy.to))
    }

    /// A full address refuses only a message that it would keep.
    fn full(&self, hop: &Hop) -> Option<Refused> {
        if hop.limits.disk == Admission::Refuse {
            return Some(Obstacle::DiskFull.at(&hop.message.address));
        }
        let address = self.address(hop.arrival.target.address)?;
        let would_keep = hop.is_leaf() || hop.history != InHistory::No && address.is_history_full;
        (hop.limits.address == Admission::Refuse && would_keep)
            .then(|| Obstacle::Full.at(&address.record.name))
    }

    /// Follows a confirmed message through exclusive diverts, and finds an obstacle that may go away: a full address or a disabled queue.
    /// Another divert's copy is no substitute. A full topic may drop a message, unless `is_from_queue`.
    fn blocked_way(&self, hop: &Hop, is_from_queue: bool) -> Option<Refused> {
        let address = self.address(hop.arrival.target.address)?;
        let is_anycast = self.is_anycast(hop);
        let is_from_queue = is_from_queue || is_anycast;
        let is_over_limit = hop.limits.address == Admission::Drop
            && hop.arrival.custody == Custody::Operator
            && hop.is_leaf();
        if is_from_queue && (hop.is_dropped || is_over_limit) {
            return Some(Obstacle::Dropping.at(&address.record.name));
        }
        let dead_letter = hop.dead_letter().and_then(|it| it.hop.as_ref().ok());
        if hop.is_leaf() || dead_letter.is_some_and(|it| it.outcome == Outcome::Placed) {
            return None;
        }
        if hop.is_taken {
            return hop
                .next_hops()
                .find_map(|it| self.blocked_way(it, is_from_queue));
        }
        let is_closed = is_anycast && self.queues_on(address).any(|it| !it.is_open());
        // A retry is for the queue that the message came from.
        (is_closed || hop.arrival.origin == Origin::Retry)
            .then(|| Obstacle::NotAccepted.at(&hop.message.address))
    }

    /// The name of an anycast destination that the message is meant for. `None`: the message ends only at topics, which need no subscriber.
    fn intended_queue<'h>(&self, hop: &'h Hop) -> Option<&'h Arc<str>> {
        let mut diverted = hop
            .copies
            .iter()
            .filter(|it| it.divert.is_some())
            .peekable();
        if !hop.is_taken {
            if !self.is_anycast(hop) {
                return None;
            }
            // A dead-letter address without a queue discards, as a missing one does.
            let is_end = diverted.peek().is_none() && hop.arrival.origin != Origin::DeadLetter;
            if is_end || !self.lacks_queue(hop.arrival.target, hop.arrival.routing) {
                return Some(&hop.message.address);
            }
        }
        diverted.find_map(|copy| match &copy.hop {
            Ok(next) => self.intended_queue(next),
            Err(NotCopied::Missing(_)) => Some(&copy.to),
            Err(NotCopied::Passed) => None,
        })
    }

    /// A multicast copy for an address that has only anycast queues counts as anycast: that address is no topic.
    fn is_anycast(&self, hop: &Hop) -> bool {
        let Arrival {
            target, routing, ..
        } = hop.arrival;
        match target.queue.and_then(|id| self.queue(id)) {
            Some(queue) => queue.routing() == RoutingType::Anycast,
            None => {
                routing == Some(RoutingType::Anycast)
                    || self
                        .address(target.address)
                        .is_some_and(|it| !self.has(it, RoutingType::Multicast))
            }
        }
    }
}
