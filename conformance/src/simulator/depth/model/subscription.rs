// SPDX-License-Identifier: Apache-2.0
//! The model's records of subscriptions and connections.

use std::collections::BTreeMap;

use super::{Model, PlaceId, Shade, TransactionNumber, Uid};
use crate::simulator::disk::SLOW_MAX;
use crate::simulator::network::{DELAY_MAX, SILENT_MAX};
use crate::simulator::settings::LARGE_FROM;

/// The index of a [`Subscription`] in the model.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SubscriptionId(pub usize);

/// The index of a connection in the model.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ConnectionNumber(pub usize);

/// How deliveries are acknowledged (STOMP 1.2, SUBSCRIBE ack Header).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AckMode {
    /// By being sent.
    Auto,
    /// One and every one before it.
    Client,
    /// Each by itself.
    Individual,
}

/// A consumer on a [`Place`](super::Place), of any protocol except MQTT.
#[derive(Clone, Debug)]
pub struct Subscription {
    /// The queue that it consumes from.
    pub place: PlaceId,
    /// Its connection.
    pub connection: ConnectionNumber,
    /// How it acknowledges.
    pub mode: AckMode,
    /// Its selector.
    pub selector: Option<Shade>,
    /// Nothing has ended it yet.
    pub live: bool,
    /// Its end was asked for, and what it held may go back at any moment.
    pub closing: bool,
    /// It is an AMQP link, so its deliveries may wait for the session window.
    pub of_amqp: bool,
    /// The last one seen, in its producer's order, by producer, its session and priority.
    pub last: BTreeMap<(ConnectionNumber, usize, u8), u64>,
}

impl Subscription {
    /// A subscription about to be asked for.
    pub fn new(
        place: PlaceId,
        connection: ConnectionNumber,
        mode: AckMode,
        selector: Option<Shade>,
    ) -> Self {
        Self {
            place,
            connection,
            mode,
            selector,
            live: true,
            closing: false,
            of_amqp: false,
            last: BTreeMap::new(),
        }
    }
}

/// A client connection as the model tracks it.
#[derive(Clone, Debug)]
pub(super) struct Connection {
    /// Nothing has ended it yet.
    pub live: bool,
    /// The broker knows that it ended.
    pub noticed: bool,
    pub subscriptions: Vec<SubscriptionId>,
    pub transactions: Vec<TransactionNumber>,
    /// When it was last given a large body, or made its broker wait, in nanoseconds of virtual time.
    given_large: Option<u64>,
}

impl Model {
    /// The broker has certainly requeued what the subscription held.
    pub fn unsubscribed(&mut self, subscription: SubscriptionId) {
        let place = self.subscriptions[subscription.0].place;
        if std::mem::take(&mut self.subscriptions[subscription.0].closing) {
            self.places[place.0].closing -= 1;
        }
        self.disturb(place);
    }

    /// Notes that a client's small window delays the broker's deliveries.
    pub fn throttled(&mut self, connection: ConnectionNumber, now: u64) {
        self.connections[connection.0].given_large = Some(now);
    }

    /// The longest time, in nanoseconds, that a delivery arriving at `now` may have been in transit. A slow disk can
    /// delay a large message and everything behind it.
    pub(super) fn delay_max(&mut self, subscription: SubscriptionId, uid: Uid, now: u64) -> u64 {
        /// What reading a body from a slow disk may take.
        const READING: u64 = SLOW_MAX + 100_000_000;
        if self.replicated && self.subscriptions[subscription.0].of_amqp {
            // The flow that opens the window may be queued behind a request that waits for a silent replica.
            return DELAY_MAX + READING + SILENT_MAX;
        }
        let connection = self.subscriptions[subscription.0].connection;
        let given_large = &mut self.connections[connection.0].given_large;
        if self.messages[uid.0].sending.size as u64 >= LARGE_FROM {
            *given_large = Some(now);
        }
        match given_large {
            Some(given) if now - *given <= READING => DELAY_MAX + READING,
            _ => DELAY_MAX,
        }
    }
}

impl Default for Connection {
    fn default() -> Self {
        Self {
            live: true,
            noticed: false,
            subscriptions: Vec::new(),
            given_large: None,
            transactions: Vec::new(),
        }
    }
}
