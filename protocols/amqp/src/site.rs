// SPDX-License-Identifier: Apache-2.0
//! AMQP bridges, federation and mirrors on the wire: frames, control messages, and what their links add to a receiver or a sender.
//!
//! [`session::site`](crate::session) has the links' life cycle.

pub(crate) mod control;
pub(crate) mod identity;
pub(crate) mod inbound;
pub(crate) mod mirror;
pub(crate) mod names;
pub(crate) mod outbound;
pub(crate) mod own_links;
pub(crate) mod policy;
pub(crate) mod served;
pub(crate) mod stamp;

use bytes::BytesMut;

use crate::codec::{Encoder, ErrorCondition, Items, Map, Value};
use hind_model::text::shortened;

/// The capabilities of the links between sites.
pub(crate) mod capability {
    /// Both ends of the link are Hinds of format level 4 or later: a mirror has extended events, and any other link names its
    /// messages.
    pub const HIND: &str = "HIND_SITE_LINK";
    pub const CONTROL: &str = "AMQ_FEDERATION_CONTROL_LINK";
    pub const EVENTS: &str = "AMQ_FEDERATION_EVENT_LINK";
    pub const QUEUE: &str = "AMQ_FEDERATION_QUEUE_RECEIVER";
    pub const ADDRESS: &str = "AMQ_FEDERATION_ADDRESS_RECEIVER";
}

/// Builds a map or a list.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    encoded: BytesMut,
    count: usize,
}

impl Entries {
    pub fn push(&mut self, value: Value<'_>) {
        Encoder::new(&mut self.encoded).value(&value);
        self.count += 1;
    }

    /// Adds an entry whose key is a symbol.
    pub fn symbol(&mut self, key: &str, value: Value<'_>) {
        self.push(Value::Symbol(key));
        self.push(value);
    }

    /// Adds an entry whose key is a string.
    pub fn text(&mut self, key: &str, value: Value<'_>) {
        self.push(Value::String(key));
        self.push(value);
    }

    /// A map of strings.
    pub fn of_texts<T: AsRef<str>>(pairs: &[(T, T)]) -> Self {
        let mut entries = Self::default();
        for (key, value) in pairs {
            entries.text(key.as_ref(), Value::String(value.as_ref()));
        }
        entries
    }

    pub fn items(&self) -> Items<'_> {
        Items {
            count: self.count,
            encoded: &self.encoded,
        }
    }

    pub fn map(&self) -> Map<'_> {
        Map(self.items())
    }

    /// The map, unless it is empty.
    pub fn filled(&self) -> Option<Map<'_>> {
        (self.count > 0).then(|| self.map())
    }
}

/// The peer's text, cut to a length that suits the log.
pub(crate) fn excerpt(text: &str) -> String {
    shortened(text, 500).into_owned()
}

/// The condition and description of the peer's error.
pub(crate) fn error_text(error: &ErrorCondition<'_>) -> String {
    let condition = excerpt(error.condition.0);
    match error.description {
        Some(description) => format!("{} ({condition})", excerpt(description)),
        None => condition,
    }
}

/// Why the peer has closed `what`.
pub(crate) fn describe(what: &str, error: Option<&ErrorCondition<'_>>) -> String {
    match error {
        Some(error) => format!("the other broker closed {what}: {}", error_text(error)),
        None => format!("the other broker closed {what}"),
    }
}
