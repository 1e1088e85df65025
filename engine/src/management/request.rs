// SPDX-License-Identifier: Apache-2.0
//! Decodes a message to the management address into a request, and encodes the reply (manual, chapter Management, "Using
//! Management Via Apache Artemis Messages").

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::WildcardSyntax;
use hind_model::json::Json;
use hind_model::message::properties::{
    NATIVE_MESSAGE_ID, OPENWIRE_MESSAGE_ID, TEXT_IS_NULL, Value,
};
use hind_model::message::{Kind, Message, PropertiesBuilder};
use hind_model::value::core::Utf16;

use super::operation::Outcome;
use crate::clients::session::transfer::REQUEST_BYTES_MAX;

const RESOURCE: &str = "_AMQ_ResourceName";
const OPERATION: &str = "_AMQ_OperationName";
const ATTRIBUTE: &str = "_AMQ_Attribute";
/// In a reply: whether the request succeeded.
const SUCCEEDED: &str = "_AMQ_OperationSucceeded";
/// In a reply, and only if true: a limit has cut the result short. Artemis has no such property.
const TRUNCATED: &str = "_AMQ_ResultTruncated";
const REPLY_TO: &str = "JMSReplyTo";
const CORRELATION_ID: &str = "JMSCorrelationID";
/// The MQTT 5.0 equivalents. A user property's key is the prefix, its index, a dot and its name.
const RESPONSE_TOPIC: &str = "mqtt.response.topic";
const CORRELATION_DATA: &str = "mqtt.correlation.data";
const USER_PROPERTY: &str = "mqtt.ordered.user.property.";

/// The syntax of MQTT topics.
const MQTT: WildcardSyntax = WildcardSyntax {
    delimiter: '/',
    any_words: '#',
    single_word: '+',
    routing_enabled: true,
};
/// The maximum size of the parameters in bytes of UTF-8. Parsed, they take several times as much.
const PARAMETERS_MAX: usize = REQUEST_BYTES_MAX / 2 - 8;

/// A management request.
#[derive(Clone, PartialEq, Debug)]
pub struct Request {
    /// The resource, as `broker` or `queue.orders`.
    pub resource: String,
    /// The operation or attribute.
    pub ask: Ask,
}

/// An operation or an attribute of a resource.
#[derive(Clone, PartialEq, Debug)]
pub enum Ask {
    /// The operation of that name, with these parameters.
    Operation(String, Vec<Json>),
    /// The attribute of that name.
    Attribute(String),
}

impl Request {
    /// Decodes a message; `None` if it names neither an operation nor an attribute.
    ///
    /// # Errors
    /// The reason why the parameters are invalid: they are not a JSON array, or too large.
    pub fn read(message: &Message) -> Option<Result<Self, String>> {
        let resource = text(message, RESOURCE).unwrap_or_default();
        let ask = if let Some(operation) = text(message, OPERATION) {
            match parameters(message) {
                Ok(parameters) => Ask::Operation(operation, parameters),
                Err(why) => return Some(Err(why)),
            }
        } else {
            Ask::Attribute(text(message, ATTRIBUTE)?)
        };
        Some(Ok(Self { resource, ask }))
    }
}

/// The property of that name, or the user property of an MQTT client.
fn property<'a>(message: &'a Message, name: &str) -> Option<Value<'a>> {
    let mut properties = message.properties.iter();
    let found = properties.find(|(key, _)| {
        let user = key.strip_prefix(USER_PROPERTY);
        let user = user.and_then(|rest| rest.split_once('.'));
        user.map_or(*key, |(_, key)| key) == name
    });
    found.map(|(_, value)| value)
}

fn text(message: &Message, name: &str) -> Option<String> {
    property(message, name).map(|value| value.to_text().into_owned())
}

fn parameters(message: &Message) -> Result<Vec<Json>, String> {
    let too_long = || format!("Invalid parameters: they must not exceed {PARAMETERS_MAX} bytes");
    let body = message
        .body
        .inline()
        .filter(|it| it.len() <= REQUEST_BYTES_MAX);
    let Some(text) = json_text(body.ok_or_else(too_long)?) else {
        return Ok(Vec::new());
    };
    if text.len() > PARAMETERS_MAX {
        return Err(too_long());
    }
    match Json::parse(&text) {
        Ok(Json::List(parameters)) => Ok(parameters),
        Ok(_) => Err("Invalid parameters: the body must be a JSON array".to_owned()),
        Err(why) => Err(format!(
            "Invalid parameters: the body must be a JSON array: {why}"
        )),
    }
}

