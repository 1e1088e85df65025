// SPDX-License-Identifier: Apache-2.0
//! A connection to the active broker, with retries and redirects.

use super::heartbeat::{Heartbeat, ping};
use super::topology::{Topology, endpoint};
use super::url::Endpoint;
use super::wire::{Incoming, Outgoing, VERSION, split};
use super::{BrokerUrl, Error, Ids};
use bytes::BytesMut;
use hind_core::codec::packet::connection::{DisconnectV3, code};
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::packet::topology::SubscribeTopology;
use hind_core::codec::{Dialect, Form, Packet, channel};
use hind_tls::rustls::ClientConnection;
use std::fmt::Display;
use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::{Duration, Instant};

/// The timeout for a TCP connection to one endpoint.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before a retry when a starting broker rejects the session.
const STARTING_RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// The most redirects that are followed.
const REDIRECTS_MAX: usize = 8;

/// A user name and password.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Login {
    pub user: Option<String>,
    pub password: Option<String>,
}

/// What a session is opened with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionFlags {
    pub auto_commit_sends: bool,
    pub auto_commit_acks: bool,
}

/// An open connection with its one session.
#[derive(Debug)]
pub struct Connection {
    incoming: Incoming,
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
    /// Tries the URL's endpoints in turn, as often as the URL allows, and opens a session. Returns the session's
    /// channel too.
    ///
    /// # Errors
    /// No endpoint is reachable, or the broker refuses the session.
    pub fn open(url: &BrokerUrl, login: &Login, flags: SessionFlags) -> Result<(Self, i64), Error> {
        Self::dial(url, login, flags, &url.endpoints, url.initial_attempts)
    }

    /// Reconnects to the broker or its backup.
    ///
    /// # Errors
    /// As [`Connection::open`], after as many rounds as the URL allows.
    pub fn again(&self, flags: SessionFlags) -> Result<(Self, i64), Error> {
        let mut places = vec![self.endpoint.clone()];
        let known = self.topology.endpoints().filter(|_| self.url.ha);
        for place in known.chain(&self.url.endpoints) {
            if !places.contains(place) {
                places.push(place.clone());
            }
        }
        let attempts = self.url.reconnect_attempts;
        Self::dial(&self.url, &self.login, flags, &places, attempts)
    }

    fn dial(
        url: &BrokerUrl,
        login: &Login,
        flags: SessionFlags,
        places: &[Endpoint],
        attempts: i32,
    ) -> Result<(Self, i64), Error> {
        let mut pause = url.retry_interval;
        let mut round = 1;
        loop {
            let mut reasons = Vec::new();
            for place in places {
                match Self::follow(url, login, flags, place) {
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

    /// Connects to `place` and follows its redirects.
    fn follow(
        url: &BrokerUrl,
        login: &Login,
        flags: SessionFlags,
        place: &Endpoint,
    ) -> Result<(Self, i64), Error> {
        let deadline = Instant::now() + url.call_timeout;
        let mut place = place.clone();
        let mut hops = 0;
        loop {
            match Self::at(url, login, flags, &place) {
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

    fn at(
        url: &BrokerUrl,
        login: &Login,
        flags: SessionFlags,
        place: &Endpoint,
    ) -> Result<(Self, i64), NoSession> {
        let tls = url.tls.as_ref().map(|tls| session(tls, &place.host));
        let (incoming, outgoing) = split(dial(place)?, tls.transpose()?)?;
        // Everything at once: nothing in it depends on an answer.
        let mut first = BytesMut::from(&Dialect::Artemis.handshake()[..]);
        let subscribe = Packet::SubscribeTopology(SubscribeTopology {
            cluster_connection: false,
            client_version: Form(Some(VERSION.number())),
        });
        ping(url.connection_ttl).encode(channel::CONTROL, VERSION, &mut first);
        subscribe.encode(channel::CONTROL, VERSION, &mut first);
        let mut connection = Self {
            incoming,
            _heartbeat: Heartbeat::start(outgoing.clone(), url.connection_ttl),
            outgoing,
            url: url.clone(),
            login: login.clone(),
            endpoint: place.clone(),
            topology: Topology::default(),
        };
        let session = connection.create_session(flags, first)?;
        Ok((connection, session))
    }

    /// Sends the request together with `first`. A passive broker then redirects this client instead of relaying it.
    fn create_session(
        &mut self,
        flags: SessionFlags,
        mut first: BytesMut,
    ) -> Result<i64, NoSession> {
        let session = channel::FIRST_OF_SESSIONS;
        let request = CreateSession {
            name: Ids::new().next().to_string(),
            channel: session,
            version: VERSION.number(),
            username: self.login.user.clone().or_else(|| self.url.user.clone()),
            password: self
                .login
                .password
                .clone()
                .or_else(|| self.url.password.clone()),
            large_message_size_min: i32::try_from(self.url.large_from).unwrap_or(i32::MAX),
            xa: false,
            auto_commit_sends: flags.auto_commit_sends,
            auto_commit_acks: flags.auto_commit_acks,
            confirmation_window: -1,
            pre_acknowledge: false,
            default_address: None,
            client_id: Form(None),
        };
        Packet::CreateSession(Box::new(request)).encode(channel::SESSION, VERSION, &mut first);
        self.outgoing.write(&first)?;
        let until = Instant::now() + self.url.call_timeout;
        loop {
            let Some((on, packet, _)) = self.read(Some(until))? else {
                return Err(Error::TimedOut(self.url.call_timeout).into());
            };
            match packet {
                Packet::CreateSessionResponse(_) => return Ok(session),
                Packet::DisconnectV3(disconnect) => return Err(redirect(&disconnect)),
                Packet::Exception(no) if no.code == code::SESSION_CREATION_REJECTED => {
                    return Err(NoSession::Starting);
                }
                Packet::Exception(no) if on == channel::SESSION => {
                    return Err(Error::refused(no).into());
                }
                _ => {}
            }
        }
    }

    /// The next packet with its channel and its cost in credit; `None` if none arrived by `until`. Topology updates are
    /// applied.
    ///
    /// # Errors
    /// The connection is lost, or the frame is malformed.
    pub fn read(&mut self, until: Option<Instant>) -> Result<Option<(i64, Packet, usize)>, Error> {
        let Some(frame) = self.incoming.next(until)? else {
            return Ok(None);
        };
        let packet = Packet::decode(&frame, VERSION)?;
        if let Packet::ClusterTopology(update) = &packet {
            self.topology.apply(update);
        }
        Ok(Some((frame.channel, packet, frame.size())))
    }

    /// Whether a packet could be read without waiting.
    pub fn has_more(&self) -> bool {
        self.incoming.has_more()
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

fn redirect(disconnect: &DisconnectV3) -> NoSession {
    let target = disconnect.target_connector.as_ref().and_then(endpoint);
    target.map_or_else(
        || Error::Lost(format!("{} and named no other broker", Error::NOT_ACTIVE)).into(),
        NoSession::Redirect,
    )
}

/// What begins TLS with a broker at this host.
fn session(tls: &hind_tls::Options, host: &str) -> Result<ClientConnection, Error> {
    let problem = |error: &dyn Display| Error::Url(format!("Cannot set up TLS: {error}"));
    let client = hind_tls::Client::open(tls, Path::new("")).map_err(|error| problem(&error))?;
    let name = client.server_name(host).map_err(|error| problem(&error))?;
    ClientConnection::new(client.config(), name).map_err(|error| problem(&error))
}

fn dial(place: &Endpoint) -> Result<TcpStream, Error> {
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
