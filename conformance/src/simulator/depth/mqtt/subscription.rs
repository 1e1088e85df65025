// SPDX-License-Identifier: Apache-2.0
//! The model's record of one MQTT subscription.

use std::collections::{BTreeMap, BTreeSet};

use super::TopicGroup;
use super::retained::Retained;
use crate::simulator::depth::model::{ConnectionNumber, Uid};

/// The index of an MQTT [`Subscription`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SubscriptionId(pub usize);

/// The state of a subscription, as far as its client knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// SUBSCRIBE was sent; ends with SUBACK.
    Asked,
    /// What is sent reaches it.
    Established,
    /// Its end was asked for, or its session may have ended: nothing is promised of it any more.
    Over,
}

/// One subscription, from the SUBSCRIBE that made it until its session or an UNSUBSCRIBE ends it.
#[derive(Clone, Debug)]
pub struct Subscription {
    /// The client's index.
    pub client: usize,
    /// The topics that it matches.
    pub group: TopicGroup,
    /// The greatest QoS.
    pub qos: u8,
    /// It does not take what its own client sends.
    pub no_local: bool,
    /// Its state.
    pub stage: Stage,
    /// Since when it certainly exists.
    pub since: u64,
    /// What has to come.
    pub required: BTreeSet<Uid>,
    /// What has come, under which packet identifier, and how often the broker had crashed by then.
    pub seen: BTreeMap<Uid, (u16, u32)>,
    /// The last one seen, in its producer's order, by producer and priority.
    pub last: BTreeMap<(ConnectionNumber, usize, u8), u64>,
    /// Copies of retained messages were asked for.
    pub stored: bool,
    /// Retained messages older than these are not for it.
    pub oldest: Retained,
}

impl Subscription {
    /// Whether what is sent now has to reach it.
    pub fn is_sure(&self) -> bool {
        self.stage == Stage::Established
    }

    /// Nothing is promised any more.
    pub fn end(&mut self) {
        self.stage = Stage::Over;
        self.required.clear();
    }
}
