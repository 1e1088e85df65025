// SPDX-License-Identifier: Apache-2.0
//! Discovery groups that resolve host names: written with `<dns-name>`, or taken from a JGroups file.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ha::cluster::DnsGroup;
use hind_model::topology::host_and_port;

use crate::error::{ConfigError, Effective, Findings, Origin};
use crate::xml::check::shown;
use crate::xml::encoding::with_line_feeds;
use crate::xml::reader::Reader;
use crate::xml::{Element, Source, doctype};

const UNUSED: &str = "the group finds no broker. Replace <jgroups-file> in the <discovery-group> by \
    <dns-name>HOST</dns-name>, with a name that resolves to all brokers, or use <static-connectors>";

/// Whether a `<discovery-group>` is of this kind.
pub(crate) fn is_one(element: &Element) -> bool {
    element.child("dns-name").is_some() || element.child("jgroups-file").is_some()
}

/// Reads the group; `None` after a finding. `port` applies to names without one, and `source` reads files beside broker.xml.
pub(crate) fn read(
    name: &str,
    element: &Element,
    port: u16,
    source: &mut Source<'_>,
    findings: &mut Findings,
) -> Option<DnsGroup> {
    let prefix = format!("discovery-groups[{name}]/");
    let written = element.child("dns-name");
    let origin = written.or(element.child("jgroups-file"))?;
    let mut hosts: Vec<(String, u16)> = match written {
        Some(_) => {
            let names = element.all("dns-name");
            names.filter_map(|it| host(it, port, findings)).collect()
        }
        None => match jgroups_hosts(&origin.text, source) {
            Ok(hosts) => hosts.into_iter().map(|host| (host, port)).collect(),
            Err(problem) => {
                let problem = format!("the JGroups file {} {problem}", shown(&origin.text));
                let fault = ConfigError::new(&origin.text_position, &origin.name, problem);
                findings.tolerate(&fault, UNUSED);
                return None;
            }
        },
    };
    hosts.sort();
    hosts.dedup();
    let addresses = hosts
        .iter()
        .map(|(host, port)| hind_model::topology::address(host, *port));
    findings.effective.push(Effective {
        name: format!("{prefix}dns-name"),
        value: addresses.collect::<Vec<_>>().join(","),
        origin: Origin::Written(origin.text_position.clone()),
    });
    let mut reader = Reader::new(Some(element), prefix, findings);
    Some(DnsGroup {
        name: name.to_owned(),
        hosts,
        refresh_period: reader.millis("dns-refresh-period", Duration::from_secs(2)),
    })
}

/// `host` or `host:port`.
fn host(element: &Element, port: u16, findings: &mut Findings) -> Option<(String, u16)> {
    let text = element.text.as_str();
    let parsed = match text.contains(':') {
        true => {
            host_and_port(text).filter(|(host, _)| text.starts_with('[') || !host.contains(':'))
        }
        false => Some((text, port)),
    };
    let valid = parsed.filter(|(host, port)| is_host(host) && *port != 0);
    if valid.is_none() && !text.is_empty() {
        let problem = format!("{} is not a valid <dns-name>", shown(text));
        let error = ConfigError::new(&element.text_position, &element.name, problem);
        findings.error(error.expected("HOST or HOST:PORT"));
    }
    valid.map(|(host, port)| (host.to_owned(), port))
}

fn is_host(text: &str) -> bool {
    let is_allowed = |it: char| it.is_alphanumeric() || "-._:%".contains(it);
    !text.is_empty() && text.chars().all(is_allowed)
}

/// The host names of the file's DNS_PING and TCPPING protocols. An error continues the sentence "the file …".
fn jgroups_hosts(file: &str, source: &mut Source<'_>) -> Result<Vec<String>, String> {
    let text = (source.read)(file).map_err(|reason| format!("cannot be read: {reason}"))?;
    let text = with_line_feeds(text.strip_prefix('\u{feff}').unwrap_or(&text));
    let document = doctype::parse(&Arc::from(file), &text)
        .map_err(|error| format!("is not well-formed: {}", error.problem))?;
    let mut hosts = Vec::new();
    for protocol in document.descendants() {
        // A protocol may be written with its package.
        let (attribute, host): (_, fn(&str) -> &str) =
            match protocol.tag_name().name().rsplit('.').next() {
                Some("DNS_PING") => ("dns_query", without_service),
                Some("TCPPING") => ("initial_hosts", without_port),
                _ => continue,
            };
        let written = protocol.attribute(attribute).unwrap_or_default();
        let list = replaced(written, source.variables)?;
        for entry in list.split(',').map(str::trim).filter(|it| !it.is_empty()) {
            if !is_host(host(entry)) {
                return Err(format!("has the invalid host {}", shown(entry)));
            }
            hosts.push(host(entry).to_owned());
        }
    }
    if hosts.is_empty() {
        let problem = "has neither DNS_PING with dns_query nor TCPPING with initial_hosts, and Hind does not run JGroups";
        return Err(problem.to_owned());
    }
    Ok(hosts)
}

/// The domain of an SRV query such as `_ping._tcp.brokers`: it has the addresses that the SRV records lead to.
fn without_service(mut query: &str) -> &str {
    while let Some((_, domain)) = query.strip_prefix('_').and_then(|it| it.split_once('.')) {
        query = domain;
    }
    query
}

/// The host of `host[7800]`. The port is that of JGroups, not of an acceptor.
fn without_port(entry: &str) -> &str {
    entry.rsplit_once('[').map_or(entry, |(host, _)| host)
}

/// Replaces JGroups's variables: `${name}`, `${name:default}` and `${first,second:default}`. A name may begin with `env.`.
fn replaced(text: &str, variables: &dyn Fn(&str) -> Option<String>) -> Result<String, String> {
    let (mut done, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${")
        && let Some((inside, after)) = after.split_once('}')
    {
        let (names, default) = match inside.split_once(':') {
            Some((names, default)) => (names, Some(default.to_owned())),
            None => (inside, None),
        };
        let value_of =
            |name: &str| variables(name).or_else(|| variables(name.strip_prefix("env.")?));
        let value = names
            .split(',')
            .map(str::trim)
            .find_map(value_of)
            .or(default);
        done += before;
        done += &value.ok_or_else(|| format!("uses ${{{names}}}, which has no value"))?;
        rest = after;
    }
    Ok(done + rest)
}
