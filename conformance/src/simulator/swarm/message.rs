// SPDX-License-Identifier: Apache-2.0
//! A message as its producer makes it and as its consumer gets it, in any protocol.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The values of the property `colour`, on which filters and selectors decide.
pub const COLOURS: [&str; 3] = ["red", "green", "blue"];

#[derive(Clone, Default, Debug)]
pub struct Message {
    pub uid: usize,
    /// An address or an FQQN.
    pub destination: String,
    pub is_topic: bool,
    pub is_durable: bool,
    pub size: usize,
    pub priority: u8,
    pub colour: Option<&'static str>,
    pub group: Option<usize>,
    /// Its key on a last-value queue.
    pub key: Option<usize>,
    pub has_duplicate_id: bool,
    /// These are in milliseconds since 1970.
    pub timestamp: u64,
    pub expires: Option<u64>,
    pub due: Option<u64>,
}

/// The property with which a stream tells a reader how many messages retention has deleted before it.
pub const GAP: &str = "x-stream-gap";

/// A message as its consumer gets it.
#[derive(Debug)]
pub struct Received {
    pub body: Vec<u8>,
    /// `None` over MQTT.
    pub headers: Option<Headers>,
}

#[derive(Debug)]
pub struct Headers {
    pub is_durable: bool,
    pub priority: u8,
    pub group: Option<String>,
    pub expires: Option<u64>,
    /// The earlier deliveries that the broker has counted. STOMP tells only whether there were any.
    pub attempts: RangeInclusive<u32>,
    pub properties: BTreeMap<&'static str, String>,
}

/// The properties that the oracle looks at, by a function that reads one.
pub fn properties(read: impl Fn(&'static str) -> Option<String>) -> BTreeMap<&'static str, String> {
    ["uid", "colour", "item", GAP]
        .into_iter()
        .filter_map(|name| Some((name, read(name)?)))
        .collect()
}

impl Message {
    /// Whether its producer uses MQTT, which sends no properties and has the lowest priority.
    pub fn is_mqtt(&self) -> bool {
        self.colour.is_none()
    }

    pub fn body(&self) -> Vec<u8> {
        let mut bytes = format!("{} ", self.uid)
            .repeat(self.size / 2 + 1)
            .into_bytes();
        bytes.truncate(self.size);
        bytes
    }

    /// The properties that have the same name in all protocols.
    pub fn properties(&self) -> impl Iterator<Item = (&'static str, String)> {
        let all = [
            ("uid", Some(self.uid.to_string())),
            ("colour", self.colour.map(str::to_owned)),
            ("item", self.key.map(|it| it.to_string())),
            (
                "_AMQ_DUPL_ID",
                self.has_duplicate_id.then(|| format!("d{}", self.uid)),
            ),
        ];
        all.into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
    }
}

/// The uid with which a body begins.
pub fn uid_of(body: &[u8]) -> Option<usize> {
    str::from_utf8(body.split(|it| *it == b' ').next()?)
        .ok()?
        .parse()
        .ok()
}
