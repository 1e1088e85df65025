// SPDX-License-Identifier: Apache-2.0
//! A connection to the active broker, with retries and redirects.

use super::heartbeat::Heartbeat;
use super::machine::{Machine, NOW};
use super::topology::{Topology, endpoint};
use super::url::Endpoint;
use super::wire::{self, Outgoing, split};
use super::{BrokerUrl, Error, Ids, Mode};
use crate::terminal;
use hind_core::client::{Departure, Incoming, SessionChannel, SessionOptions};
use hind_core::codec::packet::connection::code;
use hind_model::protocol::Segments;
use hind_model::security::user::Credentials;
use hind_tls::rustls::ClientConnection;
use hind_tls::rustls::pki_types::ServerName;
use std::fmt::Display;
use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::sync::Once;
use std::time::{Duration, Instant};

/// The timeout for a TCP connection to one endpoint.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before a retry when a starting broker rejects the session.
const STARTING_RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// The most redirects that are followed.
pub(super) const REDIRECTS_MAX: usize = 8;

/// A user name and password.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Login {
    pub user: Option<String>,
    pub password: Option<String>,
}

/// An open connection with its one session.
#[derive(Debug)]
pub struct Connection {
    machine: Machine,
    /// The channel of the session.
    pub channel: SessionChannel,
    incoming: wire::Incoming,
    outgoing: Outgoing,
    url: BrokerUrl,
    login: Login,
    /// Where it leads.
    endpoint: Endpoint,
    topology: Topology,
    _heartbeat: Heartbeat,
}

/// Why an endpoint did not open a session.
enum NoSession {
    /// It redirects to this endpoint.
    Redirect(Endpoint),
    /// The broker is still starting.
    Starting,
    Failed(Error),
}

impl From<Error> for NoSession {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl Connection {
    /// Tries the URL's endpoints in turn, as often as the URL allows, and opens a session.
    ///
    /// # Errors
    /// No endpoint is reachable, or the broker refuses the session.
    pub fn open(url: &BrokerUrl, login: &Login, mode: Mode) -> Result<Self, Error> {
        static HTTP_WARNING: Once = Once::new();
        if url.asks_for_http {
            HTTP_WARNING.call_once(|| {
                terminal::warn(
                    "WARN: httpEnabled=true is not used: this command connects without HTTP. That reaches the same \
                     acceptor, unless a proxy or firewall admits only HTTP.",
                );
            });
        }
        Self::dial(url, login, mode, &url.endpoints, url.initial_attempts)
    }

    /// Reconnects to the broker or its backup.
    ///
    /// # Errors
    /// As [`Connection::open`], after as many rounds as the URL allows.
    pub fn again(&self, mode: Mode) -> Result<Self, Error> {
        let mut places = vec![self.endpoint.clone()];
        let known = self
            .topology
            .pair_of(&self.endpoint)
            .filter(|_| self.url.ha);
        for place in known.chain(&self.url.endpoints) {
            if !places.contains(place) {
                places.push(place.clone());
            }
        }
        let attempts = self.url.reconnect_attempts;
        Self::dial(&self.url, &self.login, mode, &places, attempts)
    }

    fn dial(
        url: &BrokerUrl,
        login: &Login,
        mode: Mode,
        places: &[Endpoint],
        attempts: i32,
    ) -> Result<Self, Error> {
        try_in_turn(url, places, attempts, |place| {
            Self::follow(url, login, mode, place)
        })
    }

    /// Connects to `place` and follows its redirects.
    fn follow(url: &BrokerUrl, login: &Login, mode: Mode, place: &Endpoint) -> Result<Self, Error> {
        let deadline = Instant::now() + url.call_timeout;
        let mut place = place.clone();
        let mut hops = 0;
        loop {
            match Self::at(url, login, mode, &place) {
                Ok(open) => return Ok(open),
                Err(NoSession::Failed(Error::Lost(why))) if hops > 0 => {
                    let why = format!("{} and redirected to {place}: {why}", Error::NOT_ACTIVE);
                    return Err(Error::Lost(why));
                }
                Err(NoSession::Failed(error)) => return Err(error),
                Err(NoSession::Starting) if Instant::now() < deadline => {
                    std::thread::sleep(STARTING_RETRY_INTERVAL);
                }
                Err(NoSession::Starting) => return Err(Error::TimedOut(url.call_timeout)),
                Err(NoSession::Redirect(_)) if hops == REDIRECTS_MAX => {
                    return Err(Error::Lost(
                        "too many redirects between brokers; check their connectors".to_owned(),
                    ));
                }
                Err(NoSession::Redirect(next)) => {
                    hops += 1;
                    place = next;
                }
            }
        }
    }

    fn at(url: &BrokerUrl, login: &Login, mode: Mode, place: &Endpoint) -> Result<Self, NoSession> {
        let tls = url.tls.as_ref().map(|tls| session(tls, &place.host));
        let (incoming, outgoing) = split(dial(place)?, tls.transpose()?)?;
        // The request for the session goes with the handshake. A passive broker then redirects this client instead of
        // relaying it.
        let mut first = Segments::default();
        let machine = Machine::connect(url, &mut first);
        let options = session_options(url, login, mode);
        let channel = machine.lock().create_session(options, NOW, &mut first);
        outgoing.write(&mut first)?;
        let mut connection = Self {
            _heartbeat: Heartbeat::start(machine.clone(), outgoing.clone(), url.connection_ttl),
            machine,
            channel,
            incoming,
            outgoing,
            url: url.clone(),
            login: login.clone(),
            endpoint: place.clone(),
            topology: Topology::default(),
        };
        connection.await_session()?;
        Ok(connection)
    }

