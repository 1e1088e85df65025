// SPDX-License-Identifier: Apache-2.0
//! `ureq` with Hind's certificate checks, and without redirects. Only a request that names a proxy uses one.

use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hind_system::resolver::Resolver;
use hind_tls::rustls::{ClientConnection, StreamOwned};
use hind_tls::{Client, Pem};
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{self, DefaultResolver, ResolvedSocketAddrs};
use ureq::unversioned::transport::{
    Buffers, ConnectProxyConnector, ConnectionDetails, Connector, Either, LazyBuffers, NextTimeout,
    SocksConnector, TcpConnector, Transport, TransportAdapter,
};
use ureq::{Agent, Error};

/// As many as the requests that a login module runs at once.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// An agent whose requests take at most `timeout` and never wait for a name lookup.
pub fn agent(timeout: Duration, pem: Option<&Pem>, resolver: &Resolver) -> Agent {
    let client = match pem {
        Some(pem) => Client::from_pem(pem).map_err(|error| error.to_string()),
        None => Err("TLS is not configured".to_owned()),
    };
    with_resolver(timeout, client, Cached(resolver.clone()))
}

/// An agent whose requests take at most `timeout`, including the name lookup. An error in `tls` fails each `https` request.
pub fn resolving_agent(timeout: Duration, tls: Result<Client, String>) -> Agent {
    with_resolver(timeout, tls, Fresh)
}

fn with_resolver(
    timeout: Duration,
    client: Result<Client, String>,
    resolver: impl resolver::Resolver,
) -> Agent {
    let config = Agent::config_builder()
        .timeout_global(Some(timeout))
        .http_status_as_error(false)
        .max_redirects(0)
        .max_idle_connections(IDLE_CONNECTIONS_MAX)
        .max_idle_connections_per_host(IDLE_CONNECTIONS_MAX)
        .proxy(None);
    let connector =
        ().chain(SocksConnector::default())
            .chain(ConnectProxyConnector::default())
            .chain(TcpConnector::default())
            .chain(TlsConnector(client));
    Agent::with_parts(config.build(), connector, resolver)
}

/// The `host:port` of an endpoint's URL.
pub fn server(endpoint: &str) -> Option<String> {
    server_of(&endpoint.parse().ok()?)
}

fn server_of(uri: &Uri) -> Option<String> {
    DefaultResolver::host_and_port(uri.scheme()?, uri.authority()?)
}

#[derive(Debug)]
struct Cached(Resolver);

impl resolver::Resolver for Cached {
    fn resolve(&self, uri: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        let server = server_of(uri).ok_or(Error::HostNotFound)?;
        Ok(collect(self.empty(), self.0.cached(&server)?))
    }
}

/// Waits for a lookup. `ureq`'s own resolver would leave a thread behind for each request while a name hangs.
#[derive(Debug)]
pub struct Fresh;

impl resolver::Resolver for Fresh {
    fn resolve(
        &self,
        uri: &Uri,
        _: &Config,
        limit: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        let server = server_of(uri).ok_or(Error::HostNotFound)?;
        let found = Resolver::quiet().resolve_anew_blocking(&server, *limit.after)?;
        Ok(collect(self.empty(), found))
    }
}

fn collect(mut addresses: ResolvedSocketAddrs, found: Vec<SocketAddr>) -> ResolvedSocketAddrs {
    // Both resolvers keep at most 16 addresses.
    found.into_iter().take(16).for_each(|it| addresses.push(it));
    addresses
}

/// Adds TLS to `https` connections. `ureq`'s own connector accepts no custom certificate verifier.
#[derive(Debug)]
struct TlsConnector(Result<Client, String>);

impl<Tcp: Transport> Connector<Tcp> for TlsConnector {
    type Out = Either<Tcp, TlsTransport<Tcp>>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        tcp: Option<Tcp>,
    ) -> Result<Option<Self::Out>, Error> {
        let tcp = match tcp {
            Some(tcp) if details.needs_tls() => tcp,
            plain => return Ok(plain.map(Either::A)),
        };
        let client = self.0.clone().map_err(io::Error::other)?;
        let name = client.server_name(details.uri.host().unwrap_or_default());
        let name = name.map_err(io::Error::other)?;
        let session = ClientConnection::new(client.config(), name).map_err(io::Error::other)?;
        let socket = TransportAdapter::new(tcp, Arc::clone(&details.current_time));
        let config = details.config;
        // The handshake is part of the first write, under that write's time limit.
        Ok(Some(Either::B(TlsTransport {
            stream: StreamOwned::new(session, socket),
            buffers: LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size()),
        })))
    }
}

struct TlsTransport<Tcp: Transport> {
    stream: StreamOwned<ClientConnection, TransportAdapter<Tcp>>,
    buffers: LazyBuffers,
}

impl<Tcp: Transport> std::fmt::Debug for TlsTransport<Tcp> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TlsTransport").finish_non_exhaustive()
    }
}

impl<Tcp: Transport> Transport for TlsTransport<Tcp> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        Ok(self.stream.write_all(&self.buffers.output()[..amount])?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let received = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(received);
        Ok(received > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}
