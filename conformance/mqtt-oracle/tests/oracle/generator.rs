// SPDX-License-Identifier: Apache-2.0
//! Seeded values for the fields of packets, with lengths around those at which an encoding changes.

use std::panic::{self, AssertUnwindSafe};

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::random::Random;
use hind_mqtt::codec::{Qos, Version};
use rumqttd::protocol::{Publish, QoS};

const SEEDS: u64 = 2_000;
pub const VERSIONS: [Version; 2] = [Version::V3_1_1, Version::V5];
/// Each QoS, as Hind and rumqttd name it.
pub const QOS: [(Qos, QoS); 3] = [
    (Qos::AtMostOnce, QoS::AtMostOnce),
    (Qos::AtLeastOnce, QoS::AtLeastOnce),
    (Qos::ExactlyOnce, QoS::ExactlyOnce),
];
/// The largest Variable Byte Integers of one to four bytes.
pub const VARIABLE_MAX: [usize; 4] = [127, 16_383, 2_097_151, 268_435_455];

/// Runs a case for each seed and each of the versions.
pub fn for_each_seed(versions: &[Version], mut case: impl FnMut(&mut Generator)) {
    let only = std::env::var("SEED").ok();
    let only = only.map(|seed| seed.parse().expect("SEED is a number"));
    for seed in only.map_or(0..SEEDS, |seed| seed..seed + 1) {
        for &version in versions {
            let mut generator = Generator {
                random: Random::new(seed),
                version,
            };
            let result = panic::catch_unwind(AssertUnwindSafe(|| case(&mut generator)));
            assert!(result.is_ok(), "{version:?} fails with SEED={seed}");
        }
    }
}

/// rumqttd's PUBLISH. Its flags and identifier are private, and can be set only through its storage format.
pub fn publish(
    dup: bool,
    qos: QoS,
    retain: bool,
    packet_id: u16,
    topic: &str,
    payload: &[u8],
) -> Publish {
    let mut stored = BytesMut::new();
    stored.put_u8(u8::from(dup) << 3 | (qos as u8) << 1 | u8::from(retain));
    stored.put_u16(packet_id);
    stored.put_u16(topic.len().try_into().expect("a topic"));
    stored.put_slice(topic.as_bytes());
    stored.put_slice(payload);
    Publish::deserialize(stored.freeze())
}

pub struct Generator {
    random: Random,
    pub version: Version,
}

impl Generator {
    pub fn is_v5(&self) -> bool {
        self.version == Version::V5
    }

    pub fn below(&mut self, limit: usize) -> usize {
        (self.random.number() % limit as u64) as usize
    }

    pub fn flag(&mut self) -> bool {
        self.below(2) == 0
    }

    pub fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    pub fn maybe<T>(&mut self, make: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.flag().then(|| make(self))
    }

    /// Like [`maybe`](Self::maybe), but always `None` before MQTT 5.0.
    pub fn maybe_in_v5<T>(&mut self, make: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.is_v5().then(|| self.maybe(make)).flatten()
    }

    pub fn list<T>(&mut self, count: usize, mut make: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..count).map(|_| make(self)).collect()
    }

    /// A number from 1 up.
    pub fn two_bytes(&mut self) -> u16 {
        let any = (self.random.number() as u16).max(1);
        self.pick(&[1, 255, 256, u16::MAX, any, any])
    }

    /// A number from 1 up.
    pub fn four_bytes(&mut self) -> u32 {
        let any = (self.random.number() as u32).max(1);
        self.pick(&[1, 1 << 31, u32::MAX, any, any])
    }

    pub fn subscription_identifier(&mut self) -> usize {
        let edge = self.pick(&VARIABLE_MAX) + self.below(2);
        self.pick(&[1, edge, edge]).min(VARIABLE_MAX[3])
    }

    /// Mostly short. Otherwise so long that the field, or a block or packet around it, is near a limit of its length.
    pub fn length(&mut self) -> usize {
        match self.below(40) {
            0 => usize::from(u16::MAX) - self.below(2),
            1..=2 => VARIABLE_MAX[1] + 1 - self.below(16),
            3..=10 => VARIABLE_MAX[0] + 1 - self.below(16),
            11..=14 => 0,
            _ => self.below(20),
        }
    }

    pub fn bytes(&mut self) -> Bytes {
        let length = self.length();
        let pattern = self.list(37, |it| it.random.number() as u8);
        Bytes::from(pattern.repeat(length / 37 + 1)).slice(..length)
    }

    /// Text without wildcards, with characters of each UTF-8 length.
    pub fn text(&mut self) -> String {
        let length = self.length();
        let characters = ['a', 'Z', '0', ' ', '/', '.', 'é', '€', '\u{feff}', '𝄞'];
        let pattern = String::from_iter(self.list(11, |it| it.pick(&characters)));
        let mut text = pattern.repeat(length / pattern.len() + 1);
        text.truncate(text.floor_char_boundary(length));
        let missing = length - text.len();
        text + &"x".repeat(missing)
    }

    /// Text that is not empty.
    pub fn name(&mut self) -> String {
        let text = self.text();
        if text.is_empty() { "n".into() } else { text }
    }

    pub fn filter(&mut self) -> String {
        let mut name = self.name();
        let (before, after) =
            self.pick(&[("", ""), ("", "/#"), ("+/", "/+"), ("$share/group/", "/#")]);
        let room = usize::from(u16::MAX) - before.len() - after.len();
        name.truncate(name.floor_char_boundary(room));
        format!("{before}{name}{after}")
    }

    pub fn user_properties(&mut self) -> Vec<(String, String)> {
        let count = self.pick(&[0, 0, 1, 3]);
        self.list(count, |it| (it.text(), it.text()))
    }
}
