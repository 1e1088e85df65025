// SPDX-License-Identifier: Apache-2.0
//! `<cluster-connection-uri>`: a cluster connection written as `static:(tcp://a:1,tcp://b:2)?connectorName=own` or
//! `multicast://GROUP?connectorName=own`.
//!
//! Its parameters are the properties of `clusterConfigurations.NAME`, so each URI becomes a `<cluster-connection>` the way
//! those properties do. Each static member becomes a `<connector>`.

use crate::error::{ConfigError, Findings, Position};
use crate::percent;
use crate::vocabulary::ROOT;
use crate::xml::Element;

use super::place::{Places, Setting};

const ELEMENT: &str = "cluster-connection-uri";

/// One URI taken apart.
struct ClusterUri<'a> {
    members: Vec<&'a str>,
    properties: Vec<(&'a str, String)>,
}

/// Adds a `<cluster-connection>` to `core` for each `<cluster-connection-uri>`.
pub(super) fn expand(places: &Places<'_>, core: &mut Element, findings: &mut Findings) {
    let elements = core
        .all("cluster-connections")
        .flat_map(|all| all.all(ELEMENT));
    // The check reports a missing attribute.
    let attributes = |it: &Element| {
        Some((
            it.attribute("name")?.value.clone(),
            it.attribute("address")?.clone(),
        ))
    };
    let written: Vec<_> = elements.filter_map(attributes).collect();
    for (name, address) in written {
        let position = &address.position;
        let Some(mut uri) = parse(&address.value) else {
            let error =
                ConfigError::new(position, ELEMENT, format!("invalid address of <{ELEMENT}>"));
            findings.error(error.expected(
                "static:(tcp://HOST:PORT,…)?NAME=VALUE;… or multicast://GROUP?NAME=VALUE;…",
            ));
            continue;
        };
        if !uri.members.is_empty() {
            let connectors = add_connectors(core, &name, &uri.members, position);
            uri.properties
                .insert(0, ("staticConnectors", connectors.join(",")));
        }
        for (property, value) in &uri.properties {
            let key = ["clusterConfigurations", &name, property].map(str::to_owned);
            let setting = Setting {
                rest: &key,
                value,
                removes: false,
                is_critical: true,
                position,
                dead: &std::cell::OnceCell::new(),
            };
            if let Err(misfit) = places.put(core, ROOT, setting) {
                super::report(&key.join("."), misfit, position, findings);
            }
        }
    }
}

/// Adds a connector for each member, and returns their names.
fn add_connectors(
    core: &mut Element,
    cluster: &str,
    members: &[&str],
    position: &Position,
) -> Vec<String> {
    let connectors = core.make("connectors", position);
    let add = |(index, member): (usize, &&str)| {
        let name = format!("{}-member-{}", cluster.replace(',', "-"), index + 1);
        connectors
            .make_item("connector", "name", &name, position)
            .set_text(member, position);
        name
    };
    members.iter().enumerate().map(add).collect()
}

fn parse(address: &str) -> Option<ClusterUri<'_>> {
    let (scheme, rest) = address.split_once(':')?;
    let rest = rest.strip_prefix("//").unwrap_or(rest);
    let mut properties = Vec::new();
    let (members, tail) = match (scheme, rest.strip_prefix('(')) {
        // A member may hold parentheses of its own, as in `ENC(…)`.
        ("static" | "multicast", Some(list)) => list.split_once(")?").or(list.rsplit_once(')'))?,
        ("static", None) => (rest, ""),
        ("multicast", None) => {
            let (group, query) = rest.split_once('?').unwrap_or((rest, ""));
            properties.push(("discoveryGroupName", group.trim_end_matches('/').to_owned()));
            ("", query)
        }
        _ => return None,
    };
    let query = tail.rsplit('?').next().unwrap_or_default();
    for (name, value) in query.split(['&', ';']).filter_map(|it| it.split_once('=')) {
        properties.push((name, percent::decode(&value.replace('+', " "))?));
    }
    let members = members.split(',').filter(|it| !it.is_empty()).collect();
    Some(ClusterUri {
        members,
        properties,
    })
}
