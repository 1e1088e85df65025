// SPDX-License-Identifier: Apache-2.0
//! Stored diverts and bridges, as the JSON of `createDivert` and `createBridge`.

use hind_model::json::Json;
use hind_model::settings::{ADD_HEADERS, SEE_PLUGINS};
use hind_model::value::core::{Cursor, DecodeError};

use super::field::{self, Field};

const DIVERT: &[(&str, Field)] = &[
    ("name", Field::Text),
    ("address", Field::Text),
    ("forwarding-address", Field::Text),
    ("routing-name", Field::Text),
    ("exclusive", Field::PlainFlag),
    ("filter-string", Field::Text),
    ("routing-type", Field::Routing),
    ("transformer-configuration", Field::Transformer),
];

const BRIDGE: &[(&str, Field)] = &[
    ("name", Field::Text),
    ("parent-name", Field::Text),
    ("queue-name", Field::Text),
    ("forwarding-address", Field::Text),
    ("filter-string", Field::Text),
    ("discovery-group-name", Field::Text),
    ("ha", Field::Flag),
    ("retry-interval", Field::Long),
    ("retry-interval-multiplier", Field::Double),
    ("initial-connect-attempts", Field::Int),
    ("reconnect-attempts", Field::Int),
    ("reconnect-attempts-on-same-node", Field::Int),
    ("use-duplicate-detection", Field::Flag),
    ("confirmation-window-size", Field::Int),
    ("producer-window-size", Field::Int),
    ("client-failure-check-period", Field::Long),
    ("user", Field::Text),
    ("password", Field::Text),
    ("connection-ttl", Field::Long),
    ("max-retry-interval", Field::Long),
    ("min-large-message-size", Field::Int),
    ("call-timeout", Field::Long),
    ("concurrency", Field::Int),
    ("configuration-managed", Field::Flag),
    ("routing-type", Field::Routing),
    ("transformer-configuration", Field::Transformer),
    ("static-connectors", Field::Texts),
];

/// The fields that later versions have appended.
const BRIDGE_LATER: &[(&str, Field)] = &[
    ("pending-ack-timeout", Field::Long),
    ("client-id", Field::Text),
];

pub(super) fn divert(from: &mut Cursor<'_>) -> Result<Json, DecodeError> {
    field::members(from, DIVERT, &[]).map(Json::object)
}

pub(super) fn bridge(from: &mut Cursor<'_>) -> Result<Json, DecodeError> {
    field::members(from, BRIDGE, BRIDGE_LATER).map(Json::object)
}

/// A member that is text; empty if it is `null`.
pub(super) fn text<'a>(of: &'a Json, member: &str) -> &'a str {
    of.get(member).and_then(Json::as_text).unwrap_or_default()
}

/// Refuses a transformer that is a Java class of the site, and names it.
pub(super) fn check_transformer(of: &Json) -> Result<(), String> {
    let transformer = of.get("transformer-configuration");
    match transformer.map_or("", |it| text(it, "class-name")) {
        "" | ADD_HEADERS => Ok(()),
        class => Err(format!(
            "Hind cannot run the Java transformer {class} {SEE_PLUGINS}"
        )),
    }
}
