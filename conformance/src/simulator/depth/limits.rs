// SPDX-License-Identifier: Apache-2.0
//! The memory and paging limits of a run. They are drawn from the seed, so that most runs with limits page constantly.

use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides, PageFullPolicy};

use super::model::{PlaceId, QUEUES, RETRIED, TOPIC};
use crate::simulator::feature::Feature::*;
use crate::simulator::feature::Features;
use crate::simulator::random::Random;

/// The queue whose address may block, refuse or drop messages instead of paging them.
pub const PRESSED: PlaceId = PlaceId(1);

/// The address settings that limit one address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limit {
    /// `address-full-policy`.
    pub policy: AddressFullPolicy,
    /// `max-size-messages`.
    pub messages: Option<u64>,
    /// `max-size-bytes`.
    pub bytes: Option<u64>,
    /// `page-size-bytes`.
    pub page_size: u64,
    /// `max-read-page-messages`.
    pub read_messages: Option<u64>,
    /// `max-read-page-bytes`.
    pub read_bytes: Option<u64>,
    /// `page-full-policy` with `page-limit-messages`.
    pub pages: Option<(PageFullPolicy, u64)>,
}

/// The address limits and the global limit of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Of every address that has none of its own.
    pub all: Limit,
    /// Of [`PRESSED`].
    pub pressed: Limit,
    /// Of [`TOPIC`].
    pub topic: Limit,
    /// `global-max-size`.
    pub global_bytes: Option<u64>,
    /// Messages belong to groups.
    pub has_groups: bool,
    /// [`PRESSED`] keeps only the last value of each shade.
    has_last_values: bool,
    /// [`RETRIED`] is a ring.
    has_ring: bool,
}

impl Limits {
    /// The limits of a run, if one of its features needs any.
    pub fn drawn(features: Features, random: &mut Random) -> Option<Self> {
        if !features.any(&[Paging, Block, Fail, Drop, Groups, LastValue, Ring]) {
            return None;
        }
        let pages = features.has(Paging);
        let mut limits = Self {
            all: Limit::drawn(pages, random),
            pressed: Limit::drawn(pages, random),
            topic: Limit::drawn(pages, random),
            global_bytes: (pages && random.chance(25)).then(|| random.between(20_000, 300_000)),
            has_groups: features.has(Groups),
            has_last_values: features.has(LastValue),
            has_ring: features.has(Ring),
        };
        for (feature, policy) in [
            (Block, AddressFullPolicy::Block),
            (Fail, AddressFullPolicy::Fail),
            (Drop, AddressFullPolicy::Drop),
        ] {
            if features.has(feature) {
                limits.pressed.policy = policy;
                limits.pressed.messages = Some(random.between(10, 80));
            }
        }
        if features.has(AmqpInDepth) && limits.blocks() {
            // Messages that already have credit would exceed a global limit.
            limits.global_bytes = None;
        }
        // The MQTT and Core clients do not handle refusals.
        if pages && !features.any(&[MqttInDepth, CoreInDepth]) && random.chance(15) {
            let policy = random.pick(&[PageFullPolicy::Drop, PageFullPolicy::Fail]);
            limits.topic.pages = Some((policy, random.between(20, 200)));
        }
        Some(limits)
    }

    /// Whether the broker may confirm a message to this place and then drop it.
    pub fn forgets(&self, place: Option<PlaceId>) -> bool {
        let limit = self.at(place);
        self.replaces(place)
            || limit.policy == AddressFullPolicy::Drop
            || limit
                .pages
                .is_some_and(|(policy, _)| policy == PageFullPolicy::Drop)
    }

    /// Whether a message that is there may go because a newer one comes.
    pub fn replaces(&self, place: Option<PlaceId>) -> bool {
        self.has_last_values && place == Some(PRESSED) || self.has_ring && place == Some(RETRIED)
    }

    /// Whether the broker may refuse a message sent there.
    pub fn refuses(&self, place: Option<PlaceId>) -> bool {
        let limit = self.at(place);
        limit.policy == AddressFullPolicy::Fail
            || limit
                .pages
                .is_some_and(|(policy, _)| policy == PageFullPolicy::Fail)
    }

    /// Whether producers of [`PRESSED`] may have to wait: then they do not consume from it.
    pub fn blocks(&self) -> bool {
        self.pressed.policy == AddressFullPolicy::Block
    }

    fn at(&self, place: Option<PlaceId>) -> &Limit {
        match place {
            Some(PRESSED) => &self.pressed,
            Some(_) => &self.all,
            None => &self.topic,
        }
    }

    /// How many messages [`RETRIED`] keeps, if it is a ring.
    pub fn ring(&self) -> Option<u64> {
        self.has_ring.then_some(12)
    }

    /// As address settings, by match.
    pub fn settings(&self) -> [(&'static str, AddressSettingsOverrides); 3] {
        let pressed = AddressSettingsOverrides {
            default_last_value_key: self.has_last_values.then(|| Some("shade".to_owned())),
            ..self.pressed.overrides()
        };
        [
            ("#", self.all.overrides()),
            (QUEUES[PRESSED.0], pressed),
            (TOPIC, self.topic.overrides()),
        ]
    }
}

impl Limit {
    fn drawn(pages: bool, random: &mut Random) -> Self {
        let by_bytes = random.chance(40);
        Self {
            policy: AddressFullPolicy::Page,
            messages: (pages && !by_bytes).then(|| random.between(3, 20)),
            bytes: (pages && by_bytes).then(|| random.between(2_000, 40_000)),
            page_size: random.between(2 * 1024, 16 * 1024),
            read_messages: random.chance(60).then(|| random.between(1, 20)),
            read_bytes: random.chance(60).then(|| random.between(500, 20_000)),
            pages: None,
        }
    }

    fn overrides(&self) -> AddressSettingsOverrides {
        AddressSettingsOverrides {
            address_full_policy: Some(self.policy),
            max_size_messages: self.messages.map(Some),
            max_size_bytes: self.bytes.map(Some),
            page_size_bytes: Some(self.page_size),
            max_read_page_messages: self.read_messages.map(Some),
            max_read_page_bytes: self.read_bytes.map(Some),
            page_full_policy: self.pages.map(|(policy, _)| Some(policy)),
            page_limit_messages: self.pages.map(|(_, messages)| Some(messages)),
            ..AddressSettingsOverrides::default()
        }
    }
}
