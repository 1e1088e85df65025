// SPDX-License-Identifier: Apache-2.0
//! An acceptor: accepts clients, recognises what they speak, and starts their connections.

mod descriptors;
pub mod detect;
pub mod options;
mod proxy;
pub mod registry;
mod relay;
mod standby;
pub mod tls;
pub mod websocket;

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::BytesMut;
use hind_engine::management::facts::ConnectionFacts;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::protocol::{self, Outbound};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::io::poll_read_buf;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::acceptor::options::{AcceptorOptions, Opening};
use crate::acceptor::registry::Closing;
use crate::auth::login::LoginChecker;
use crate::connection::wire::Wire;
use crate::connection::{Connection, End, Entrance, Handshake, Protocol, SharedContext};
use crate::logging::lines::Line;
use crate::socket::Socket;
use crate::socket::login_budget::{self, Metered};
use crate::system::entropy;
use descriptors::ClientPermit;
use detect::Detected;
use proxy::Origin;
use standby::Served;

#[doc(hidden)]
pub use crate::compat::acceptor::*;

/// The machine of a connection.
type Speaker = Box<dyn protocol::Connection>;

/// Lines a minute about what clients of one acceptor do wrong, per kind.
const LINES_PER_MINUTE: u32 = 10;

/// Which connections are served.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Admission {
    All,
    /// The other broker of the pair and voters: no file descriptor is left for a client.
    PeersOnly,
}

/// One acceptor of the configuration.
#[derive(Debug)]
struct Acceptor {
    options: AcceptorOptions,
    spoken: Vec<Protocol>,
    context: Arc<SharedContext>,
    /// Who checks the logins of those who come through it.
    login: Arc<LoginChecker>,
    connections: TaskTracker,
    connected: AtomicUsize,
    /// An operator has stopped it. It may go on listening, for peers.
    stopped: AtomicBool,
    /// What those who come now are told to go by.
    closing: Mutex<Closing>,
    relays: relay::Relays,
}

impl Acceptor {
    fn words(&self) -> String {
        let words: Vec<_> = self.spoken.iter().map(|it| it.word()).collect();
        words.join(",")
    }

