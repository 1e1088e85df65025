// SPDX-License-Identifier: Apache-2.0
//! A divert as JSON, with the member names of Artemis's `DivertConfiguration`.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::json::Json;
use hind_model::settings::{ADD_HEADERS, DivertDeployment, DivertRouting, SEE_PLUGINS};

use crate::failure::Failure;

pub(crate) fn word(routing: DivertRouting) -> &'static str {
    match routing {
        DivertRouting::Strip => "STRIP",
        DivertRouting::Pass => "PASS",
        DivertRouting::Set(routing) => routing.word(),
    }
}

/// A divert as the JSON that the journal stores.
pub(crate) fn to_json(divert: &DivertDeployment) -> Json {
    let mut members = vec![
        ("name", (&divert.name).into()),
        ("address", (&divert.address).into()),
        ("forwarding-address", divert.forwarding.join(",").into()),
        ("exclusive", divert.exclusive.into()),
        ("filter-string", divert.filter.as_str().into()),
        ("routing-type", word(divert.routing).into()),
    ];
    if let Some(name) = &divert.routing_name {
        members.push(("routing-name", name.into()));
    }
    if !divert.headers.is_empty() {
        let headers = divert.headers.iter();
        let headers = headers.map(|(name, value)| (&**name, Json::from(value)));
        let transformer = [
            ("class-name", ADD_HEADERS.into()),
            ("properties", Json::object(headers)),
        ];
        members.push(("transformer-configuration", Json::object(transformer)));
    }
    Json::object(members)
}

/// Parses a divert from JSON.
///
/// # Errors
/// The text is not a JSON object, a required member is missing, or a member is invalid.
pub(crate) fn parse(text: &str) -> Result<DivertDeployment, Failure> {
    let members = parse_object(text)?;
    let members = members.iter();
    of(members.map(|(name, value)| (name.as_str(), value)))
}

/// Parses the members of a divert's JSON object.
///
/// # Errors
/// The text is not a JSON object.
pub(crate) fn parse_object(text: &str) -> Result<Vec<(String, Json)>, Failure> {
    let why = match Json::parse(text) {
        Ok(Json::Object(members)) => return Ok(members),
        Ok(_) => "expected a JSON object".to_owned(),
        Err(why) => why,
    };
    Err(Failure::new(format!("Invalid divert configuration: {why}")))
}

/// The failure for a member that [`set`] has refused.
pub(crate) fn invalid_member(name: &str, value: &Json) -> Failure {
    let text = format!("Invalid divert configuration: {name} is unknown or cannot be {value}");
    Failure::new(match name {
        "transformer-configuration" => format!("{text} {SEE_PLUGINS}"),
        _ => text,
    })
}

/// Reads a divert from named values; `null` leaves a member unset.
pub(crate) fn of<'a>(
    members: impl Iterator<Item = (&'a str, &'a Json)>,
) -> Result<DivertDeployment, Failure> {
    let mut divert = DivertDeployment {
        name: "".into(),
        address: "".into(),
        forwarding: Vec::new(),
        filter: String::new(),
        exclusive: false,
        routing: DivertRouting::Strip,
        headers: Vec::new(),
        routing_name: None,
    };
    for (name, value) in members.filter(|(_, value)| **value != Json::Null) {
        set(&mut divert, name, value).ok_or_else(|| invalid_member(name, value))?;
    }
    let why = if divert.name.is_empty() {
        "AMQ229015: Must specify a name for each divert. This one will not be deployed."
    } else if divert.address.is_empty() {
        "Invalid divert configuration: address is missing"
    } else if divert.forwarding.is_empty() {
        "Invalid divert configuration: forwarding-address is missing"
    } else {
        return Ok(divert);
    };
    Err(Failure::new(why))
}

/// Sets one member; `None` if its name is unknown or its value invalid.
pub(crate) fn set(divert: &mut DivertDeployment, name: &str, value: &Json) -> Option<()> {
    match name {
        "name" => divert.name = value.as_text()?.into(),
        "routing-name" => {
            let name = Some(value.as_text()?).filter(|name| !name.is_empty());
            divert.routing_name = name.map(Into::into);
        }
        "address" => divert.address = value.as_text()?.into(),
        "forwarding-address" => {
            let names = value.as_text()?.split(',').map(str::trim);
            let names = names.filter(|name| !name.is_empty());
            divert.forwarding = names.map(Into::into).collect();
        }
        "exclusive" => {
            let text = value
                .as_text()
                .map(|text| text.eq_ignore_ascii_case("true"));
            divert.exclusive = value.as_flag().or(text)?;
        }
        "filter-string" => divert.filter = value.as_text()?.trim().to_owned(),
        "routing-type" => divert.routing = routing_of(value.as_text()?)?,
        "transformer-configuration" => divert.headers = headers_of(value)?,
        _ => return None,
    }
    Some(())
}

/// The routing type of a divert or bridge, by its name.
pub(super) fn routing_of(word: &str) -> Option<DivertRouting> {
    Some(match word {
        "STRIP" => DivertRouting::Strip,
        "PASS" => DivertRouting::Pass,
        word => DivertRouting::Set(RoutingType::from_word(word)?),
    })
}

/// The headers that a transformer adds. `None` for any other transformer: it is a Java class, whose effect on messages Hind
/// cannot reproduce.
pub(super) fn headers_of(transformer: &Json) -> Option<Vec<(Arc<str>, Arc<str>)>> {
    let class = transformer.get("class-name").and_then(Json::as_text);
    class.filter(|class| *class == ADD_HEADERS)?;
    let properties = transformer.get("properties").unwrap_or(&Json::Null);
    let Json::Object(properties) = properties else {
        return (*properties == Json::Null).then(Vec::new);
    };
    let pairs = properties.iter();
    let pairs = pairs.map(|(name, value)| (name.as_str().into(), value.to_word().into()));
    Some(pairs.collect())
}
