// SPDX-License-Identifier: Apache-2.0
//! What the fixed header of an MQTT PUBLISH says, kept beside the properties because most messages have nothing else to
//! say: other protocols see it as the properties that Artemis gives such messages.

use std::sync::Arc;

use super::properties::{self, Properties, Value};

/// How often a message may arrive: MQTT's Quality of Service.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[repr(u8)]
pub enum Qos {
    /// 0: it may be lost.
    #[default]
    AtMostOnce = 0,
    /// 1: it may arrive twice.
    AtLeastOnce = 1,
    /// 2.
    ExactlyOnce = 2,
}

impl Qos {
    /// The QoS of MQTT's number, if it is one.
    pub fn from_number(number: u8) -> Option<Self> {
        Some(match number {
            0 => Self::AtMostOnce,
            1 => Self::AtLeastOnce,
            2 => Self::ExactlyOnce,
            _ => return None,
        })
    }
}

/// How a message was published over MQTT.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Published {
    /// By whom.
    pub client_id: Arc<str>,
    /// With which QoS.
    pub qos: Qos,
    /// To be retained.
    pub retain: bool,
    /// It is a copy of a retained message, made for one new subscription.
    pub stored: bool,
}

impl Published {
    /// The properties that say it, with Artemis's names.
    pub fn properties(&self) -> impl Iterator<Item = (&str, Value<'_>)> {
        [
            (properties::MQTT_QOS, Value::Int(i32::from(self.qos as u8))),
            (properties::MQTT_RETAIN, Value::Boolean(self.retain)),
            (
                properties::CONNECTION_CLIENT_ID,
                Value::Text(&self.client_id),
            ),
        ]
        .into_iter()
    }

    /// What a client of MQTT 5.0 has said beside its message, once more by the names that clients of other protocols look for:
    /// `carried` is what the message carries.
    pub fn translated<'a>(
        &self,
        carried: &'a Properties,
    ) -> impl Iterator<Item = (&'a str, Value<'a>)> {
        carried.iter().filter_map(translated)
    }

    /// The one of that name.
    pub fn property(&self, name: &str) -> Option<Value<'_>> {
        self.properties()
            .find(|(key, _)| *key == name)
            .map(|(_, value)| value)
    }
}

fn translated<'a>((name, value): (&'a str, Value<'a>)) -> Option<(&'a str, Value<'a>)> {
    match (name, value) {
        (properties::MQTT_CORRELATION_DATA, Value::Bytes(data)) => {
            let text = std::str::from_utf8(data).map(Value::Text);
            Some((properties::CORRELATION_ID, text.unwrap_or(value)))
        }
        (properties::MQTT_CONTENT_TYPE, _) => Some((properties::CONTENT_TYPE, value)),
        _ => {
            let numbered = name.strip_prefix(properties::MQTT_USER_PROPERTY)?;
            let (_, own) = numbered.split_once('.')?;
            (!means_something(own)).then_some((own, value))
        }
    }
}

/// Names that are not for users: brokers and clients act on them.
fn means_something(name: &str) -> bool {
    let prefixes = ["_AMQ", "__AMQ", "JMS", "mqtt."];
    name.is_empty() || prefixes.iter().any(|prefix| name.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::super::PropertiesBuilder;
    use super::*;

    #[test]
    fn mqtt_properties_are_found_under_the_names_of_other_protocols() {
        let mut carried = PropertiesBuilder::default();
        carried.push("mqtt.ordered.user.property.0.a.b", Value::Text("1"));
        carried.push("mqtt.ordered.user.property.1._AMQ_X", Value::Text("2"));
        carried.push("mqtt.ordered.user.property.2.", Value::Text("3"));
        carried.push("mqtt.correlation.data", Value::Bytes(b"id"));
        carried.push("mqtt.correlation.data", Value::Bytes(&[0xff]));
        carried.push("mqtt.content.type", Value::Text("text/plain"));
        carried.push("other", Value::Text("4"));
        let published = Published {
            client_id: Arc::from("c"),
            qos: Qos::AtMostOnce,
            retain: false,
            stored: false,
        };
        let carried = carried.finish();
        let translated: Vec<_> = published.translated(&carried).collect();
        let expected = [
            ("a.b", Value::Text("1")),
            ("JMSCorrelationID", Value::Text("id")),
            ("JMSCorrelationID", Value::Bytes(&[0xff])),
            ("_AMQ_CONTENT_TYPE", Value::Text("text/plain")),
        ];
        assert_eq!(translated, expected);
    }
}
