// SPDX-License-Identifier: Apache-2.0
//! What the host knows about a connection.

use std::net::SocketAddr;

/// The [`ConnectionFacts::protocol`] of an OpenWire connection.
pub(crate) const OPENWIRE: &str = "OPENWIRE";

/// The protocol and socket addresses of a connection.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConnectionFacts {
    /// The protocol, as Artemis names it: `CORE`, `MQTT`, `STOMP` …
    pub protocol: &'static str,
    /// The client's address.
    pub remote: Option<SocketAddr>,
    /// The address on which the connection was accepted.
    pub local: Option<SocketAddr>,
    /// The proxy that reported the client's address by the PROXY protocol.
    pub proxy: Option<ProxyFacts>,
}

/// A proxy between a client and the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProxyFacts {
    /// The address that the client connected to.
    pub address: SocketAddr,
    /// The version of the PROXY protocol, as Artemis names it: `V1` or `V2`.
    pub version: &'static str,
}

impl ConnectionFacts {
    /// The [`ConnectionFacts::protocol`] of a connection that this broker has made to another one.
    pub const OUTGOING: &str = "BRIDGE";

    /// The client's address as text, such as `127.0.0.1:50000`; empty if unknown.
    pub fn remote(&self) -> String {
        self.remote
            .map_or_else(String::new, |address| address.to_string())
    }

    /// The local address as text; empty if unknown.
    pub fn local(&self) -> String {
        self.local
            .map_or_else(String::new, |address| address.to_string())
    }
}
