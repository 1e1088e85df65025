// SPDX-License-Identifier: Apache-2.0
//! A `<connector>`: the address at which a broker is reached.

use crate::json::Json;

/// A broker's address as broker.xml gives it and as it is announced to clients and cluster members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Connector {
    /// Unique among the connectors of a broker.
    pub name: String,
    /// A name or an address; IPv6 without brackets.
    pub host: String,
    /// Never 0.
    pub port: u16,
    /// The URI's parameters in their written order, percent-decoded and validated.
    pub parameters: Vec<(String, String)>,
}

impl Connector {
    /// The value of a parameter.
    #[must_use]
    pub fn parameter(&self, name: &str) -> Option<&str> {
        let written = self.parameters.iter().rfind(|(written, _)| written == name);
        written.map(|(_, value)| value.as_str())
    }

    /// The connector as the attribute `Connectors` lists it: name, factory class and parameters. Passwords are hidden.
    #[must_use]
    pub fn to_json(&self) -> Json {
        const FACTORY: &str =
            "org.apache.activemq.artemis.core.remoting.impl.netty.NettyConnectorFactory";
        let address = [
            ("host", self.host.as_str().into()),
            ("port", self.port.to_string().into()),
        ];
        let written = self.parameters.iter();
        let written = written.filter(|(name, _)| name != "host" && name != "port");
        let written = written.map(|(name, value)| {
            let is_secret = name.to_lowercase().contains("password");
            let value = if is_secret { "****" } else { value };
            (name.as_str(), Json::from(value))
        });
        let parameters = Json::object(address.into_iter().chain(written));
        Json::List(vec![self.name.as_str().into(), FACTORY.into(), parameters])
    }
}
