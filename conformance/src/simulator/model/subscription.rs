// SPDX-License-Identifier: Apache-2.0
//! Subscriptions and connections, as the client that made them knows them.

use std::collections::BTreeMap;

use super::{Model, PlaceId, Shade, TransactionNumber, Uid};
use crate::simulator::disk::SLOW_MAX;
use crate::simulator::network::{DELAY_MAX, SILENT_MAX};
use crate::simulator::settings::LARGE_FROM;

/// The number of a subscription.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SubscriptionId(pub usize);

/// The number of a connection.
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

/// One subscription.
#[derive(Clone, Debug)]
pub struct Subscription {
    /// What it consumes.
    pub place: PlaceId,
    /// Whose it is.
    pub connection: ConnectionNumber,
    /// How it acknowledges.
    pub mode: AckMode,
    /// Takes only these.
    pub selector: Option<Shade>,
    /// Nothing has ended it yet.
    pub live: bool,
    /// Its end was asked for, and what it held may go back at any moment.
    pub closing: bool,
    /// What it is given waits for room in a session of AMQP.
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

/// One connection.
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
    /// The broker has certainly let go of what the subscription held.
    pub fn unsubscribed(&mut self, subscription: SubscriptionId) {
        let place = self.subscriptions[subscription.0].place;
        if std::mem::take(&mut self.subscriptions[subscription.0].closing) {
            self.places[place.0].closing -= 1;
        }
        self.disturb(place);
    }

    /// A client takes little at a time, and its broker has to wait for it.
    pub fn throttled(&mut self, connection: ConnectionNumber, now: u64) {
        self.connections[connection.0].given_large = Some(now);
    }

    /// How long what a subscription is given at `now` may have been under way since the broker let it go, in nanoseconds: a
    /// slow disk may hold up a large body, and whatever comes behind it.
    pub(super) fn delay_max(&mut self, subscription: SubscriptionId, uid: Uid, now: u64) -> u64 {
        /// What reading a body from a slow disk may take.
        const READING: u64 = SLOW_MAX + 100_000_000;
        if self.replicated && self.subscriptions[subscription.0].of_amqp {
            // The flow that makes room may stand behind a request that waits for a silent replica.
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
