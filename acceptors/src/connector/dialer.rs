// SPDX-License-Identifier: Apache-2.0
//! Outgoing connections to other brokers and witnesses, with TLS if their connector has it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use hind_model::topology::host_and_port;
use hind_tls::Client;
use parking_lot::Mutex;
use tokio_rustls::TlsConnector;

use crate::connector::resolver::Resolver;
use crate::logging::catalogue::security;
use crate::socket::Socket;

/// Opens connections as the broker's connectors specify. The default has no connectors, and uses plain TCP.
#[derive(Clone, Debug, Default)]
pub struct Dialer(Arc<Connectors>);

#[derive(Debug, Default)]
struct Connectors {
    /// The TLS client of each connector, by address (`host:port`); `None` for plain TCP.
    named: BTreeMap<String, Option<Client>>,
    /// The TLS client of the broker's own connector, used for addresses that no connector names.
    own: Option<Client>,
    /// The addresses whose failed handshake has been logged.
    refused: Mutex<BTreeSet<String>>,
    resolver: Resolver,
}

impl Dialer {
    /// A dialer for the connectors in `named`, by address. `own` applies to all other addresses, such as discovered ones.
    pub fn new(named: BTreeMap<String, Option<Client>>, own: Option<Client>) -> Self {
        Self::with_resolver(named, own, Resolver::default())
    }

    pub(crate) fn with_resolver(
        named: BTreeMap<String, Option<Client>>,
        own: Option<Client>,
        resolver: Resolver,
    ) -> Self {
        Self(Arc::new(Connectors {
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
                    security::CONNECTOR_HANDSHAKE_FAILED.log(format!(
                        "TLS handshake with {address} failed: {error}. It is unreachable until the certificates and trust \
                         stores of both sides match."
                    ));
                }
                Err(error)
            }
        }
    }
}
