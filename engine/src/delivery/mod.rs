// SPDX-License-Identifier: Apache-2.0
//! Consumers and browsers: subscription, credit, settlement and redelivery.

mod acknowledgement_timeout;
mod browse;
pub(crate) mod consumer;
pub(crate) mod credit;
pub(crate) mod link_consumer;
pub(crate) mod mqtt_subscription;
pub(crate) mod redelivery;
mod retained_copies;
pub(crate) mod settle;
pub(crate) mod slow_consumer;
mod source;
pub mod terminus;

use hind_model::id::Ticket;
use hind_model::time::Instant;

use crate::history::streams::Streams;
use crate::keys::ConsumerKey;
use browse::Browsing;
use retained_copies::Copies;
use slow_consumer::SlowChecks;

/// The background work for consumers and browsers. The consumers themselves are on their queues.
#[derive(Debug, Default)]
pub(crate) struct Consumers {
    /// Consumers that wait for a reply once they have received all available messages.
    flushes: Vec<(ConsumerKey, Ticket)>,
    browsing: Browsing,
    slow_checks: SlowChecks,
    pub acknowledgement_checks: acknowledgement_timeout::AcknowledgementChecks,
    copies: Copies,
    pub streams: Streams,
}

impl Consumers {
    /// Whether a consumer waits for the end of a flush.
    pub(crate) fn has_flushes(&self) -> bool {
        !self.flushes.is_empty()
    }

    /// Whether a browser can continue at once.
    pub(crate) fn has_busy_browsers(&self) -> bool {
        self.browsing.is_busy()
    }

    /// Whether a subscription is still to receive retained messages.
    pub(crate) fn has_retained_copies(&self) -> bool {
        !self.copies.is_empty()
    }

    /// When the next slow consumer check is due.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.slow_checks.deadline()
    }
}
