// SPDX-License-Identifier: Apache-2.0
//! What the host knows about a connection.

use std::net::SocketAddr;

/// What is known of a client when it has connected.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConnectionFacts {
    /// The protocol it speaks, as Artemis names it: `CORE`, `MQTT`, `STOMP` …
    pub protocol: &'static str,
    /// Where it comes from.
    pub remote: Option<SocketAddr>,
    /// Where it was accepted.
    pub local: Option<SocketAddr>,
    /// Who has said where it comes from, by the PROXY protocol.
    pub proxy: Option<ProxyFacts>,
}

/// A proxy between a client and the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProxyFacts {
    /// Where the client has connected to.
    pub address: SocketAddr,
    /// Of the PROXY protocol, as Artemis names it: `V1` or `V2`.
    pub version: &'static str,
}

impl ConnectionFacts {
    /// Where it comes from, as `127.0.0.1:50000`.
    pub fn remote(&self) -> String {
        self.remote
            .map_or_else(String::new, |address| address.to_string())
    }

    /// Where it was accepted.
    pub fn local(&self) -> String {
        self.local
            .map_or_else(String::new, |address| address.to_string())
    }
}
