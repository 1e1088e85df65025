// SPDX-License-Identifier: Apache-2.0
//! A simulated STOMP client that works at the byte level.
//!
//! The client records each request in the [model](super::model) before it sends it, and each frame when it receives it.
//! The model detects violated guarantees.

pub mod frame;
pub mod heart_beat;
mod receive;
mod send;
pub mod workload;

pub(super) use receive::uid_of;
pub use send::FORBIDDEN;

use std::collections::BTreeMap;

use self::frame::{Decoder, Frame, Version};
use self::heart_beat::HeartBeat;
use super::context::Context;
use super::model::{AckMode, ConnectionNumber, PlaceId, SubscriptionId, TransactionNumber, Uid};
use crate::simulator::network::LinkId;

/// The state of the client's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// Not connected; will be again.
    Away,
    /// CONNECT was sent; ends with CONNECTED.
    Connecting,
    /// The client may send any frame.
    Connected,
    /// DISCONNECT was sent; ends with its receipt and the end of the link.
    Leaving,
    /// The broker has sent ERROR, or is about to; ends with the network link.
    Refused,
}

/// The request that a receipt confirms.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Expected {
    Sent(Uid),
    Acknowledged(SubscriptionId, Vec<Uid>),
    Subscribed(SubscriptionId),
    Unsubscribed(SubscriptionId),
    Committed(TransactionNumber),
    Left,
    Nothing,
}

/// A subscription of the present connection.
#[derive(Debug)]
pub struct Subscribed {
    /// Its id in the model.
    pub id: SubscriptionId,
    /// The queue that it consumes from.
    pub place: PlaceId,
    /// How it acknowledges.
    pub mode: AckMode,
    /// Its `id` header.
    pub name: String,
    /// The name of the durable subscription.
    pub durable: Option<String>,
    /// UNSUBSCRIBE was sent.
    pub closed: bool,
    /// Unacknowledged deliveries, oldest first, each with the id that ACK or NACK must name.
    pub unanswered: Vec<(Uid, String)>,
}

/// A simulated STOMP client.
#[derive(Debug)]
pub struct Client {
    /// Its index among the STOMP clients.
    pub number: usize,
    /// The state of its connection.
    pub stage: Stage,
    /// Its current network link.
    pub link: Option<LinkId>,
    /// The model's number for its present connection.
    pub connection: Option<ConnectionNumber>,
    /// Subscriptions of the present connection.
    pub subscriptions: Vec<Subscribed>,
    /// The open transaction.
    pub transaction: Option<TransactionNumber>,
    /// The heart-beat state of the current connection.
    pub heart_beat: HeartBeat,
    version: Version,
    decoder: Decoder,
    expected: BTreeMap<String, Expected>,
    names: u64,
    /// Sends whose receipt never came. Those with a duplicate id are resent after reconnecting.
    unconfirmed: Vec<Uid>,
    /// Subscriptions to the dead letter and expiry queues, by `id` header.
    given_up: BTreeMap<String, super::model::End>,
}

impl Client {
    /// A client that has never connected.
    pub fn new(number: usize) -> Self {
        Self {
            number,
            stage: Stage::Away,
            link: None,
            connection: None,
            subscriptions: Vec::new(),
            transaction: None,
            heart_beat: HeartBeat::default(),
            version: [Version::V12, Version::V11, Version::V10][number % 3],
            decoder: Decoder::default(),
            expected: BTreeMap::new(),
            names: 0,
            unconfirmed: Vec::new(),
            given_up: BTreeMap::new(),
        }
    }

    /// Whether it waits for no receipt and has no unacknowledged delivery.
    pub fn is_settled(&self) -> bool {
        self.expected.is_empty()
            && self
                .subscriptions
                .iter()
                .all(|held| held.unanswered.is_empty())
    }

    /// Whether its version has NACK.
    pub fn can_reject(&self) -> bool {
        self.version > Version::V10
    }

    /// Returns the CONNECT frame for a new network link.
    pub fn connect(
        &mut self,
        link: LinkId,
        connection: ConnectionNumber,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        self.link = Some(link);
        self.connection = Some(connection);
        self.stage = Stage::Connecting;
        self.decoder = Decoder::default();
        cx.counters.hit("command.connect");
        let accept = match self.version {
            Version::V10 => None,
            Version::V11 => Some("1.0,1.1"),
            Version::V12 => Some("1.0,1.1,1.2"),
        };
        self.heart_beat = match self.version {
            Version::V10 => HeartBeat::default(),
            Version::V11 | Version::V12 => HeartBeat::begin(cx.now, cx.random),
        };
        let heart_beat = (self.version > Version::V10).then(|| self.heart_beat.header());
        Frame::new("CONNECT")
            .with_some("accept-version", accept)
            .with("host", "simulated")
            .with("login", "client")
            .with("passcode", "secret")
            .with("client-id", self.client_id())
            .with_some("heart-beat", heart_beat)
            .encode(self.version)
    }

    /// Resets the client after its network link has ended.
    pub fn disconnected(&mut self) {
        for expected in std::mem::take(&mut self.expected).into_values() {
            if let Expected::Sent(uid) = expected {
                self.unconfirmed.push(uid);
            }
        }
        self.stage = Stage::Away;
        self.link = None;
        self.connection = None;
        self.transaction = None;
        self.subscriptions.clear();
        self.given_up.clear();
    }

    fn client_id(&self) -> String {
        format!("client{}", self.number)
    }

    fn connection(&self) -> ConnectionNumber {
        self.connection.expect("acts only while connected")
    }

    /// A new id for a subscription or a receipt.
    fn name(&mut self, kind: &str) -> String {
        self.names += 1;
        format!("{kind}{}", self.names)
    }

    /// Asks for a receipt for `expected`.
    fn receipt(&mut self, expected: Expected) -> String {
        let name = self.name("r");
        self.expected.insert(name.clone(), expected);
        name
    }
}
