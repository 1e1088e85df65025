// SPDX-License-Identifier: Apache-2.0
//! JMX open types as `list` describes them. Jolokia's JMX connector needs one to turn a JSON object into `CompositeData`.

use hind_model::json::Json;

const COMPOSITE: &str = "javax.management.openmbean.CompositeData";

/// The items of a browsed message that have a class of `java.lang`.
const HEADERS: [(&str, &str); 14] = [
    ("PropertiesText", "String"),
    ("address", "String"),
    ("durable", "Boolean"),
    ("expiration", "Long"),
    ("largeMessage", "Boolean"),
    ("messageID", "String"),
    ("persistentSize", "Long"),
    ("priority", "Byte"),
    ("protocol", "String"),
    ("redelivered", "Boolean"),
    ("text", "String"),
    ("timestamp", "Long"),
    ("type", "Byte"),
    ("userID", "String"),
];

/// Its tables of properties, with the class of their values.
const PROPERTIES: [(&str, &str); 8] = [
    ("BooleanProperties", "Boolean"),
    ("ByteProperties", "Byte"),
    ("DoubleProperties", "Double"),
    ("FloatProperties", "Float"),
    ("IntProperties", "Integer"),
    ("LongProperties", "Long"),
    ("ShortProperties", "Short"),
    ("StringProperties", "String"),
];

/// The result of `browse`. One type serves all messages, so each has both `text` and `BodyPreview`; either may be null.
pub(super) fn browsed_messages() -> Json {
    let headers = HEADERS.map(|(name, class)| (name, simple(class)));
    let properties = PROPERTIES.map(|(name, class)| (name, table(class)));
    let body = ("BodyPreview", array("[B", simple("Byte"), true));
    let items = headers.into_iter().chain(properties).chain([body]);
    let message = composite(
        "org.apache.activemq.artemis.api.core.Message",
        Json::object(items),
    );
    array(&format!("[L{COMPOSITE};"), message, false)
}

/// The result of a connection router's `getTarget`.
pub(super) fn router_target() -> Json {
    let connector = Json::object([
        ("factoryClassName", simple("String")),
        ("name", simple("String")),
        ("params", table("String")),
    ]);
    let connector = composite(
        "org.apache.activemq.artemis.api.core.TransportConfiguration",
        connector,
    );
    let target = Json::object([
        ("connector", connector),
        ("local", simple("Boolean")),
        ("nodeID", simple("String")),
    ]);
    composite(
        "org.apache.activemq.artemis.core.server.routing.targets.Target",
        target,
    )
}

fn simple(class: &str) -> Json {
    format!("java.lang.{class}").into()
}

fn array(class: &str, element: Json, is_primitive: bool) -> Json {
    Json::object([
        ("kind", "array".into()),
        ("class", class.into()),
        ("dimension", 1.into()),
        ("primitive", is_primitive.into()),
        ("elemType", element),
    ])
}

fn composite(name: &str, items: Json) -> Json {
    Json::object([
        ("kind", "composite".into()),
        ("class", COMPOSITE.into()),
        ("type", name.into()),
        ("desc", name.into()),
        ("items", items),
    ])
}

/// A map from names to values of this class.
fn table(class: &str) -> Json {
    let name = format!("java.util.Map<java.lang.String, java.lang.{class}>");
    let row = Json::object([("key", simple("String")), ("value", simple(class))]);
    Json::object([
        ("kind", "tabular".into()),
        ("class", "javax.management.openmbean.TabularData".into()),
        ("type", name.as_str().into()),
        ("desc", name.as_str().into()),
        ("index", vec!["key"].into()),
        ("rowType", composite(&name, row)),
    ])
}
