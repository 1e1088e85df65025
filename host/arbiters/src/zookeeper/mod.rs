// SPDX-License-Identifier: Apache-2.0
//! Locks and registers in ZooKeeper: the session. [`znodes`] has the data.
//!
//! A lease is trusted from the sending of a write that was committed, for the share `session-percent` of the session: a server
//! that has lost its leader goes on answering reads and pings.

mod connect_string;
mod tunnel;
mod znodes;

use std::net::SocketAddr;
use std::time::Duration;

use hind_ha::arbiter::Answer;
use hind_ha::arbiter::identity::IdentityQuestion;
use hind_ha::identity::{BrokerId, NodeId};
use hind_ha::policy::ZooKeeper;
use hind_system::resolver::Resolver;
use hind_tls::Pem;
use tokio::time::timeout;
use zookeeper_client::{Client, Connector, Error};

use super::lock::Request;
use connect_string::{ConnectString, Transport};
use tunnel::Tunnels;
use znodes::{Failure, Znodes};

/// How long a request may take on an established session.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The ZooKeeper client of one lock.
pub(super) struct Manager {
    options: ZooKeeper,
    ensemble: ConnectString,
    /// `None`: no TLS.
    pem: Option<Pem>,
    resolver: Resolver,
    tunnels: Option<Tunnels>,
    client: Option<Client>,
}

impl Manager {
    pub fn new(options: ZooKeeper, pem: Option<Pem>) -> Self {
        let ensemble = ConnectString::parse(&options.connect_string);
        let resolver = Resolver::default();
        for server in &ensemble.servers {
            resolver.prefetch(&server.address);
        }
        Self {
            options,
            ensemble,
            pem,
            resolver,
            tunnels: None,
            client: None,
        }
    }

    /// After an error, the request may or may not have taken effect.
    pub async fn ask(&mut self, request: &Request) -> Result<Answer, String> {
        let answer = async |znodes: Znodes<'_>| znodes.answer(&request.question).await;
        self.run(&request.name, request.broker, answer).await
    }

    pub async fn identify(&mut self, question: IdentityQuestion) -> Result<Option<NodeId>, String> {
        let identify = async |znodes: Znodes<'_>| znodes.identify(question).await;
        self.run(znodes::PAIRS, BrokerId([0; 16]), identify).await
    }

    /// Runs `call` on the znodes below `name`.
    async fn run<T>(
        &mut self,
        name: &str,
        broker: BrokerId,
        call: impl AsyncFnOnce(Znodes<'_>) -> Result<T, Failure>,
    ) -> Result<T, String> {
        let client = match &self.client {
            Some(client) if !client.state().is_terminated() => client.clone(),
            _ => self.connect().await?,
        };
        self.client = Some(client.clone());
        let znodes = Znodes::new(&client, &self.options, name, broker);
        let cause = match timeout(TIMEOUT, call(znodes)).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(Failure::Refused(cause))) => return Err(cause),
            Ok(Err(Failure::Session(error))) => error.to_string(),
            Err(_) => format!("no answer within {TIMEOUT:?}"),
        };
        // The library would look for a server without a pause.
        self.client = None;
        Err(cause)
    }

    async fn connect(&mut self) -> Result<Client, String> {
        let servers = self.ensemble.servers.iter();
        let names: Vec<_> = servers.map(|server| server.address.clone()).collect();
        self.resolver.resolve_some(&names, 1).await;
        // Detached: a session that is given up keeps its lease node until it expires, because its holder trusts it that long.
        // Failing eagerly: the caller retries, with pauses.
        let connector = Client::connector().with_session_timeout(self.options.session);
        let connector = connector.with_detached().with_fail_eagerly();
        let (connector, addresses) = self.route(connector).await?;
        let addresses: Vec<_> = addresses.iter().map(SocketAddr::to_string).collect();
        let cluster = addresses.join(",") + &self.ensemble.chroot;
        let cause = match timeout(self.options.connection, connector.connect(&cluster)).await {
            Ok(Ok(client)) => return Ok(client),
            Ok(Err(Error::NoHosts)) => "no server accepted it".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {:?}", self.options.connection),
        };
        let details = self.tunnels.iter().flat_map(Tunnels::take_failures);
        let causes: Vec<_> = [cause].into_iter().chain(details).collect();
        let ensemble = &self.options.connect_string;
        Err(format!(
            "cannot open a session with {ensemble}: {}",
            causes.join("; ")
        ))
    }

    /// The socket addresses for the library, which never resolves a name itself: the servers', or the TLS tunnels'.
    async fn route(
        &mut self,
        connector: Connector,
    ) -> Result<(Connector, Vec<SocketAddr>), String> {
        if let (Some(pem), None) = (&self.pem, &self.tunnels) {
            let opened = Tunnels::open(&self.ensemble.servers, pem, &self.resolver).await;
            self.tunnels = Some(opened.map_err(|error| format!("cannot set up TLS: {error}"))?);
        }
        if let Some(tunnels) = &self.tunnels {
            return Ok((tunnels.authorize(connector), tunnels.addresses.clone()));
        }
        let mut addresses = Vec::new();
        let mut failure = "connect-string names no server".to_owned();
        for server in &self.ensemble.servers {
            match self.resolver.cached(&server.address) {
                _ if server.transport == Transport::Tls => {
                    failure = format!("tcp+tls://{} needs sslEnabled", server.address);
                }
                Ok(found) => addresses.extend(found),
                Err(error) => failure = error.to_string(),
            }
        }
        match addresses.is_empty() {
            true => Err(failure),
            false => Ok((connector, addresses)),
        }
    }
}
