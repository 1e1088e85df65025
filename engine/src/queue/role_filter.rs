// SPDX-License-Identifier: Apache-2.0
//! Keeps a message that requires a role from the consumers that lack it (Artemis's `BrokerMessageAuthorizationPlugin`).
//!
//! Other brokers get a consumer's roles as part of its selector, so clusters and federation need no second rule.

use std::collections::BTreeSet;
use std::sync::Arc;

use hind_model::message::{Message, Value};
use hind_model::selector::{Selector, required_role};

/// The roles of one consumer or browser, and the properties in which a message names the role that it requires.
#[derive(Debug)]
pub(crate) struct RoleFilter {
    properties: Vec<String>,
    roles: Arc<BTreeSet<String>>,
    /// The consumer's selector and this filter in one, for other brokers, which know nothing else about a consumer. `None`
    /// if that exceeds the limits of a selector.
    announced: Option<Selector>,
}

impl RoleFilter {
    /// The filter of a consumer with these roles and this selector.
    pub fn new(
        properties: Vec<String>,
        roles: Arc<BTreeSet<String>>,
        selector: Option<&Selector>,
    ) -> Self {
        let own = selector.map_or("", Selector::text).to_owned();
        let add = |text: String, property: &String| required_role::add(&text, property, &roles);
        let announced = Selector::parse(&properties.iter().fold(own, add));
        Self {
            properties,
            roles,
            announced: announced.ok().flatten(),
        }
    }

    /// The first property that names a role which the consumer lacks, with its value. As in Artemis, a number or a boolean
    /// names the role that it spells. Bytes name none that anybody has.
    pub fn missing<'a>(&self, message: &'a Message) -> Option<(&'a str, Value<'a>)> {
        let is_held = |role: &Value<'_>| match role {
            Value::Null => true,
            Value::Bytes(_) => false,
            role => self.roles.contains(&*role.to_text()),
        };
        let mut all = message.all_properties();
        all.find(|(name, role)| self.properties.iter().any(|it| it == name) && !is_held(role))
    }

    /// Whether the consumer may have the message.
    #[inline(never)]
    pub fn permits(&self, message: &Message) -> bool {
        self.missing(message).is_none()
    }

    /// See the field.
    pub fn announced(&self) -> Option<&Selector> {
        self.announced.as_ref()
    }
}
