// SPDX-License-Identifier: Apache-2.0
//! Outgoing connections to other brokers and witnesses, with TLS if their connector has it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use futures_core::future::BoxFuture;
use hind_config::broker::listings::Listings;
use hind_ha::peer::codec::Greeting;
use hind_logging::catalogue::security;
use hind_model::security::user::Credentials;
use hind_model::topology::host_and_port;
use hind_tls::{Client, Options};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::cluster_login::{ClusterLogin, Dialled};
use super::proof::Opening;
use crate::socket::{Socket, revocation};
use hind_system::blocking::{CallQueue, DEADLINE};
use hind_system::resolver::Resolver;

/// Opens connections as the broker's connectors specify. The default has no connectors, and uses plain TCP.
#[derive(Clone, Debug, Default)]
pub struct Dialer(Arc<Connectors>);

/// A connector's parameters other than host and port.
type Parameters = [(String, String)];

/// The most sets of parameters whose TLS client is remembered.
const PARAMETER_SETS_MAX: usize = 256;

#[derive(Debug, Default)]
struct Connectors {
    /// The TLS client of each connector, by address (`host:port`); `None` for plain TCP.
    named: BTreeMap<String, Option<Client>>,
    /// The TLS client of the broker's own connector, used for addresses that no connector names.
    own: Option<Client>,
    /// The TLS client for each set of parameters that has been used, so that it also applies to the backup of a bridge's
    /// target. Passwords in parameters may be masked, and only the configuration can read those.
    by_parameters: Mutex<BTreeMap<Vec<(String, String)>, Client>>,
    /// Where the key stores of a connector that was added after the start are looked for.
    folder: Mutex<PathBuf>,
    /// The addresses whose failed handshake has been logged.
    refused: Mutex<BTreeSet<String>>,
    resolver: Resolver,
    /// It opens no connection.
    is_isolated: bool,
    cluster: OnceLock<ClusterLogin>,
    listings: OnceLock<Listings>,
    /// The parameters of the broker's own connector.
    reach: OnceLock<Vec<(String, String)>>,
}

impl Dialer {
    /// Opens the stores of a broker connection as an attempt to connect does.
    ///
    /// # Errors
    /// A file or a parameter of TLS cannot be used.
    #[doc(hidden)]
    pub fn check_stores(parameters: &Parameters, folder: &Path) -> io::Result<()> {
        if has_tls(parameters) {
            open(&options(parameters)?, folder)?;
        }
        Ok(())
    }

    /// A dialer for the connectors in `named`, by address. `own` applies to all other addresses, such as discovered ones.
    pub fn new(named: BTreeMap<String, Option<Client>>, own: Option<Client>) -> Self {
        Self::with_resolver(named, own, Resolver::default())
    }

    #[doc(hidden)]
    pub fn with_resolver(
        named: BTreeMap<String, Option<Client>>,
        own: Option<Client>,
        resolver: Resolver,
    ) -> Self {
        Self(Arc::new(Connectors {
            named,
            own,
            resolver,
            ..Connectors::default()
        }))
    }

    /// The dialer of a trial, which refuses every connection, also for a link that management creates.
    #[doc(hidden)]
    pub fn isolated() -> Self {
        Self(Arc::new(Connectors {
            is_isolated: true,
            ..Connectors::default()
        }))
    }

    /// Sets the folder of broker.xml.
    #[must_use]
    #[doc(hidden)]
    pub fn in_folder(self, folder: &Path) -> Self {
        *self.0.folder.lock() = folder.to_owned();
        self
    }

    /// Sets the parameters of the broker's own connector, and its cluster credentials if it has any.
    #[must_use]
    #[doc(hidden)]
    pub fn in_cluster(self, reach: Vec<(String, String)>, login: Option<ClusterLogin>) -> Self {
        self.0.reach.get_or_init(|| reach);
        if let Some(login) = login {
            self.0.cluster.get_or_init(|| login);
        }
        self
    }

    /// The parameters of the broker's own connector.
    pub(crate) fn reach(&self) -> &Parameters {
        self.0.reach.get().map_or(&[], Vec::as_slice)
    }

