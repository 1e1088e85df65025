// SPDX-License-Identifier: Apache-2.0
//! `<connectors>`: how brokers are reached, and who refers to them by name.

use hind_engine::topology;
use hind_ha::connector::Connector;

use crate::acceptors::{effective, named, parameter, parameters, scheme, tls};
use crate::check::shown;
use crate::error::{ConfigError, Effective, Findings, Origin, Position};
use crate::nearest::nearest;
use crate::secrets::Codec;
use crate::uri::{self, Uri};
use crate::vocabulary::{Side, Vocabulary};
use crate::xml::Element;

/// How a connector is spoken to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// Whom it reaches (`host:port`).
    pub address: String,
    /// How TLS is spoken, if it is (`sslEnabled`).
    pub tls: Option<hind_tls::Options>,
    /// Where it stands.
    pub position: Position,
}

/// The connectors of one file, for the elements that refer to them.
#[derive(Debug)]
pub(crate) struct Connectors {
    all: Vec<Connector>,
    /// Names of those that cannot be used; what is wrong with them has been said.
    unusable: Vec<String>,
    links: Vec<Link>,
}

impl Connectors {
    /// Reads all of them; a name that is given twice is an error.
    pub fn read(
        core: &Element,
        vocabulary: &Vocabulary,
        codec: &Codec,
        findings: &mut Findings,
    ) -> Self {
        let mut connectors = Self {
            all: Vec::new(),
            unusable: Vec::new(),
            links: Vec::new(),
        };
        for element in core.all("connectors").flat_map(|all| all.all("connector")) {
            let name = named(element, findings);
            let uri = uri::parse(element, findings)
                .filter(|uri| scheme(uri, findings))
                .inspect(|uri| parameters(uri, Side::Connector, vocabulary, codec, findings));
            let Some(name) = name else { continue };
            if connectors.knows(&name) {
                let problem = format!("a second connector {name}");
                let fault = ConfigError::new(&element.position, "connector", problem);
                findings.tolerate(&fault, "the first one applies");
                continue;
            }
            if let Some(uri) = &uri {
                effective(
                    "connectors",
                    &name,
                    uri,
                    Side::Connector,
                    vocabulary,
                    findings,
                );
            }
            let side = hind_tls::Options::connector();
            let tls = uri.as_ref().and_then(|uri| tls(uri, side, codec, findings));
            match uri.and_then(|uri| connector(&name, uri, findings)) {
                Some(connector) => {
                    let address = topology::address(&connector.host, connector.port);
                    connectors.links.push(Link {
                        address,
                        tls,
                        position: element.position.clone(),
                    });
                    connectors.all.push(connector);
                }
                None => connectors.unusable.push(name),
            }
        }
        connectors
    }

    /// How each of them is spoken to.
    pub fn into_links(self) -> Vec<Link> {
        self.links
    }

    fn knows(&self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        let usable = self.all.iter().map(|connector| connector.name.as_str());
        usable.chain(self.unusable.iter().map(String::as_str))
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
        let lost = findings.concern(&["connectors", "connector", "name"]);
        if found.is_none() && !self.knows(name) && !lost {
            let what = &reference.name;
            let problem = format!("<{what}> names {}, which is no connector", shown(name));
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

fn connector(name: &str, uri: Uri, findings: &mut Findings) -> Option<Connector> {
    let text = |name: &str| parameter(&uri, name).map(|parameter| parameter.value.as_str());
    let written = text("port").and_then(|port| port.parse().ok());
    let port = written.or(uri.port).unwrap_or(61616);
    let host = text("host").map(str::to_owned);
    let [own] = uri.hosts.as_slice() else {
        let problem = format!("connector {name} names several hosts");
        let error = ConfigError::new(&uri.position, "connector", problem);
        findings.error(error.expected("one <connector> for each"));
        return None;
    };
    if port == 0 {
        let problem = format!("nobody is reached by port 0 of connector {name}");
        let error = ConfigError::new(&uri.position, "connector", problem);
        findings.error(error.expected("a port from 1 to 65535"));
        return None;
    }
    Some(Connector {
        name: name.to_owned(),
        host: host.unwrap_or_else(|| own.clone()),
        port,
        parameters: uri
            .parameters
            .into_iter()
            .map(|parameter| (parameter.name, parameter.value))
            .collect(),
    })
}
