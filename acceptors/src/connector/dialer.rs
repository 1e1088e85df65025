// SPDX-License-Identifier: Apache-2.0
//! How this broker reaches others: in the clear or under TLS, as the connector says that leads there.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use hind_model::topology::host_and_port;
use hind_tls::Client;
use parking_lot::Mutex;
use tokio_rustls::TlsConnector;

use crate::connector::resolver::Resolver;
use crate::logging::lines::Line;
use crate::socket::Socket;

/// The connectors of a broker. By itself there are none, and everybody is reached in the clear.
#[derive(Clone, Debug, Default)]
pub struct Dialer(Arc<Ways>);

#[derive(Debug, Default)]
struct Ways {
    /// By address (`host:port`); `None`: in the clear.
    named: BTreeMap<String, Option<Client>>,
    /// How others reach this broker: so does it reach whoever no connector leads to.
    own: Option<Client>,
    /// Whose certificates have been refused, and the log says so.
    refused: Mutex<BTreeSet<String>>,
    resolver: Resolver,
}

impl Dialer {
    /// One that knows these connectors by their addresses, and by `own` everybody who is found in another way.
    pub fn new(named: BTreeMap<String, Option<Client>>, own: Option<Client>) -> Self {
        Self::with_resolver(named, own, Resolver::default())
    }

    pub(crate) fn with_resolver(
        named: BTreeMap<String, Option<Client>>,
        own: Option<Client>,
        resolver: Resolver,
    ) -> Self {
        Self(Arc::new(Ways {
            named,
            own,
            refused: Mutex::default(),
            resolver,
        }))
    }

    /// Whether any connector has TLS.
    pub(crate) fn has_tls(&self) -> bool {
        self.0.own.is_some() || self.0.named.values().any(Option::is_some)
    }

    /// The cache of host names. A caller with a time limit resolves an address before the limit begins.
    pub(crate) fn resolver(&self) -> &Resolver {
        &self.0.resolver
    }

    /// Connects to `address` (`host:port`), trying each address of the host, and completes the TLS handshake if there is one.
    ///
    /// # Errors
    /// The name does not resolve, no address accepts, or the handshake fails. A failed handshake is logged once for each address.
    pub async fn connect(&self, address: &str) -> io::Result<Socket> {
        let socket = self.0.resolver.connect(address).await?;
        socket.set_nodelay(true)?;
        let named = self.0.named.get(address);
        let Some(client) = named.unwrap_or(&self.0.own) else {
            return Ok(Socket::Plain(socket));
        };
        let host = host_and_port(address).map_or(address, |(host, _)| host);
        let name = client.server_name(host).map_err(io::Error::other)?;
        let connected = TlsConnector::from(client.config())
            .connect(name, socket)
            .await;
        let mut refused = self.0.refused.lock();
        match connected {
            Ok(stream) => {
                refused.remove(address);
                Ok(Socket::Tls(Box::new(stream.into())))
            }
            Err(error) => {
                let is_about_tls = error.kind() == io::ErrorKind::InvalidData;
                if is_about_tls && refused.insert(address.to_owned()) {
                    Line::server_warn(format!(
                        "TLS handshake with {address} failed: {error}. It is unreachable until the certificates and trust stores of both sides match."
                    ))
                        .say();
                }
                Err(error)
            }
        }
    }
}
