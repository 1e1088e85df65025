// SPDX-License-Identifier: Apache-2.0
//! Whether a queue takes a message that is routed to its address, and if not, why.

use hind_model::address::routing_type::RoutingType;
use hind_model::id::ConnectionId;
use hind_model::message::Message;
use hind_model::selector::Selector;
use hind_model::time::Instant;

use super::{Queue, WithPublisher};

/// Why a queue does not take a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Exclusion {
    /// The message has the other routing type.
    RoutingType,
    /// It comes from the queue's no-local subscriber.
    NoLocal,
    Disabled,
    /// `purge-on-no-consumers`. As in Artemis, such a queue accepts nothing while it has no consumers.
    NoConsumers,
    /// Only the broker puts messages on the queue.
    Internal,
    Filter,
}

impl Queue {
    /// Whether a message may enter the queue. `publisher` returns the sender's client id, if it has one.
    pub fn accepts<'m>(
        &self,
        message: &'m Message,
        publisher: impl Fn() -> Option<&'m str>,
    ) -> bool {
        self.exclusion_by_name(message, publisher).is_none()
    }

    /// Why a message that names this queue does not enter it.
    #[inline]
    pub(crate) fn exclusion_by_name<'m>(
        &self,
        message: &'m Message,
        publisher: impl Fn() -> Option<&'m str>,
    ) -> Option<Exclusion> {
        if !self.is_open() {
            Some(match self.options.enabled {
                true => Exclusion::NoConsumers,
                false => Exclusion::Disabled,
            })
        } else {
            self.exclusion_when_open(message, publisher)
        }
    }

    /// Whether the queue can hold a message that was confirmed for another queue. It need not be [open](Self::is_open) for that.
    pub(crate) fn accepts_moved(&self, message: &Message) -> bool {
        self.exclusion_when_open(message, || None).is_none()
    }

    #[inline]
    fn exclusion_when_open<'m>(
        &self,
        message: &'m Message,
        publisher: impl Fn() -> Option<&'m str>,
    ) -> Option<Exclusion> {
        let rejects = |filter: &Selector| !filter.matches(&WithPublisher { message, publisher });
        if self.is_unroutable {
            Some(Exclusion::Internal)
        } else {
            let is_rejected = self.filter_broken || self.filter.as_ref().is_some_and(rejects);
            is_rejected.then_some(Exclusion::Filter)
        }
    }

    /// Why a message to its address, or to one that its wildcard address matches, does not enter the queue.
    #[inline]
    pub(crate) fn exclusion<'m>(
        &self,
        message: &'m Message,
        routing: Option<RoutingType>,
        from: Option<ConnectionId>,
        publisher: impl Fn() -> Option<&'m str>,
    ) -> Option<Exclusion> {
        if routing.is_some_and(|routing| routing != self.routing()) {
            Some(Exclusion::RoutingType)
        } else if from.is_some() && self.no_local_of == from || self.is_excluded(message) {
            Some(Exclusion::NoLocal)
        } else {
            self.exclusion_by_name(message, publisher)
        }
    }

    /// Whether its [exclusions](Self::exclusion) do not depend on what a message contains.
    pub(crate) fn takes_all(&self) -> bool {
        self.filter.is_none() && self.excludes.is_none()
    }

    /// Whether its filter has matched a message with this exclusion; `None` if no filter was evaluated.
    #[inline]
    pub(crate) fn filter_result(&self, exclusion: Option<Exclusion>) -> Option<bool> {
        match exclusion {
            None => self.filter.is_some().then_some(true),
            Some(exclusion) => (exclusion == Exclusion::Filter).then_some(false),
        }
    }

    /// Counts the result of its filter for a routed message.
    pub(crate) fn count_filtered(&mut self, has_matched: bool, now: Instant) {
        self.incidents.add_filtered(has_matched, now);
    }

    /// Whether it is enabled, and is not a `purge-on-no-consumers` queue without consumers.
    pub(crate) fn is_open(&self) -> bool {
        self.options.enabled && !(self.options.purge_on_no_consumers && self.has_no_consumers())
    }

    /// Whether the message is from the client that this no-local subscription excludes.
    pub fn is_excluded(&self, message: &Message) -> bool {
        self.excludes.as_ref().is_some_and(|client_id| {
            let published = message.published.as_ref();
            published.is_some_and(|published| published.client_id == *client_id)
        })
    }
}
