// SPDX-License-Identifier: Apache-2.0
//! A `<connector>`: the address at which a broker is reached.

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
}
