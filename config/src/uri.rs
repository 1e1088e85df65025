// SPDX-License-Identifier: Apache-2.0
//! The URI of an acceptor or connector, `tcp://host:port?name=value;name=value`: [`syntax`] takes it apart, and
//! [`parameters`] decides which parameters apply.

mod parameters;
mod syntax;

use std::net::Ipv6Addr;

use crate::error::{ConfigError, Findings, Level, Position};
use crate::security::secrets::Codec;
use crate::vocabulary::{Side, Vocabulary};
use crate::xml::Element;
use crate::xml::check::shown;
pub(crate) use parameters::CONNECT_TIMEOUTS;
use parameters::Check;
use syntax::{Deviation, Parts};

const DEFAULT_PORT: u16 = 61616;

/// What a `tcp://` URI means, with the changes of broker properties.
#[derive(Debug)]
pub(crate) struct Uri {
    /// Where it starts.
    pub position: Position,
    /// Its hosts (at least one; IPv6 addresses without brackets) and its port, or why it has none.
    pub address: Result<(Vec<String>, u16), ConfigError>,
    /// The known parameters, each once, with valid values.
    pub parameters: Vec<Parameter>,
    /// Unmasks its passwords.
    pub codec: Codec,
}

/// One `name=value` after the question mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// As written.
    pub name: String,
    /// The value that applies, percent-decoded.
    pub value: String,
    /// Where the name stands.
    pub position: Position,
}

/// A parameter that has not been checked yet.
struct Given {
    name: String,
    value: Option<String>,
    position: Position,
    deviation: Option<Deviation>,
}

impl Uri {
    pub fn parameter(&self, name: &str) -> Option<&Parameter> {
        self.parameters.iter().find(|it| it.name == name)
    }

    pub fn value(&self, name: &str) -> Option<&str> {
        self.parameter(name).map(|it| it.value.as_str())
    }
}

/// Reads the text of `element`. `None` if it is not a `tcp://` URI, which has then been reported.
pub(crate) fn read(
    element: &Element,
    side: Side,
    vocabulary: &Vocabulary,
    codec: &Codec,
    findings: &mut Findings,
) -> Option<Uri> {
    let parts = tcp_parts(element, findings)?;
    let given = given(element, &parts);
    let value = |name: &str| given.iter().rfind(|it| it.name == name)?.value.as_deref();
    let codec = codec.of_uri(
        value("activemq.usemaskedpassword"),
        value("activemq.passwordcodec"),
    );
    let mut check = Check {
        side,
        vocabulary,
        codec: &codec,
        given: &given,
        findings,
    };
    let address_at = place(element, parts.address_offset);
    check.reject_unseparated(&parts.path, &address_at);
    let (is_list, fragment_at) = (
        parts.fragment.starts_with("tcp://"),
        place(element, parts.fragment_offset),
    );
    if !is_list {
        check.reject_unseparated(&parts.fragment, &fragment_at);
    }
    let mut parameters = check.parameters();
    let is_used = is_list && side == Side::Site;
    if !parts.fragment.is_empty() && !is_used {
        let text = match is_list {
            true => "only the first URI of a list is used; write an element for each of the others",
            false => "the text after # is ignored; write # in a value as %23",
        };
        findings.note(Level::Warn, &fragment_at, &element.name, text.to_owned());
    }
    let address = address(&parts.address, &parameters).map_err(|problem| {
        ConfigError::new(&address_at, &element.name, problem).expected("tcp://HOST:PORT")
    });
    // A broker property for the host or port replaces that part of the URI.
    let mut position = place(element, 0);
    let is_address = |name: &str| name == "host" || name == "port";
    for added in element.parameters.iter().filter(|it| is_address(&it.name)) {
        parameters.retain(|it| it.name != added.name);
        position = added.position.clone();
    }
    Some(Uri {
        position,
        address,
        parameters,
        codec,
    })
}

/// Reads the URI of a broker connection and its alternatives after `#`, which inherit the parameters of the first.
pub(crate) fn read_list(
    element: &Element,
    vocabulary: &Vocabulary,
    codec: &Codec,
    findings: &mut Findings,
) -> Vec<Uri> {
    let mut all = Vec::from_iter(read(element, Side::Site, vocabulary, codec, findings));
    let (Some(first), Ok(parts)) = (all.first(), syntax::parse(&element.text)) else {
        return all;
    };
    let (codec, mut inherited) = (first.codec.clone(), first.parameters.clone());
    inherited.retain(|it| it.name != "host" && it.name != "port");
    let alternatives = parts.fragment.strip_prefix("tcp://");
    for text in alternatives.into_iter().flat_map(|it| it.split(",tcp://")) {
        let mut other = Element::new(&element.name, None, &place(element, parts.fragment_offset));
        other.text = format!("tcp://{text}");
        if let Some(mut uri) = read(&other, Side::Site, vocabulary, &codec, findings) {
            let mut rest = inherited.clone();
            rest.retain(|it| uri.parameter(&it.name).is_none());
            uri.parameters.extend(rest);
            all.push(uri);
        }
    }
    all
}

