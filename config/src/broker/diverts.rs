// SPDX-License-Identifier: Apache-2.0
//! `<diverts>`: rules that copy or redirect the messages of an address to other addresses.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::settings::{ADD_HEADERS, DivertDeployment, DivertRouting, SEE_PLUGINS};

use crate::broker::addresses::{Address, filter};
use crate::error::{ConfigError, Findings};
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

const ROUTINGS: [(&str, DivertRouting); 4] = [
    ("STRIP", DivertRouting::Strip),
    ("PASS", DivertRouting::Pass),
    ("ANYCAST", DivertRouting::Set(RoutingType::Anycast)),
    ("MULTICAST", DivertRouting::Set(RoutingType::Multicast)),
];

/// Reads all of them; a name that is given twice is an error. Queues and diverts share their names, and the queue wins.
pub(crate) fn read(
    core: &Element,
    deployed: &[Address],
    findings: &mut Findings,
) -> Vec<DivertDeployment> {
    let mut diverts: Vec<DivertDeployment> = Vec::new();
    for element in core.all("diverts").flat_map(|all| all.all("divert")) {
        let Some(name) = element.attribute("name") else {
            continue;
        };
        if diverts.iter().any(|other| *other.name == *name.value) {
            let problem = format!("duplicate divert {}; rename or remove one", name.value);
            findings.error(ConfigError::new(&name.position, "divert", problem));
            continue;
        }
        let divert = divert(element, &name.value, findings);
        let mut queues = deployed.iter().flat_map(|address| &address.queues);
        if queues.any(|queue| queue.name == name.value) {
            let problem = format!("divert {} has the name of a queue", name.value);
            let fault = ConfigError::new(&name.position, "divert", problem);
            findings.tolerate(&fault, "it is not deployed, as in Artemis; rename it");
            continue;
        }
        diverts.push(divert);
    }
    diverts
}

fn divert(element: &Element, name: &str, findings: &mut Findings) -> DivertDeployment {
    let prefix = format!("diverts[{name}]/");
    let filter = filter(element, &prefix, findings).unwrap_or_else(|error| {
        findings.error(error);
        None
    });
    let headers = headers(element, "diverted", findings).unwrap_or_default();
    let mut reader = Reader::new(Some(element), prefix, findings);
    let forwarding = reader.text("forwarding-address", "");
    let routing_name = reader.text("routing-name", "");
    DivertDeployment {
        name: name.into(),
        address: reader.text("address", "").into(),
        forwarding: addresses(&forwarding),
        filter: filter.unwrap_or_default(),
        exclusive: reader.bool("exclusive", false),
        routing: routing(&mut reader, DivertRouting::Strip),
        headers,
        routing_name: Some(routing_name.as_str())
            .filter(|name| !name.is_empty())
            .map(Into::into),
    }
}

/// The `routing-type` of a divert or a bridge.
pub(crate) fn routing(reader: &mut Reader<'_>, default: DivertRouting) -> DivertRouting {
    let word = |routing: &DivertRouting| {
        let known = ROUTINGS.iter().find(|(_, known)| known == routing);
        known.map_or("", |(word, _)| word).to_owned()
    };
    let parse = |text: &str| {
        let known = ROUTINGS.iter().find(|(word, _)| *word == text);
        known.map(|(_, routing)| *routing)
    };
    reader.value("routing-type", default, parse, word)
}

/// Addresses between commas.
fn addresses(text: &str) -> Vec<Arc<str>> {
    let names = text.split(',').map(str::trim);
    names
        .filter(|name| !name.is_empty())
        .map(Arc::from)
        .collect()
}

/// What the transformer, if there is one, adds to each message. Any other class is an error, as messages would be `moved` without its
/// changes.
pub(crate) fn headers(
    element: &Element,
    moved: &str,
    findings: &mut Findings,
) -> Option<Vec<(Arc<str>, Arc<str>)>> {
    let transformer = element.child("transformer");
    let named = transformer.and_then(|transformer| transformer.child("class-name"));
    let class = named.or(element.child("transformer-class-name"))?;
    if class.text != ADD_HEADERS {
        let problem = format!(
            "the transformer {} is a Java class, which Hind cannot load; messages would be {moved} unchanged {SEE_PLUGINS}",
            shown(&class.text)
        );
        let error = ConfigError::new(&class.text_position, &class.name, problem);
        findings.error(error.expected(ADD_HEADERS));
    }
    let properties = transformer.into_iter().flat_map(|all| all.all("property"));
    let pair = |property: &Element| {
        let (key, value) = (property.attribute("key")?, property.attribute("value")?);
        Some((key.value.as_str().into(), value.value.as_str().into()))
    };
    Some(properties.filter_map(pair).collect())
}