/// The text of a body: plain UTF-8, or as Core clients write it into an untyped message (a presence byte, the length in bytes,
/// UTF-16LE).
fn json_text(body: &[u8]) -> Option<Cow<'_, str>> {
    match body {
        [] | [0, ..] => None,
        [1, rest @ ..] => Some(Utf16::from_units(rest.get(4..)?).to_text_lossy().into()),
        text => Some(String::from_utf8_lossy(text)),
    }
}

/// The address of a reply and the properties that it copies from its request.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    message: Message,
    /// The request came over MQTT.
    to_mqtt: bool,
}

impl Reply {
    /// The reply to a request; `None` if the request has no reply address.
    pub fn to(request: &Message, syntax: &WildcardSyntax) -> Option<Self> {
        let reply_to = request.properties.text(REPLY_TO);
        let topic = request.properties.text(RESPONSE_TOPIC);
        let address: Arc<str> = match (reply_to, topic) {
            (Some(address), _) => without_scheme(address).into(),
            (None, Some(topic)) => MQTT.convert(topic, syntax).as_ref().into(),
            (None, None) => return None,
        };
        let mut properties = PropertiesBuilder::default();
        if let Some(reply_to) = reply_to {
            properties.push(REPLY_TO, Value::Text(reply_to));
        }
        match request.properties.get(CORRELATION_DATA) {
            Some(data) => properties.push(CORRELATION_DATA, data),
            None => match request.properties.get(CORRELATION_ID) {
                Some(id) => properties.push(CORRELATION_ID, id),
                // Without either, Artemis writes "null".
                None => {
                    let native = request.properties.text(NATIVE_MESSAGE_ID);
                    let native = native.or_else(|| request.properties.text(OPENWIRE_MESSAGE_ID));
                    let id = request.user_id.as_deref().unwrap_or("null");
                    let id = native.unwrap_or_else(|| id.strip_prefix("ID:").unwrap_or(id));
                    properties.push(CORRELATION_ID, Value::Text(id))
                }
            },
        };
        let mut message = Message::new(address, Kind::Text, Bytes::new());
        message.durable = false;
        message.priority = 0;
        message.properties = properties.finish();
        Some(Self {
            message,
            to_mqtt: request.published.is_some(),
        })
    }

    /// Where the reply goes.
    pub fn address(&self) -> &str {
        &self.message.address
    }

    /// The reply message for this outcome.
    pub fn message(self, end: Outcome, is_truncated: bool) -> Message {
        let Self {
            mut message,
            to_mqtt,
        } = self;
        let succeeded = end.is_ok();
        let result = end.unwrap_or_else(|failure| failure.0.into());
        let mut properties = message.properties.without(&[]);
        // No result is a null text, not an empty one or `[null]`: clients parse any text as JSON.
        if result == Json::Null {
            properties.push(TEXT_IS_NULL, Value::Null);
        } else {
            let body = Json::List(vec![result]).to_string();
            message.body = Bytes::from(body).into();
        }
        let truncated = is_truncated.then_some((TRUNCATED, true));
        let flags = [(SUCCEEDED, succeeded)].into_iter().chain(truncated);
        for (place, (name, flag)) in flags.enumerate() {
            properties.push(name, Value::Boolean(flag));
            if to_mqtt {
                // MQTT clients see user properties only.
                let name = format!("{USER_PROPERTY}{place}.{name}");
                properties.push(&name, Value::Text(if flag { "true" } else { "false" }));
            }
        }
        message.properties = properties.finish();
        message
    }
}

/// JMS clients name a destination as `queue://name`.
fn without_scheme(address: &str) -> &str {
    const SCHEMES: [&str; 4] = ["queue://", "topic://", "temp-queue://", "temp-topic://"];
    let mut schemes = SCHEMES.iter();
    schemes
        .find_map(|scheme| address.strip_prefix(scheme))
        .unwrap_or(address)
}