    /// Accepts until it is to close.
    async fn accept(self: Arc<Self>, listener: TcpListener, closing: CancellationToken) {
        /// Without free file descriptors, trying again at once would only burn the processor.
        const BREATH: Duration = Duration::from_millis(100);
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = closing.cancelled() => break,
            };
            match accepted {
                Ok((socket, peer)) => match ClientPermit::take() {
                    Some(permit) => self.admit(socket, peer, permit),
                    None => self.screen(socket, peer).await,
                },
                Err(error) if is_clients_fault(&error) => {}
                Err(error) => {
                    self.say("accept", 1, || {
                        Line::server_error(format!(
                            "acceptor {} cannot accept clients: {error}",
                            self.options.name
                        ))
                    });
                    tokio::time::sleep(BREATH).await;
                }
            }
        }
        // Whatever it ends with, nobody else can be accepted.
        let _ = self.accept_rest(listener);
    }

    /// Accepts whoever has come through before the socket closes: the system would reset them, and a JMS client to which that
    /// happens while it asks its first question waits 30 s for the answer.
    fn accept_rest(self: &Arc<Self>, listener: TcpListener) -> io::Result<()> {
        let listener = listener.into_std()?;
        // No more than can have waited, however fast others come.
        for _ in 0..self.options.backlog {
            let Some(permit) = ClientPermit::take() else {
                break;
            };
            let (socket, peer) = listener.accept()?;
            socket.set_nonblocking(true)?;
            self.admit(TcpStream::from_std(socket)?, peer, permit);
        }
        Ok(())
    }

    fn admit(self: &Arc<Self>, socket: TcpStream, peer: SocketAddr, permit: ClientPermit) {
        let place = Place::take(self);
        if let Some(limit) = self.options.connections_allowed
            && self.connected.load(Ordering::Relaxed) > limit
        {
            self.say("limit", LINES_PER_MINUTE, || {
                Line::server_warn(format!(
                    "AMQ222206: Connection limit of {limit} reached. Refusing connection from {peer}."
                ))
            });
            return;
        }
        // A socket that is gone already says so at the first read.
        let _ = socket.set_nodelay(self.options.tcp_no_delay);
        let (acceptor, closing) = (Arc::clone(self), self.closing.lock().clone());
        self.connections.spawn(async move {
            let serving = acceptor.serve(socket, peer, closing.silent);
            closing.hurry.run_until_cancelled(serving).await;
            drop((place, permit));
        });
    }

    /// Lets a connection begin, and run to its end. What its beginning needs is given back before it may be idle for long.
    async fn serve(&self, socket: TcpStream, peer: SocketAddr, silent: CancellationToken) {
        let account = self.context.login_budget.open();
        let socket = Metered::new(socket, Arc::clone(&account));
        let entering = Box::pin(self.enter(socket, peer, silent, Admission::All));
        if let Some((connection, peer)) = entering.await {
            let end = connection.serve().await;
            self.ended(peer, &end);
        }
        if account.was_refused() {
            self.over_login_budget(peer);
        }
    }

    fn over_login_budget(&self, peer: SocketAddr) {
        self.say("login budget", LINES_PER_MINUTE, || {
            Line::server_warn(format!(
                "Closed the connection from {peer} on acceptor {}: connections that have not logged in have used up their \
                 shared budget of {} MiB. Clients that need at most {} KiB to log in are not affected. If this continues, \
                 restrict who can reach the acceptor.",
                self.options.name,
                login_budget::LIMIT >> 20,
                login_budget::ALLOWANCE >> 10
            ))
        });
    }

    /// Finds out where the client is, and begins its connection.
    async fn enter(
        &self,
        mut socket: Metered,
        peer: SocketAddr,
        silent: CancellationToken,
        admission: Admission,
    ) -> Option<(Box<Connection>, SocketAddr)> {
        let mut origin = Origin { peer, proxy: None };
        if self.options.proxy_protocol {
            let header = pin!(self.proxied(&mut socket, origin));
            origin = self
                .timely(header, self.handshake(), peer, &silent)
                .await?
                .ok()?;
        }
        Some((
            self.begin(socket, origin, silent, admission).await?,
            origin.peer,
        ))
    }

    /// The time for a handshake that begins now.
    fn handshake(&self) -> Option<Handshake> {
        self.options.handshake_timeout.map(|timeout| Handshake {
            until: self.context.clock.monotonic().after(timeout),
            timeout,
        })
    }

    /// What a step of the handshake comes to, unless its time is over before, or the doors close. The step stays where it
    /// is: each place that it was moved to would be memory of every client that says nothing.
    async fn timely<T>(
        &self,
        step: Pin<&mut impl Future<Output = T>>,
        handshake: Option<Handshake>,
        peer: SocketAddr,
        silent: &CancellationToken,
    ) -> Option<T> {
        let until = handshake.map(|handshake| self.context.clock.at(handshake.until));
        tokio::select! {
            biased;
            done = step => Some(done),
            () = silence(silent) => None,
            () = sleep_until(until) => {
                let timeout = handshake.map_or(Duration::ZERO, |handshake| handshake.timeout);
                self.ended(peer, &End::HandshakeTimeout(timeout));
                None
            }
        }
    }

    /// Recognises the protocol within the time for the handshake.
    async fn begin(
        &self,
        socket: Metered,
        origin: Origin,
        silent: CancellationToken,
        admission: Admission,
    ) -> Option<Box<Connection>> {
        let peer = origin.peer;
        if self.refuses_tls_while_passive()
            && let Served::Elsewhere(_) = self.served(&silent).await
        {
            return None;
        }
        let socket = match &self.options.tls {
            None => Socket::Accepted(socket),
            Some(tls) => tokio::select! {
                biased;
                socket = Box::pin(self.secure(tls, socket, peer)) => socket?,
                () = silence(&silent) => return None,
            },
        };
        let handshake = self.handshake();
        let (wire, protocol, read) = {
            let first_bytes = pin!(self.recognise(socket, peer));
            self.timely(first_bytes, handshake, peer, &silent).await??
        };
        if admission == Admission::PeersOnly || self.stopped.load(Ordering::Relaxed) {
            return None;
        }
        let Some((id, machine)) = self.machine(protocol, peer) else {
            self.not_built(protocol, peer);
            return None;
        };
        match self.served(&silent).await {
            Served::Here => {
                Some(self.connection(wire, protocol, (id, machine), read, origin, handshake))
            }
            Served::Elsewhere(topology) => {
                let (mut wire, mut read) = (wire, read);
                if let (Protocol::Core | Protocol::HornetQ, Wire::Plain(socket)) =
                    (protocol, &mut wire)
                {
                    if Box::pin(self.relay((socket, peer), &mut read, &topology, &silent)).await {
                        return None;
                    }
                    // This broker may have taken over while it looked for the active one.
                    if *self.context.serves.borrow() {
                        let machine = (id, machine);
                        return Some(
                            self.connection(wire, protocol, machine, read, origin, handshake),
                        );
                    }
                }
                standby::send_on(&self.context, wire, machine, topology, read).await;
                None
            }
        }
    }

    /// What speaks the protocol, for a new connection; `None`: nothing does yet.
    fn machine(&self, protocol: Protocol, peer: SocketAddr) -> Option<(ConnectionId, Speaker)> {
        let served = self.options.protocols.iter();
        let machine = served
            .filter(|served| served.protocol == protocol)
            .find_map(|served| served.machine.as_ref())?;
        let scram = self.options.scram.as_ref().and_then(|it| it.desk.as_ref());
        let exchanges = scram.filter(|_| protocol == Protocol::Amqp);
        let id = self.context.connection_id();
        let opening = Opening {
            id,
            peer,
            seed: entropy::seed().unwrap_or(id.0),
            now: self.context.clock.now(),
            node_id: self.context.node_id.get().cloned().unwrap_or_default(),
            methods: exchanges.unwrap_or(&self.login).methods(),
        };
        Some((id, machine(&opening)))
    }

    fn connection(
        &self,
        wire: Wire,
        protocol: Protocol,
        (id, mut machine): (ConnectionId, Speaker),
        read: BytesMut,
        origin: Origin,
        handshake: Option<Handshake>,
    ) -> Box<Connection> {
        if let Some(topology) = self.context.turn.topology() {
            // It has nothing to say before it has heard anything.
            let event = Event::Topology(topology);
            machine.event(self.context.clock.now(), event, &mut Outbound::default());
        }
        let facts = ConnectionFacts {
            protocol: protocol.word(),
            remote: Some(origin.peer),
            local: wire.local(),
            proxy: origin.proxy,
        };
        let context = Arc::clone(&self.context);
        let entrance = Entrance {
            desk: Arc::clone(&self.login),
            certificate: wire.socket().and_then(Socket::certificate).map(Arc::new),
            handshake: handshake.filter(|_| !protocol.opens_sessions_later()),
        };
        Connection::begin(context, id, wire, machine, read, facts, entrance)
    }

    /// Reads until it is clear what is spoken. `None` when the connection is over.
    async fn recognise(
        &self,
        mut socket: Socket,
        peer: SocketAddr,
    ) -> Option<(Wire, Protocol, BytesMut)> {
        let mut read = BytesMut::new();
        loop {
            socket.readable().await.ok()?;
            read.reserve(detect::BYTES_MAX * 2);
            let more = poll_fn(|cx| poll_read_buf(Pin::new(&mut socket), cx, &mut read)).await;
            if more.ok()? == 0 {
                return None;
            }
            match detect::detect(&read, &self.spoken) {
                Detected::Protocol(protocol) => {
                    return Some((Wire::Plain(socket), protocol, read));
                }
                Detected::Peer => {
                    // Peers and voters have 4 KiB for their greeting, which carries their credentials.
                    socket.exempt();
                    tokio::spawn(Arc::clone(&self.context.peers).admit(socket, read));
                    return None;
                }
                Detected::Voter => {
                    socket.exempt();
                    if let Some(vote_server) = self.context.vote_server.get() {
                        tokio::spawn(Arc::clone(vote_server).vote(socket, read));
                    }
                    return None;
                }
                Detected::Http => return Box::pin(self.web_socket(socket, read, peer)).await,
                Detected::More => {}
                Detected::Proxy if !self.options.proxy_protocol => {
                    self.wrong_about_proxy(peer);
                    return None;
                }
                Detected::Proxy | Detected::Unknown => {
                    self.not_spoken(&read, peer);
                    return None;
                }
            }
        }
    }

    async fn web_socket(
        &self,
        socket: Socket,
        read: BytesMut,
        peer: SocketAddr,
    ) -> Option<(Wire, Protocol, BytesMut)> {
        match websocket::accept(socket, read.freeze(), &self.options).await {
            Ok((socket, protocol)) => {
                Some((Wire::WebSocket(Box::new(socket)), protocol, BytesMut::new()))
            }
            Err(error) => {
                self.say("websocket", LINES_PER_MINUTE, || {
                    Line::server_warn(format!(
                        "acceptor {}: no WebSocket with {peer}: {error}",
                        self.options.name
                    ))
                });
                None
            }
        }
    }

    fn ended(&self, peer: SocketAddr, end: &End) {
        let name = &self.options.name;
        let failed = |why: &str| {
            Line::server_warn(format!(
                "AMQ222067: Connection failure has been detected: {why} (client {peer}, acceptor {name})"
            ))
        };
        match end {
            End::Gone(_) | End::Orderly | End::Moved => {}
            End::Refused(why) => self.say("refused", LINES_PER_MINUTE, || failed(why)),
            End::Violation(violation) => {
                self.say("violation", LINES_PER_MINUTE, || failed(&violation.to_string()));
            }
            End::HandshakeTimeout(timeout) => self.say("handshake", LINES_PER_MINUTE, || {
                Line::server_error(format!(
                    "AMQ224088: Timeout ({} seconds) on acceptor \"{name}\" during protocol handshake with {peer} has \
                     occurred.",
                    timeout.as_secs_f32()
                ))
            }),
            End::Panicked => self.say("panic", LINES_PER_MINUTE, || {
                Line::server_error(format!(
                    "acceptor {name}: a fault in the broker ended the connection of {peer}; other clients go on"
                ))
            }),
        }
    }

    /// Logs what a client can provoke, within the quota.
    fn say(&self, kind: &'static str, per_minute: u32, line: impl FnOnce() -> Line) {
        if let Some(left_out) = self
            .context
            .quota
            .admits(&self.options.name, kind, per_minute)
        {
            let mut line = line();
            if left_out > 0 {
                line.text += &format!(" ({left_out} more like it were not logged)");
            }
            line.say();
        }
    }
}

/// The doors have closed, and whoever had just come through has had a moment to say what it speaks: it can be told then.
async fn silence(closing: &CancellationToken) {
    const MOMENT: Duration = Duration::from_millis(500);
    closing.cancelled().await;
    tokio::time::sleep(MOMENT).await;
}

async fn sleep_until(moment: Option<tokio::time::Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

/// Errors of accept(2) that concern one client only.
fn is_clients_fault(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(
        error.kind(),
        ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted
    )
}

/// One of the connections an acceptor counts.
#[derive(Debug)]
struct Place(Arc<Acceptor>);

impl Place {
    fn take(acceptor: &Arc<Acceptor>) -> Self {
        acceptor.connected.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(acceptor))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.connected.fetch_sub(1, Ordering::Relaxed);
    }
}