    fn await_session(&mut self) -> Result<(), NoSession> {
        let until = Instant::now() + self.url.call_timeout;
        loop {
            match self.read(Some(until))? {
                None => return Err(Error::TimedOut(self.url.call_timeout).into()),
                Some(Incoming::Session(_, Ok(()))) => return Ok(()),
                Some(Incoming::Session(_, Err(no)))
                    if no.code == code::SESSION_CREATION_REJECTED =>
                {
                    return Err(NoSession::Starting);
                }
                Some(Incoming::Session(_, Err(no))) => return Err(Error::refused(no).into()),
                Some(Incoming::Disconnect(departure)) => return Err(redirect(&departure)),
                Some(_) => {}
            }
        }
    }

    /// The next thing that the broker sends; `None` if nothing arrived by `until`.
    ///
    /// # Errors
    /// The connection is lost, or a frame is malformed.
    pub fn read(&mut self, until: Option<Instant>) -> Result<Option<Incoming>, Error> {
        loop {
            let incoming = self.read_buffered()?;
            if incoming.is_some() || !self.incoming.fill(until)? {
                return Ok(incoming);
            }
        }
    }

    /// Like [`Connection::read`], for what has been read from the socket already. Topology updates are applied.
    pub fn read_buffered(&mut self) -> Result<Option<Incoming>, Error> {
        let incoming = self.machine.lock().next(NOW, self.incoming.input())?;
        if let Some(Incoming::Topology(update)) = &incoming {
            self.topology.apply(update);
        }
        Ok(incoming)
    }

    /// The protocol state machine.
    pub const fn machine(&self) -> &Machine {
        &self.machine
    }

    /// The end that is written to.
    pub const fn outgoing(&self) -> &Outgoing {
        &self.outgoing
    }

    /// The broker that it is connected to, after redirects.
    pub const fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Where it was asked to go, and how.
    pub const fn url(&self) -> &BrokerUrl {
        &self.url
    }
}

/// Tries `open` at each place, for `attempts` rounds, until one succeeds or a broker refuses.
pub(super) fn try_in_turn<T>(
    url: &BrokerUrl,
    places: &[Endpoint],
    attempts: i32,
    open: impl Fn(&Endpoint) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut pause = url.retry_interval;
    let mut round = 1;
    loop {
        let mut reasons = Vec::new();
        for place in places {
            match open(place) {
                Ok(open) => return Ok(open),
                Err(error @ (Error::Refused { .. } | Error::UnexpectedResponse(_))) => {
                    return Err(error);
                }
                Err(error) => reasons.push(format!("{place}: {error}")),
            }
        }
        if attempts >= 0 && round >= attempts {
            return Err(Error::Unreachable(reasons.join("; ")));
        }
        round += 1;
        std::thread::sleep(pause);
        pause = pause
            .mul_f64(url.retry_multiplier.max(1.0))
            .min(url.retry_interval_max.max(url.retry_interval));
    }
}

fn session_options(url: &BrokerUrl, login: &Login, mode: Mode) -> SessionOptions {
    SessionOptions {
        name: Ids::new().next().to_string(),
        credentials: Credentials {
            user: login.user.clone().or_else(|| url.user.clone()),
            password: login.password.clone().or_else(|| url.password.clone()),
        },
        client_id: url.client_id.clone(),
        is_transacted: mode == Mode::Transacted,
        large_message_size_min: url.large_from as u64,
        ..SessionOptions::default()
    }
}

fn redirect(departure: &Departure) -> NoSession {
    let target = departure.target_connector.as_ref().and_then(endpoint);
    target.map_or_else(
        || Error::Lost(format!("{} and named no other broker", Error::NOT_ACTIVE)).into(),
        NoSession::Redirect,
    )
}

/// What begins TLS with a broker at this host.
fn session(
    tls: &hind_tls::Options,
    host: &str,
) -> Result<(ClientConnection, hind_tls::Client), Error> {
    let (client, name) = tls_client(tls, host)?;
    let session = ClientConnection::new(client.config(), name);
    Ok((session.map_err(|error| tls_problem(&error))?, client))
}

/// The configuration of TLS, and the name that the certificate of the broker at this host must have.
pub(super) fn tls_client(
    tls: &hind_tls::Options,
    host: &str,
) -> Result<(hind_tls::Client, ServerName<'static>), Error> {
    let client = hind_tls::Client::open(tls, Path::new("")).map_err(|error| tls_problem(&error))?;
    let name = client
        .server_name(host)
        .map_err(|error| tls_problem(&error))?;
    Ok((client, name))
}

fn tls_problem(error: &dyn Display) -> Error {
    Error::Url(format!("Cannot set up TLS: {error}"))
}

pub(super) fn dial(place: &Endpoint) -> Result<TcpStream, Error> {
    let mut reason = "the host name resolves to no address".to_owned();
    let addresses = (place.host.as_str(), place.port).to_socket_addrs();
    let addresses = addresses.map_err(|error| Error::Lost(error.to_string()))?;
    for address in addresses {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(socket) => {
                // Without it small packets wait for each other; a system that refuses is only slower.
                let _ = socket.set_nodelay(true);
                return Ok(socket);
            }
            Err(error) => reason = error.to_string(),
        }
    }
    Err(Error::Lost(reason))
}
