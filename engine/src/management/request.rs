// SPDX-License-Identifier: Apache-2.0
//! A message to the management address, read: which resource, which operation or attribute, with what, and where the
//! answer goes (manual, chapter Management, "Using Management Via Apache Artemis Messages").

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::WildcardSyntax;
use hind_model::json::Json;
use hind_model::message::properties::{NATIVE_MESSAGE_ID, TEXT_IS_NULL, Value};
use hind_model::message::{Body, Kind, Message, PropertiesBuilder};
use hind_model::value::core::Utf16;

use super::operation::Outcome;

const RESOURCE: &str = "_AMQ_ResourceName";
const OPERATION: &str = "_AMQ_OperationName";
const ATTRIBUTE: &str = "_AMQ_Attribute";
/// In an answer: whether what was asked has been done.
const SUCCEEDED: &str = "_AMQ_OperationSucceeded";
/// In a reply, and only if true: a limit has cut the result short. Artemis has no such property.
const TRUNCATED: &str = "_AMQ_ResultTruncated";
const REPLY_TO: &str = "JMSReplyTo";
const CORRELATION_ID: &str = "JMSCorrelationID";
/// What MQTT 5.0 has for these; a user property's name follows its place.
const RESPONSE_TOPIC: &str = "mqtt.response.topic";
const CORRELATION_DATA: &str = "mqtt.correlation.data";
const USER_PROPERTY: &str = "mqtt.ordered.user.property.";

/// How MQTT writes addresses.
const MQTT: WildcardSyntax = WildcardSyntax {
    delimiter: '/',
    any_words: '#',
    single_word: '+',
    routing_enabled: true,
};
/// So many bytes of parameters are read: they take several times as much while they are looked at.
const PARAMETERS_MAX: usize = 1 << 20;

/// What is asked of management.
#[derive(Clone, PartialEq, Debug)]
pub struct Request {
    /// The resource, as `broker` or `queue.orders`.
    pub resource: String,
    /// What about it.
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
    /// Reads a message; `None` if it asks for nothing.
    ///
    /// # Errors
    /// The parameters are no JSON array, or too long to be looked at; what is wrong.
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
    let body = match &message.body {
        Body::Inline(body) if body.len() <= PARAMETERS_MAX => body,
        _ => return Err(format!("parameters take at most {PARAMETERS_MAX} bytes")),
    };
    let Some(text) = json_text(body) else {
        return Ok(Vec::new());
    };
    match Json::parse(&text) {
        Ok(Json::List(parameters)) => Ok(parameters),
        Ok(_) => Err("parameters are a JSON array".to_owned()),
        Err(why) => Err(format!("parameters are a JSON array: {why}")),
    }
}

/// The text of a body: as Core clients write it into a message without a type (whether there is any, its length in
/// bytes, UTF-16 with the low byte first), or plain.
fn json_text(body: &[u8]) -> Option<Cow<'_, str>> {
    match body {
        [] | [0, ..] => None,
        [1, rest @ ..] => Some(Utf16::from_units(rest.get(4..)?).to_text_lossy().into()),
        text => Some(String::from_utf8_lossy(text)),
    }
}

/// Where an answer goes, and what it repeats of its request.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    message: Message,
    /// A client of MQTT has asked.
    to_mqtt: bool,
    is_truncated: bool,
}

impl Reply {
    /// The answer to that message, if its sender wants one.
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
                // Without either, Artemis writes the word.
                None => {
                    let native = request.properties.text(NATIVE_MESSAGE_ID);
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
            is_truncated: false,
        })
    }

    /// The same, for a result that a limit may have cut short.
    pub fn truncated(self, is_truncated: bool) -> Self {
        Self {
            is_truncated,
            ..self
        }
    }

    /// The message that says how it went.
    pub fn message(self, end: Outcome) -> Message {
        let Self {
            mut message,
            to_mqtt,
            is_truncated,
        } = self;
        let succeeded = end.is_ok();
        let result = end.unwrap_or_else(|failure| failure.0.into());
        let mut properties = message.properties.without(&[]);
        // Nothing to say is no text at all, neither an empty one nor `[null]`: clients read what is there as JSON.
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

/// Clients of JMS name a destination as `queue://name`.
fn without_scheme(address: &str) -> &str {
    const SCHEMES: [&str; 4] = ["queue://", "topic://", "temp-queue://", "temp-topic://"];
    let mut schemes = SCHEMES.iter();
    schemes
        .find_map(|scheme| address.strip_prefix(scheme))
        .unwrap_or(address)
}
