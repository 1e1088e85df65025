// SPDX-License-Identifier: Apache-2.0
//! `<broadcast-groups>` and `<discovery-groups>`: brokers that find each other by multicast.

use std::net::IpAddr;
use std::time::Duration;

use hind_model::ha::cluster::{BroadcastGroup, DiscoveryGroup, UdpGroup};

use crate::broker::connectors::Connectors;
use crate::error::{ConfigError, Findings};
use crate::nearest::nearest;
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

/// The broadcast groups, in the order of the file.
pub(crate) fn broadcast(
    core: &Element,
    connectors: &Connectors,
    findings: &mut Findings,
) -> Vec<BroadcastGroup> {
    let mut groups = Vec::new();
    for (name, element) in named(core, "broadcast-groups", "broadcast-group", findings) {
        let prefix = format!("broadcast-groups[{name}]/");
        let Some(udp) = udp(element, &prefix, findings) else {
            continue;
        };
        let connectors = connectors.refs(element, &prefix, findings);
        let mut reader = Reader::new(Some(element), prefix, findings);
        groups.push(BroadcastGroup {
            name: name.to_owned(),
            udp,
            broadcast_period: reader.millis("broadcast-period", Duration::from_secs(2)),
            connectors,
        });
    }
    groups
}

/// A discovery group; `None` after an error.
pub(crate) fn discovered(
    name: &str,
    element: &Element,
    findings: &mut Findings,
) -> Option<DiscoveryGroup> {
    let prefix = format!("discovery-groups[{name}]/");
    let udp = udp(element, &prefix, findings)?;
    let mut reader = Reader::new(Some(element), prefix, findings);
    Some(DiscoveryGroup {
        name: name.to_owned(),
        udp,
        refresh_timeout: reader.millis("refresh-timeout", Duration::from_secs(10)),
        initial_wait_timeout: reader.millis("initial-wait-timeout", Duration::from_secs(10)),
    })
}

/// The elements `one` in `all` with their names; a name that is given twice is an error.
pub(crate) fn named<'a>(
    core: &'a Element,
    all: &'a str,
    one: &'a str,
    findings: &mut Findings,
) -> Vec<(&'a str, &'a Element)> {
    let mut found: Vec<(&str, &Element)> = Vec::new();
    for element in core.all(all).flat_map(|all| all.all(one)) {
        // A missing name has been reported by the check.
        let Some(name) = element.attribute("name") else {
            continue;
        };
        if found.iter().any(|(other, _)| *other == name.value) {
            let problem = format!("duplicate <{one}> {}", name.value);
            let error = ConfigError::new(&name.position, one, problem);
            findings.error(error.expected("a unique name"));
            continue;
        }
        found.push((&name.value, element));
    }
    found
}

/// The group's UDP settings; `None` for JGroups, or after reporting an error.
fn udp(element: &Element, prefix: &str, findings: &mut Findings) -> Option<UdpGroup> {
    if element.child("jgroups-file").is_some() {
        return None;
    }
    for needed in ["group-address", "group-port"] {
        let mut names = element.children.iter().map(|child| child.name.as_str());
        // A misspelt one has been reported as such.
        if !names.any(|name| nearest(name, [needed]).is_some()) {
            let problem = format!("<{}> has no <{needed}>", element.name);
            findings.error(ConfigError::new(&element.position, needed, problem));
        }
    }
    let address = element.child("group-address")?;
    let multicast = |text: &str| text.parse::<IpAddr>().ok().filter(IpAddr::is_multicast);
    if multicast(&address.text).is_none() {
        let problem = format!("{} is not a valid group address", shown(&address.text));
        let error = ConfigError::new(&address.text_position, &address.name, problem);
        findings.error(error.expected("a multicast address such as 231.7.7.7"));
    }
    let port = element.child("group-port")?;
    if value::integer(&port.text).is_some_and(|port| u16::try_from(port).is_err()) {
        let problem = format!("{} is not a valid port", shown(&port.text));
        let error = ConfigError::new(&port.text_position, &port.name, problem);
        findings.error(error.expected("a number from 1 to 65535"));
        return None;
    }
    let mut reader = Reader::new(Some(element), prefix, findings);
    let parse = |text: &str| multicast(text).map(Some);
    let show = |address: &Option<IpAddr>| address.map_or(String::new(), |it| it.to_string());
    Some(UdpGroup {
        address: reader.value("group-address", None, parse, show)?,
        port: reader.number("group-port", 0),
        local_bind_address: reader.optional_text("local-bind-address"),
        local_bind_port: reader.limit("local-bind-port", None),
    })
}
