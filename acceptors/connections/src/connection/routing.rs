// SPDX-License-Identifier: Apache-2.0
//! Where the connection routers, which are in a crate above this one, take over a new connection.

use std::fmt;
use std::net::SocketAddr;

use hind_model::protocol::Connection;

/// What a router knows of a client before its first byte.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its address; behind a proxy, that of the PROXY header.
    pub address: SocketAddr,
    /// The host name in its TLS handshake.
    pub sni_host: Option<String>,
}

type Wrap = dyn Fn(&str, Source, Box<dyn Connection>) -> Box<dyn Connection> + Send + Sync;

/// Wraps a protocol machine, so that the router of the given name decides on its client.
pub struct Routing(pub Box<Wrap>);

impl fmt::Debug for Routing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Routing").finish_non_exhaustive()
    }
}