    /// Sets where the brokers of discovery groups are listed.
    #[must_use]
    #[doc(hidden)]
    pub fn with_listings(self, listings: Listings) -> Self {
        self.0.listings.get_or_init(|| listings);
        self
    }

    pub(crate) fn listings(&self) -> &Listings {
        self.0.listings.get_or_init(Listings::default)
    }

    /// The broker's cluster credentials.
    #[doc(hidden)]
    pub fn cluster_login(&self) -> Option<&ClusterLogin> {
        self.0.cluster.get()
    }

    /// A broadcast has named this address, which any host can do. It must be noted before the address is dialled.
    #[doc(hidden)]
    pub fn note_discovered(&self, address: &str) {
        if let Some(login) = self.cluster_login() {
            login.note_discovered(address);
        }
    }

    /// As [`connect`](Self::connect), for one of Hind's own protocols, which greets with `member`.
    ///
    /// # Errors
    /// Also if the other broker needs the cluster password itself, and may not get it.
    #[doc(hidden)]
    pub async fn connect_as(&self, address: &str, member: &Greeting) -> io::Result<Dialled> {
        let sent = (&*member.user, &*member.password);
        self.prove(address, Opening::Own, sent, || self.connect(address))
            .await
    }

    /// Makes a Core connection with `connect`, which logs in with `credentials`.
    ///
    /// # Errors
    /// As [`connect_as`](Self::connect_as).
    #[doc(hidden)]
    pub async fn connect_core<F: Future<Output = io::Result<Socket>>>(
        &self,
        address: &str,
        credentials: &Credentials,
        connect: impl Fn() -> F,
    ) -> io::Result<Dialled> {
        let [user, password] =
            [&credentials.user, &credentials.password].map(|it| it.as_deref().unwrap_or_default());
        self.prove(address, Opening::Core, (user, password), connect)
            .await
    }

    async fn prove<F: Future<Output = io::Result<Socket>>>(
        &self,
        address: &str,
        opening: Opening,
        sent: (&str, &str),
        connect: impl Fn() -> F,
    ) -> io::Result<Dialled> {
        let is_sent =
            |it: &&ClusterLogin| (&*it.secret.member.user, &*it.secret.member.password) == sent;
        match self.cluster_login().filter(is_sent) {
            Some(login) => login.connect(address, opening, connect).await,
            None => Ok(Dialled {
                socket: connect().await?,
                is_proved: false,
            }),
        }
    }

    /// Whether any connector has TLS.
    #[doc(hidden)]
    pub fn has_tls(&self) -> bool {
        self.0.own.is_some() || self.0.named.values().any(Option::is_some)
    }

    /// The cache of host names. A caller with a time limit resolves an address before the limit begins.
    #[doc(hidden)]
    pub fn resolver(&self) -> &Resolver {
        &self.0.resolver
    }

    /// Connects to `address` (`host:port`), trying each address of the host, and completes the TLS handshake if there is one.
    ///
    /// # Errors
    /// The name does not resolve, no address accepts, or the handshake fails. A failed handshake is logged once for each address.
    pub async fn connect(&self, address: &str) -> io::Result<Socket> {
        let client = self.0.named.get(address).unwrap_or(&self.0.own);
        let socket = self.dial(address).await?;
        self.secure(socket, address, client.as_ref()).await
    }

    /// Connects to a broker of the cluster. Unless its connector is configured, it is taken to have TLS if this broker's own
    /// connector or `parameters` have.
    #[doc(hidden)]
    pub async fn connect_member(
        &self,
        address: &str,
        parameters: &Parameters,
    ) -> io::Result<Socket> {
        match self.0.named.contains_key(address) || self.0.own.is_some() {
            true => self.connect(address).await,
            false => self.connect_with(address, parameters).await,
        }
    }

    /// Connects with TLS exactly if `parameters` enable it.
    #[doc(hidden)]
    pub async fn connect_with(&self, address: &str, parameters: &Parameters) -> io::Result<Socket> {
        let client = match has_tls(parameters) {
            true => Some(self.client(address, parameters).await?),
            false => None,
        };
        let socket = self.dial(address).await?;
        self.secure(socket, address, client.as_ref()).await
    }

