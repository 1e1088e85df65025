// SPDX-License-Identifier: Apache-2.0
//! `<connectors>`: the addresses of brokers, and references to them by name.

use hind_model::ha::connector::Connector;
use hind_model::topology;

use crate::broker::acceptors::{effective, named, tls};
use crate::error::{ConfigError, Effective, Findings, Level, Origin, Position};
use crate::nearest::nearest;
use crate::security::secrets::Codec;
use crate::uri::{self, Uri};
use crate::vocabulary::{Side, Vocabulary};
use crate::xml::Element;
use crate::xml::check::shown;

/// The transport settings of a connector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The target (`host:port`).
    pub address: String,
    /// The TLS options if `sslEnabled` is set.
    pub tls: Option<hind_tls::Options>,
    /// The element's position.
    pub position: Position,
}

/// The connectors of one file, for the elements that refer to them.
#[derive(Debug)]
pub(crate) struct Connectors {
    all: Vec<Connector>,
    /// Those that cannot be used, which has been reported; with the fault if that was only a warning.
    unusable: Vec<(String, Option<ConfigError>)>,
    /// A replicated broker must not start without a connector that it refers to: it would run without its peer.
    is_replicated: bool,
    links: Vec<Link>,
}

impl Connectors {
    /// Reads all of them; of two with the same name the first applies.
    pub fn read(
        core: &Element,
        vocabulary: &Vocabulary,
        codec: &Codec,
        findings: &mut Findings,
    ) -> Self {
        let mut connectors = Self {
            all: Vec::new(),
            unusable: Vec::new(),
            is_replicated: core
                .all("ha-policy")
                .any(|it| it.child("replication").is_some()),
            links: Vec::new(),
        };
        for element in core.all("connectors").flat_map(|all| all.all("connector")) {
            let uri = uri::read(element, Side::Connector, vocabulary, codec, findings);
            let in_uri = uri.as_ref().and_then(|uri| uri.value("name"));
            let Some(name) = named(element, in_uri, findings) else {
                continue;
            };
            if connectors.knows(&name) {
                let problem = format!("a second connector {name}");
                let fault = ConfigError::new(&element.position, "connector", problem);
                findings.tolerate(&fault, "the first one applies");
                continue;
            }
            let Some(uri) = uri else {
                connectors.unusable.push((name, None));
                continue;
            };
            effective(
                "connectors",
                &name,
                &uri,
                Side::Connector,
                vocabulary,
                findings,
            );
            note_http(&name, &uri, findings);
            let tls = tls(&uri, hind_tls::Options::connector(), findings);
            match connector(&name, uri) {
                Ok(connector) => {
                    let address = topology::address(&connector.host, connector.port);
                    connectors.links.push(Link {
                        address,
                        tls,
                        position: element.position.clone(),
                    });
                    connectors.all.push(connector);
                }
                Err(fault) => {
                    findings.tolerate(&fault, &format!("connector {name} is not used"));
                    connectors.unusable.push((name, Some(*fault)));
                }
            }
        }
        connectors
    }

    /// The usable connectors, in the order of the file.
    pub fn usable(&self) -> &[Connector] {
        &self.all
    }

    /// The transport settings of all usable connectors.
    pub fn into_links(self) -> Vec<Link> {
        self.links
    }

    fn knows(&self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        let usable = self.all.iter().map(|connector| connector.name.as_str());
        usable.chain(self.unusable.iter().map(|(name, _)| name.as_str()))
    }

    /// The one that the text of `reference` names; if there is none, that is an error. `prefix` is where the reference
    /// stands among the values in force.
    pub fn get(
        &self,
        reference: &Element,
        prefix: &str,
        findings: &mut Findings,
    ) -> Option<Connector> {
        let name = reference.text.as_str();
        findings.effective.push(Effective {
            name: format!("{prefix}{}", reference.name),
            value: name.to_owned(),
            origin: Origin::Written(reference.text_position.clone()),
        });
        let found = self.all.iter().find(|connector| connector.name == name);
        let unusable = self.unusable.iter().find(|(unusable, _)| unusable == name);
        if let Some((_, Some(fault))) = unusable.filter(|_| self.is_replicated) {
            findings.error(fault.clone());
        }
        let lost = findings.concern(&["connectors", "connector", "name"]);
        if found.is_none() && !self.knows(name) && !lost {
            let what = &reference.name;
            let problem = format!("<{what}> names the unknown connector {}", shown(name));
            let near = nearest(name, self.names()).map(str::to_owned);
            let error = ConfigError::new(&reference.text_position, what, problem);
            findings.error(error.expected("the name of a <connector>").nearest(near));
        }
        found.cloned()
    }

    /// All that the `<connector-ref>` of `element` name, in their order.
    pub fn refs(&self, element: &Element, prefix: &str, findings: &mut Findings) -> Vec<Connector> {
        let refs = element.all("connector-ref");
        refs.filter_map(|reference| self.get(reference, prefix, findings))
            .collect()
    }
}

pub(crate) fn connector(name: &str, uri: Uri) -> Result<Connector, Box<ConfigError>> {
    let (hosts, port) = uri.address?;
    let fault = |problem: String, expected| {
        Box::new(ConfigError::new(&uri.position, "connector", problem).expected(expected))
    };
    let [host] = hosts.as_slice() else {
        let problem = format!("connector {name} names several hosts");
        return Err(fault(problem, "one <connector> for each"));
    };
    if port == 0 {
        let problem = format!("connector {name} names port 0");
        return Err(fault(problem, "a port from 1 to 65535"));
    }
    let parameters = uri.parameters.into_iter();
    Ok(Connector {
        name: name.to_owned(),
        host: host.clone(),
        port,
        parameters: parameters.map(|it| (it.name, it.value)).collect(),
    })
}

/// Says that `httpEnabled` applies only to the clients that are told of this connector.
fn note_http(name: &str, uri: &Uri, findings: &mut Findings) {
    if let Some(http) = uri.parameter("httpEnabled").filter(|it| it.value == "true") {
        let text = format!(
            "httpEnabled of connector {name} is passed on to clients, but this broker's own connections use no HTTP; they \
             reach the same acceptor, unless a proxy or firewall admits only HTTP"
        );
        findings.note(Level::Warn, &http.position, &http.name, text);
    }
}