/// The parts of a `tcp://` URI. `vm://` is noted, since no client can be in the broker's process.
fn tcp_parts(element: &Element, findings: &mut Findings) -> Option<Parts> {
    let (offset, problem) = match syntax::parse(&element.text) {
        Ok(parts) if parts.scheme == "tcp" => return Some(parts),
        Ok(parts) if parts.scheme == "vm" => {
            let text = "vm:// has no meaning without a JVM".to_owned();
            findings.note(Level::Info, &element.text_position, "vm", text);
            return None;
        }
        Ok(parts) => (0, format!("the scheme {} is not supported", parts.scheme)),
        Err(fault) => (fault.offset, fault.problem.to_owned()),
    };
    let problem = format!("invalid URI of <{}>: {problem}", element.name);
    let error = ConfigError::new(&place(element, offset), &element.name, problem);
    findings.error(error.expected("tcp://HOST:PORT?NAME=VALUE;…"));
    None
}

/// The host, the port and all parameters of a `tcp://` URI, unchecked; `None` for any other text.
pub(crate) fn parameters_of(element: &Element) -> Option<Vec<(String, String)>> {
    let parts = syntax::parse(&element.text)
        .ok()
        .filter(|it| it.scheme == "tcp")?;
    let given = given(element, &parts).into_iter();
    let mut all: Vec<_> = given.filter_map(|it| Some((it.name, it.value?))).collect();
    let (host, port) = split_at_port(&parts.address);
    for (name, value) in [("port", port), ("host", host)] {
        if !value.is_empty() && all.iter().all(|(given, _)| given != name) {
            all.insert(0, (name.to_owned(), value.to_owned()));
        }
    }
    Some(all)
}

/// The parameters of the text, then those of broker properties, which replace or remove them.
fn given(element: &Element, parts: &Parts) -> Vec<Given> {
    let is_replaced = |name: &str| element.parameters.iter().any(|added| added.name == name);
    let written = parts.parameters.iter().filter(|it| !is_replaced(&it.name));
    let written = written.map(|it| Given {
        name: it.name.clone(),
        value: it.value.clone(),
        position: place(element, it.offset),
        deviation: it.deviation,
    });
    let added = element.parameters.iter().filter(|it| !it.value.is_empty());
    let added = added.map(|it| Given {
        name: it.name.clone(),
        value: Some(it.value.clone()),
        position: it.position.clone(),
        deviation: None,
    });
    written.chain(added).collect()
}

/// The hosts and port of `written`, or of the parameters `host` and `port`, which win.
fn address(written: &str, parameters: &[Parameter]) -> Result<(Vec<String>, u16), String> {
    let value = |name: &str| {
        parameters
            .iter()
            .find(|it| it.name == name)
            .map(|it| it.value.as_str())
    };
    let (written_hosts, written_port) = split_at_port(written);
    let (hosts, port) = hosts_and_port(
        value("host").unwrap_or(written_hosts),
        value("port").unwrap_or(written_port),
    )?;
    Ok((hosts, port.unwrap_or(DEFAULT_PORT)))
}

fn split_at_port(address: &str) -> (&str, &str) {
    let split = address.rsplit_once(':');
    let split = split.filter(|(_, port)| !port.contains(']'));
    split.unwrap_or((address, ""))
}

/// Parses `a,[::1]` and a port, which may be empty.
fn hosts_and_port(hosts: &str, port: &str) -> Result<(Vec<String>, Option<u16>), String> {
    let is_host = |name: &String| {
        let without_scope = name.split('%').next().unwrap_or_default();
        name.chars()
            .all(|c| c.is_alphanumeric() || "._-".contains(c))
            || without_scope.parse::<Ipv6Addr>().is_ok()
    };
    let names = hosts
        .split(',')
        .map(|host| host.trim().trim_matches(['[', ']']));
    let names: Vec<String> = names
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect();
    if names.is_empty() || !names.iter().all(is_host) {
        return Err(format!("{} is not a valid host", shown(hosts)));
    }
    let number = (!port.is_empty()).then(|| port.parse()).transpose();
    Ok((
        names,
        number.map_err(|error| format!("{} is not a valid port: {error}", shown(port)))?,
    ))
}

/// The position of a byte of the element's text, as far as the text stands in the file as it was written.
fn place(element: &Element, offset: usize) -> Position {
    let before = element.text.get(..offset).unwrap_or(&element.text);
    let start = &element.text_position;
    let (breaks, tail) = (
        before.matches('\n').count(),
        before.rsplit('\n').next().unwrap_or_default(),
    );
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    let column = count(tail.chars().count());
    let column = if breaks == 0 {
        start.column.saturating_add(column)
    } else {
        column.saturating_add(1)
    };
    Position {
        file: start.file.clone(),
        line: start.line.saturating_add(count(breaks)),
        column,
    }
}