    /// Connects as `parameters` alone say, whose passwords are not masked. The stores are read for each connection, so a renewed
    /// certificate needs no restart. Also returns whether they hold a key.
    pub(crate) async fn connect_site(
        &self,
        address: &str,
        parameters: &Parameters,
    ) -> io::Result<(Socket, bool)> {
        let client = match has_tls(parameters) {
            true => Some(self.open(parameters).await?),
            false => None,
        };
        let has_key = |it: &Client| it.config().client_auth_cert_resolver.has_certs();
        let socket = self.dial(address).await?;
        let socket = self.secure(socket, address, client.as_ref()).await?;
        Ok((socket, client.as_ref().is_some_and(has_key)))
    }

    /// As [`connect_site`](Self::connect_site), with this protocol name in the TLS handshake.
    pub(crate) async fn connect_mqtt(
        &self,
        address: &str,
        parameters: &Parameters,
        alpn: Option<&str>,
    ) -> io::Result<Socket> {
        let client = match has_tls(parameters) {
            true => Some(self.open(parameters).await?.with_alpn(alpn)),
            false => None,
        };
        self.secure(self.dial(address).await?, address, client.as_ref())
            .await
    }

    async fn dial(&self, address: &str) -> io::Result<TcpStream> {
        if self.0.is_isolated {
            return Err(io::Error::other(
                "this broker is a trial, and connects to no other broker",
            ));
        }
        self.0.resolver.connect(address).await
    }

    async fn open(&self, parameters: &Parameters) -> io::Result<Client> {
        let (options, folder) = (options(parameters)?, self.0.folder.lock().clone());
        let calls = CallQueue::shared(
            options.files(),
            "The connections to other brokers that need it fail meanwhile.",
        );
        calls
            .call(DEADLINE, move || open(&options, &folder))
            .await?
    }

    /// The TLS client for these parameters, which are those of the connector for `address` if there is one.
    async fn client(&self, address: &str, parameters: &Parameters) -> io::Result<Client> {
        if let Some(client) = self.0.by_parameters.lock().get(parameters) {
            return Ok(client.clone());
        }
        let client = match self.0.named.get(address) {
            Some(Some(client)) => client.clone(),
            _ => self.open(parameters).await?,
        };
        let mut known = self.0.by_parameters.lock();
        if known.len() < PARAMETER_SETS_MAX {
            known.insert(parameters.to_vec(), client.clone());
        }
        Ok(client)
    }

    /// Boxed, because each crate that awaits an `async fn` compiles it again, and this one has all of a TLS handshake.
    fn secure<'a>(
        &'a self,
        socket: TcpStream,
        address: &'a str,
        client: Option<&'a Client>,
    ) -> BoxFuture<'a, io::Result<Socket>> {
        Box::pin(self.handshake(socket, address, client))
    }

    async fn handshake(
        &self,
        socket: TcpStream,
        address: &str,
        client: Option<&Client>,
    ) -> io::Result<Socket> {
        socket.set_nodelay(true)?;
        let Some(client) = client else {
            return Ok(Socket::Plain(socket));
        };
        let host = host_and_port(address).map_or(address, |(host, _)| host);
        let name = client.server_name(host).map_err(io::Error::other)?;
        let connected = async {
            let stream = TlsConnector::from(client.config()).connect(name, socket);
            let socket = Socket::Tls(Box::new(stream.await?.into()));
            let checked = revocation::check(client.revocation(), socket.chain()).await;
            checked.map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
            io::Result::Ok(socket)
        };
        let connected = connected.await;
        let mut refused = self.0.refused.lock();
        match connected {
            Ok(socket) => {
                refused.remove(address);
                Ok(socket)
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

fn has_tls(parameters: &Parameters) -> bool {
    let enabled = parameters.iter().rfind(|(name, _)| name == "sslEnabled");
    enabled.is_some_and(|(_, value)| value == "true")
}

fn options(parameters: &Parameters) -> io::Result<Options> {
    let pairs = parameters.iter().map(|(name, value)| (&**name, &**value));
    let options = Options::connector().parse(pairs);
    options.map_err(|bad| io::Error::other(format!("invalid connector parameter {}", bad.key)))
}

fn open(options: &Options, folder: &Path) -> io::Result<Client> {
    Client::open(options, folder).map_err(|error| io::Error::other(error.to_string()))
}
