// SPDX-License-Identifier: Apache-2.0
//! The memory and paging limits of a run. They are drawn from the seed, so that most runs with limits page constantly.

use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides, PageFullPolicy};

use super::model::{PlaceId, QUEUES, RETRIED, TOPIC};
use super::{amqp, core, mqtt};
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
    /// Messages belong to groups, [`PRESSED`] keeps the last value of each shade only, and [`RETRIED`] is a ring.
    pub kinds: bool,
}

impl Limits {
    /// Seeds from this one on have limits.
    pub const FIRST_SEED: u64 = 1_000_000;
    /// From this seed on there are also message groups, a last-value queue and a ring queue.
    pub const FIRST_OF_KINDS: u64 = 4_000_000;

    /// The limits of a seed. Drawn apart from everything else.
    pub fn of(seed: u64) -> Option<Self> {
        let mut random = Random::new(!seed);
        let kinds = seed >= Self::FIRST_OF_KINDS && !amqp::is_in(seed);
        let of_amqp = amqp::is_with_limits(seed);
        let with_mqtt = (mqtt::FIRST_LIMITED..core::FIRST_SEED).contains(&seed);
        let of_core = core::is_with_limits(seed);
        let plain = (Self::FIRST_SEED..mqtt::FIRST_SEED).contains(&seed);
        if !kinds && !with_mqtt && !of_core && !of_amqp && !plain {
            return None;
        }
        let mut limits = Self {
            all: Limit::drawn(&mut random),
            pressed: Limit::drawn(&mut random),
            topic: Limit::drawn(&mut random),
            global_bytes: random.chance(25).then(|| random.between(20_000, 300_000)),
            kinds,
        };
        if with_mqtt || of_core || of_amqp && !amqp::is_pressed(seed) {
            // The MQTT, Core and AMQP clients of these seeds do not handle blocking or refusals.
            return Some(limits);
        }
        limits.pressed.policy = random.pick(&[
            AddressFullPolicy::Page,
            AddressFullPolicy::Page,
            AddressFullPolicy::Block,
            AddressFullPolicy::Fail,
            AddressFullPolicy::Drop,
        ]);
        if limits.pressed.policy != AddressFullPolicy::Page {
            limits.pressed.messages = Some(random.between(10, 80));
        }
        if of_amqp && limits.blocks() {
            // Messages that already have credit would exceed a global limit.
            limits.global_bytes = None;
        }
        if random.chance(15) {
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
        self.kinds && matches!(place, Some(PRESSED | RETRIED))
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
        self.kinds.then_some(12)
    }

    /// As address settings, by match.
    pub fn settings(&self) -> [(&'static str, AddressSettingsOverrides); 3] {
        let pressed = AddressSettingsOverrides {
            default_last_value_key: self.kinds.then(|| Some("shade".to_owned())),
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
    fn drawn(random: &mut Random) -> Self {
        let by_bytes = random.chance(40);
        Self {
            policy: AddressFullPolicy::Page,
            messages: (!by_bytes).then(|| random.between(3, 20)),
            bytes: by_bytes.then(|| random.between(2_000, 40_000)),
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
