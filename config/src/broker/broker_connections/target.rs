// SPDX-License-Identifier: Apache-2.0
//! The `uri` of an `<amqp-connection>` or `<mqtt-bridge>`: the brokers that it tries in turn.

use std::time::Duration;

use hind_model::ha::connector::Connector;
use hind_model::topology;

use super::SiteContext;
use crate::broker::{acceptors, connectors};
use crate::broker_properties::sites::transports;
use crate::error::{ConfigError, Findings};
use crate::uri::{self, Uri};
use crate::vocabulary::Side;
use crate::xml::Element;

/// The brokers of one connection.
///
/// *Invariants*: there is at least one; passwords among their parameters are not masked.
pub(super) struct Target {
    pub connectors: Vec<Connector>,
    /// `amqpCredits=0`: the links of queues pull batches.
    pub is_pulling: bool,
}

impl Target {
    /// `all` is the element in which the connection stands. `None` after an error.
    pub fn read(
        all: &str,
        name: &str,
        connection: &Element,
        context: SiteContext<'_>,
        findings: &mut Findings,
    ) -> Option<Self> {
        let mut target = Self {
            connectors: Vec::new(),
            is_pulling: false,
        };
        let earlier = findings.errors.len();
        for element in transports(connection) {
            for uri in uri::read_list(&element, context.vocabulary, context.codec, findings) {
                target.add(all, name, uri, context, findings);
            }
        }
        if target.connectors.is_empty() && findings.errors.len() == earlier {
            let position = &connection.attribute("uri")?.position;
            let problem = format!("broker connection {name} has no TCP address");
            findings.error(ConfigError::new(position, "uri", problem).expected("tcp://HOST:PORT"));
        }
        (!target.connectors.is_empty()).then_some(target)
    }

    fn add(
        &mut self,
        all: &str,
        name: &str,
        mut uri: Uri,
        context: SiteContext<'_>,
        findings: &mut Findings,
    ) {
        let label = match self.connectors.len() {
            0 => name.to_owned(),
            index => format!("{name}#{index}"),
        };
        let vocabulary = context.vocabulary;
        acceptors::keep_supported_mechanisms(&mut uri, "the connection uses", findings);
        acceptors::effective(all, &label, &uri, Side::Site, vocabulary, findings);
        acceptors::tls(&uri, hind_tls::Options::connector(), findings);
        if let Some(http) = uri.parameter("httpEnabled").filter(|it| it.value == "true") {
            let problem = "a broker connection cannot use httpEnabled";
            let fault = ConfigError::new(&http.position, &http.name, problem);
            findings.tolerate(&fault, "it connects without HTTP");
        }
        if uri.value("amqpCredits") == Some("0") {
            self.is_pulling = true;
            uri.parameters.retain(|it| it.name != "amqpCredits");
        }
        for parameter in &mut uri.parameters {
            if parameter.name.ends_with("Password") {
                parameter.value = uri.codec.plain(&parameter.value).unwrap_or_default();
            }
        }
        let ttl = context.connection_ttl;
        let ttl = ttl.filter(|_| uri.value("amqpIdleTimeout").is_none());
        let ttl = ttl.map(|it| ("amqpIdleTimeout".to_owned(), it.as_millis().to_string()));
        match connectors::connector(&label, uri) {
            Ok(mut connector) => {
                connector.parameters.extend(ttl);
                self.connectors.push(connector);
            }
            Err(fault) => findings.error(*fault),
        }
    }

    /// The addresses as a URI. Parameters are left out, because they hold passwords.
    pub fn shown(&self) -> String {
        let uri = |it: &Connector| format!("tcp://{}", topology::address(&it.host, it.port));
        let all = Vec::from_iter(self.connectors.iter().map(uri));
        all.join(",").replacen(',', "#", 1)
    }

    /// `connect-timeout-millis`, if it is a limit.
    pub fn connect_timeout(&self) -> Option<Duration> {
        let first = self.connectors.first()?;
        let names = uri::CONNECT_TIMEOUTS;
        let millis = names.into_iter().find_map(|name| first.parameter(name))?;
        let millis = millis.parse().ok().filter(|it| *it > 0)?;
        Some(Duration::from_millis(millis))
    }
}
