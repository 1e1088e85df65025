// SPDX-License-Identifier: Apache-2.0
//! The message whose way `explainRoute` follows, from the operation's options.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::json::Json;
use hind_model::message::{Body, Kind, Message, PropertiesBuilder, Value};

use crate::failure::Failure;
use crate::wall_time::WallTime;

/// The longest options, in bytes.
const OPTIONS_MAX: usize = 16 << 10;
/// The longest address, in bytes.
const ADDRESS_MAX: usize = 1_024;

/// A message that is not sent.
#[derive(Debug)]
pub(super) struct Probe {
    pub message: Message,
    pub routing: Option<RoutingType>,
    /// The sender; `None` for any user.
    pub user: Option<String>,
}

impl Probe {
    /// # Errors
    /// The options are too long or malformed.
    pub fn read(address: Arc<str>, options: Option<&str>, wall: WallTime) -> Result<Self, Failure> {
        let options = options.filter(|it| !it.trim().is_empty()).unwrap_or("{}");
        if options.len() > OPTIONS_MAX || address.len() > ADDRESS_MAX {
            let limits =
                format!("the address may have {ADDRESS_MAX} bytes, and the options {OPTIONS_MAX}");
            return Err(invalid(&limits));
        }
        let Json::Object(options) = Json::parse(options).map_err(|why| invalid(&why))? else {
            return Err(invalid("the options must be a JSON object"));
        };
        let mut probe = Self {
            message: Message::new(address, Kind::Text, Body::default()),
            routing: None,
            user: None,
        };
        probe.message.timestamp = wall.stamp();
        for (name, value) in &options {
            probe.set(name, value).ok_or_else(|| {
                invalid(&format!(
                    "{name} cannot be {value}. The options are properties (an object of texts, numbers and booleans), \
                     routingType (ANYCAST or MULTICAST), user, durable and priority (0 to 9)"
                ))
            })?;
        }
        Ok(probe)
    }

    fn set(&mut self, option: &str, value: &Json) -> Option<()> {
        match (option, value) {
            ("properties" | "routingType" | "user" | "durable" | "priority", Json::Null) => {}
            ("properties", Json::Object(members)) => {
                let mut properties = PropertiesBuilder::default();
                for (name, value) in members {
                    properties.push(name, property(value)?).then_some(())?;
                }
                self.message.properties = properties.finish();
            }
            ("routingType", Json::Text(word)) => {
                let mut types = [RoutingType::Anycast, RoutingType::Multicast].into_iter();
                self.routing = Some(types.find(|it| it.word().eq_ignore_ascii_case(word))?);
            }
            ("user", Json::Text(user)) => {
                self.user = Some(user.clone()).filter(|it| !it.is_empty())
            }
            ("durable", Json::Flag(flag)) => self.message.durable = *flag,
            ("priority", Json::Number(number)) => {
                self.message.priority = u8::try_from(*number).ok().filter(|it| *it <= 9)?;
            }
            _ => return None,
        }
        Some(())
    }
}

fn property(value: &Json) -> Option<Value<'_>> {
    Some(match value {
        Json::Text(text) => Value::Text(text),
        Json::Number(number) => Value::Long(*number),
        Json::Fraction(number) => Value::Double(*number),
        Json::Flag(flag) => Value::Boolean(*flag),
        Json::Null | Json::List(_) | Json::Object(_) => return None,
    })
}

fn invalid(why: &str) -> Failure {
    Failure::new(format!("Cannot explain the route: {why}"))
}
