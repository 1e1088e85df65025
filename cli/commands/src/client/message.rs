// SPDX-License-Identifier: Apache-2.0
//! Building outgoing messages and reading the text of received ones.

use super::{Delivery, Destination};
use bytes::Bytes;
use hind_core::codec::{
    Body, Head, HeadBuilder, PropertiesBuilder, Uuid, Value, message_kind, text_body,
};
use std::borrow::Cow;
use std::time::{SystemTime, UNIX_EPOCH};

/// A generator of unique ids.
#[derive(Debug, Clone)]
pub struct Ids {
    start: u128,
    given: u64,
}

impl Ids {
    pub fn new() -> Self {
        let mut start = [0; 16];
        getrandom::fill(&mut start).expect("the system has randomness once it is up");
        Self {
            start: u128::from_be_bytes(start),
            given: 0,
        }
    }

    pub fn next(&mut self) -> Uuid {
        self.given += 1;
        Uuid::from_random(self.start.wrapping_add(u128::from(self.given)))
    }
}

/// A message to send.
#[derive(Debug)]
pub struct OutgoingMessage {
    pub head: Head,
    pub body: Bytes,
}

impl OutgoingMessage {
    /// A message of that kind; the properties that say how it is routed are added to those given.
    pub fn new(
        destination: &Destination,
        id: Uuid,
        kind: i8,
        body: Bytes,
        persistence: Persistence,
        mut properties: PropertiesBuilder,
    ) -> Self {
        properties.push(
            "_AMQ_ROUTING_TYPE",
            &Value::Byte(destination.routing_type()),
        );
        let now = now_millis();
        let head = HeadBuilder {
            id: 0,
            address: Some(Cow::Borrowed(&destination.name)),
            user_id: Some(id),
            kind,
            durable: persistence.durable,
            expiration: persistence.ttl.map_or(0, |ttl| now.saturating_add(ttl)),
            timestamp: now,
            priority: 4,
            properties,
        };
        Self {
            head: head.finish(),
            body,
        }
    }

    /// A text.
    pub fn text(destination: &Destination, id: Uuid, text: &str, durable: bool) -> Self {
        let persistence = Persistence { durable, ttl: None };
        Self::new(
            destination,
            id,
            message_kind::TEXT,
            text_body(Some(text)),
            persistence,
            PropertiesBuilder::default(),
        )
    }
}

/// The durability and time to live of a message.
#[derive(Debug, Clone, Copy)]
pub struct Persistence {
    /// It survives a restart.
    pub durable: bool,
    /// Until it expires, in ms.
    pub ttl: Option<i64>,
}

pub fn now_millis() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |now| i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

/// The text of a message; `None`: it is none, or its parts have not been put together.
pub fn text_of(delivery: &Delivery) -> Option<String> {
    if delivery.large.is_some() && delivery.body.is_empty() {
        return None;
    }
    match Body::of(delivery.head.kind(), &delivery.body) {
        Body::Text(text) => {
            Some(text.map_or_else(|| "null".to_owned(), |text| text.to_text_lossy()))
        }
        _ => None,
    }
}
