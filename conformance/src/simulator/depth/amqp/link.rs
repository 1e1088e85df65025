// SPDX-License-Identifier: Apache-2.0
//! The state of one link of a simulated AMQP client.

use std::collections::{BTreeSet, VecDeque};

use bytes::BytesMut;

use crate::simulator::depth::model::{AckMode, PlaceId, SubscriptionId, Uid};

/// The state of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    /// Its attach frame was sent; ends with the broker's.
    Attaching,
    /// Both attach frames were exchanged.
    Attached,
    /// The broker's attach had no terminus; ends with its detach frame.
    Refused,
    /// Its detach frame was sent; ends with the broker's.
    Detaching,
}

/// An AMQP link: a producer, a consumer or a transaction coordinator.
#[derive(Debug)]
pub(super) struct Link {
    /// Unique among the links of its client.
    pub number: usize,
    pub name: String,
    pub stage: Stage,
    /// The broker's handle.
    pub remote: Option<u32>,
    /// The `delivery-count`: transfers that have begun.
    pub count: u32,
    /// The `delivery-count` up to which the receiver has given credit.
    pub limit: u32,
    pub work: LinkKind,
}

/// The purpose of a link, with the state that it needs for that.
#[derive(Debug)]
pub(super) enum LinkKind {
    Produces(Producer),
    Consumes(Consumer),
    Coordinates,
}

/// The target of a producer link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum To {
    /// To a queue, or to the topic.
    One(Option<PlaceId>),
    /// An anonymous link: each message names its address.
    Any,
}

/// A link that sends.
#[derive(Debug)]
pub(super) struct Producer {
    pub to: To,
    /// The unsent frames of a multi-frame transfer.
    pub rest: Option<PartialTransfer>,
}

/// A multi-frame transfer that is partly sent.
#[derive(Debug)]
pub(super) struct PartialTransfer {
    pub uid: Uid,
    /// Its `delivery-id`.
    pub number: u32,
    pub frames: VecDeque<Vec<u8>>,
}

/// A link that receives.
#[derive(Debug)]
pub(super) struct Consumer {
    pub id: SubscriptionId,
    pub mode: AckMode,
    /// How much credit it gives at a time.
    pub window: u32,
    /// A multi-frame transfer that is partly received.
    pub incoming: Option<Incoming>,
    /// A drain was requested, and the broker has not confirmed it.
    pub drains: bool,
    /// Messages that must not be redelivered on this link.
    pub declined: BTreeSet<Uid>,
    /// The subscription is durable and unshared, so this client may delete it.
    pub is_own: bool,
}

/// A multi-frame transfer that is partly received.
#[derive(Debug)]
pub(super) struct Incoming {
    /// Its `delivery-id`.
    pub number: u32,
    pub settled: bool,
    pub payload: BytesMut,
}

impl Link {
    /// The remaining link credit.
    pub fn credit(&self) -> u32 {
        let left = self.limit.wrapping_sub(self.count);
        if left > u32::MAX / 2 { 0 } else { left }
    }

    /// The producer, if this is an attached producer link.
    pub fn producer(&self) -> Option<&Producer> {
        match &self.work {
            LinkKind::Produces(producer) if self.stage == Stage::Attached => Some(producer),
            _ => None,
        }
    }

    /// The consumer, if this is an attached consumer link.
    pub fn consumer(&self) -> Option<&Consumer> {
        match &self.work {
            LinkKind::Consumes(consumer) if self.stage == Stage::Attached => Some(consumer),
            _ => None,
        }
    }
}
