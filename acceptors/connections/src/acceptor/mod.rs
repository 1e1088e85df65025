// SPDX-License-Identifier: Apache-2.0
//! An acceptor: accepts clients, detects their protocol, and starts their connections.

mod attempts;
#[doc(hidden)]
pub mod binding;
mod capacity;
mod close_order;
#[doc(hidden)]
pub mod descriptors;
pub mod detect;
mod first_bytes;
mod http;
mod log_lines;
pub mod options;
mod peer_probe;
mod proxy;
pub mod registry;
mod relay;
mod standby;
pub mod tls;
pub mod websocket;
mod when_woken;

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use bytes::BytesMut;
use hind_engine::management::client_events::Reason;
use hind_engine::management::facts::ConnectionFacts;
use hind_logging::catalogue::acceptors;
use hind_model::id::ConnectionId;
use hind_model::protocol::{self, Outbound};
use hind_model::security::exchange::Method;
use hind_system::entropy;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::acceptor::options::{AcceptorOptions, Opening};
use crate::acceptor::registry::Closing;
use crate::connection::exchanges::Exchanges;
use crate::connection::routing::Source;
use crate::connection::wire::Wire;
use crate::connection::{Connection, End, Entrance, Handshake, Protocol, SharedContext};
use crate::login::LoginChecker;
use crate::socket::login_budget::Metered;
use crate::socket::start_queue::StartQueue;
use crate::socket::{Socket, canonical};
use capacity::ConnectionSlot;
use close_order::HighestDescriptor;
use descriptors::ClientPermit;
use proxy::Origin;
use standby::ServedBy;

#[doc(hidden)]
pub use crate::compat::acceptor::*;

/// The protocol state machine of a connection.
type ProtocolMachine = Box<dyn protocol::Connection>;

/// The limit of log lines a minute for each acceptor and kind of client error.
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
    protocols: Vec<Protocol>,
    context: Arc<SharedContext>,
    /// Checks the logins on this acceptor.
    login: Arc<LoginChecker>,
    /// The mechanism GSSAPI, if its AMQP clients are offered it.
    gssapi: Option<Arc<dyn Method>>,
    connections: TaskTracker,
    connected: AtomicUsize,
    /// Management or a lock coordinator has stopped it. It may still listen, for peers.
    stopped: AtomicBool,
    /// The tokens that new connections watch.
    closing: Mutex<Closing>,
    peer_probe: peer_probe::PeerProbe,
    relays: relay::Relays,
    starts: StartQueue,
    attempts: Option<attempts::Attempts>,
}

/// The state machine of a connection that has not begun.
struct NewMachine {
    id: ConnectionId,
    protocol: Protocol,
    machine: ProtocolMachine,
    exchanges: Option<Arc<Exchanges>>,
}

impl Acceptor {
    fn protocol_names(&self) -> String {
        let names: Vec<_> = self.protocols.iter().map(|it| it.word()).collect();
        names.join(",")
    }

    /// Accepts connections until `closing` is cancelled.
    async fn accept(self: Arc<Self>, listener: TcpListener, closing: CancellationToken) {
        /// Without free file descriptors, trying again at once would only burn the processor.
        const RETRY_DELAY: Duration = Duration::from_millis(100);
        let mut highest = HighestDescriptor::default();
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = closing.cancelled() => break,
            };
            match accepted {
                Ok((socket, peer)) => match self.make_room().await {
                    Some(permit) => {
                        highest.keep_above(&listener, &socket);
                        self.admit(socket, canonical(peer), permit);
                    }
                    None => self.screen(socket, canonical(peer)).await,
                },
                Err(error) if is_clients_fault(&error) => {}
                Err(error) => {
                    self.log_limited("accept", 1, || {
                        acceptors::ACCEPT_FAILED.line(format!(
                            "Acceptor {} cannot accept connections: {error}. New clients wait while it retries; check the \
                             limit of open files and the free memory.",
                            self.options.name
                        ))
                    });
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
        drop(highest);
        // Any error, `WouldBlock` included, means that no more connections can be accepted.
        let _ = self.drain_backlog(listener);
    }

    /// Accepts the connections in the listen backlog before the socket closes. The kernel would reset them, and a JMS client
    /// that is reset during its first request waits 30 s for the response.
    fn drain_backlog(self: &Arc<Self>, listener: TcpListener) -> io::Result<()> {
        let listener = listener.into_std()?;
        // Bounded by the backlog, however fast new connections arrive.
        for _ in 0..self.options.backlog {
            let Some(permit) = ClientPermit::take() else {
                break;
            };
            let (socket, peer) = listener.accept()?;
            socket.set_nonblocking(true)?;
            self.admit(TcpStream::from_std(socket)?, canonical(peer), permit);
        }
        Ok(())
    }

    fn admit(self: &Arc<Self>, socket: TcpStream, peer: SocketAddr, permit: ClientPermit) {
        let slot = ConnectionSlot::take(self);
        if let Some(limit) = self.options.connections_allowed
            && self.connected.load(Ordering::Relaxed) > limit
        {
            self.report(
                peer,
                Reason::AcceptorLimit,
                &format!("the acceptor {} allows {limit}", self.options.name),
            );
            self.log_limited("limit", LINES_PER_MINUTE, || {
                acceptors::CONNECTION_LIMIT.line(format!(
                    "Connection limit of {limit} reached. Refusing connection from {peer}."
                ))
            });
            return;
        }
        // A broken socket fails at the first read.
        let _ = socket.set_nodelay(self.options.tcp_no_delay);
        self.spawn(socket, peer, slot, permit);
    }

    /// Starts the task that runs a connection from its handshake to its end.
    ///
    /// The task's size counts towards the memory of every idle connection. So the handshake is boxed, and futures are pinned
    /// where they are created: one that is passed to another is stored twice.
    fn spawn(
        self: &Arc<Self>,
        socket: TcpStream,
        peer: SocketAddr,
        slot: ConnectionSlot,
        permit: ClientPermit,
    ) {
        let Closing {
            handshakes,
            disconnect,
        } = self.closing.lock().clone();
        let account = Arc::clone(&slot.account);
        let socket = Metered::new(socket, Arc::clone(&account));
        let acceptor = Arc::clone(self);
        let entering =
            Box::pin(
                async move { (acceptor.enter(socket, peer, handshakes, Admission::All)).await },
            );
        let task = self.connections.spawn(async move {
            let (ConnectionSlot { acceptor, account }, _permit) = (&slot, &permit);
            let mut serving = pin!(async {
                if let Some((connection, peer)) = entering.await {
                    let end = connection.serve().await;
                    acceptor.log_end(peer, &end);
                }
                if account.was_refused() {
                    acceptor.log_over_login_budget(peer);
                }
            });
            let mut disconnected = pin!(disconnect.cancelled());
            let mut when_woken = when_woken::WhenWoken::default();
            poll_fn(|cx| match serving.as_mut().poll(cx) {
                Poll::Ready(()) => Poll::Ready(()),
                Poll::Pending => when_woken.poll(disconnected.as_mut(), cx),
            })
            .await;
        });
        account.candidate.enlist(self.key(), peer, task);
    }

    /// Reads the PROXY header if one is required, and starts the connection. Returns it with the client's address.
    async fn enter(
        &self,
        mut socket: Metered,
        peer: SocketAddr,
        handshakes: CancellationToken,
        admission: Admission,
    ) -> Option<(Box<Connection>, SocketAddr)> {
        let mut origin = Origin { peer, proxy: None };
        if self.options.proxy_protocol {
            let header = pin!(self.read_proxy_header(&mut socket, origin));
            origin = self
                .handshake_step(header, self.handshake(), peer, &handshakes)
                .await?
                .ok()?;
        }
        if self.refuses_attempt(origin) {
            return None;
        }
        Some((
            self.begin(socket, origin, handshakes, admission).await?,
            origin.peer,
        ))
    }

    /// The deadline of a handshake that begins now.
    fn handshake(&self) -> Option<Handshake> {
        self.options.handshake_timeout.map(|timeout| Handshake {
            until: self.context.clock.monotonic().after(timeout),
            timeout,
        })
    }

    /// The result of a handshake step; `None` if the deadline passes or the acceptor closes first. The caller pins the step,
    /// because each move would add to the memory of every silent client.
    async fn handshake_step<T>(
        &self,
        step: Pin<&mut impl Future<Output = T>>,
        handshake: Option<Handshake>,
        peer: SocketAddr,
        handshakes: &CancellationToken,
    ) -> Option<T> {
        let until = handshake.map(|handshake| self.context.clock.at(handshake.until));
        tokio::select! {
            biased;
            done = step => Some(done),
            () = closed_with_grace(handshakes) => None,
            () = sleep_until(until) => {
                let timeout = handshake.map_or(Duration::ZERO, |handshake| handshake.timeout);
                self.report(peer, Reason::HandshakeTimeout, "");
                self.log_end(peer, &End::HandshakeTimeout(timeout));
                None
            }
        }
    }

    /// Performs the TLS handshake and detects the protocol. Then starts the connection, or on a passive broker relays or
    /// redirects the client.
    async fn begin(
        &self,
        socket: Metered,
        origin: Origin,
        handshakes: CancellationToken,
        admission: Admission,
    ) -> Option<Box<Connection>> {
        let peer = origin.peer;
        if self.refuses_tls_while_passive()
            && let ServedBy::Other(_) = self.served(false, &handshakes).await
        {
            return None;
        }
        let socket = match &self.options.tls {
            None => Socket::Accepted(socket),
            Some(tls) => tokio::select! {
                biased;
                socket = Box::pin(self.accept_tls(tls, socket, peer)) => socket?,
                () = closed_with_grace(&handshakes) => return None,
            },
        };
        let mut handshake = self.handshake();
        let (wire, protocol, read) = {
            let first_bytes = pin!(self.detect_protocol(socket, peer));
            self.handshake_step(first_bytes, handshake, peer, &handshakes)
                .await??
        };
        if self.options.tls.is_none() {
            let waited = self.starts.wait().await;
            handshake
                .iter_mut()
                .for_each(|it| it.until = it.until.after(waited));
        }
        if admission == Admission::PeersOnly || self.stopped.load(Ordering::Relaxed) {
            match admission {
                Admission::PeersOnly => self.report(
                    peer,
                    Reason::ProcessLimit,
                    "no file descriptor is left for clients",
                ),
                Admission::All => self.report(peer, Reason::Dismissed, "its acceptor is stopped"),
            }
            return None;
        }
        let Some(mut new) = self.machine(protocol, peer) else {
            self.log_not_implemented(protocol, peer);
            return None;
        };
        if wire.socket().is_some_and(Socket::is_proved) {
            new.machine.admit_member();
        }
        let is_held = !*self.context.serves.borrow();
        let served = self.served(protocol == Protocol::Core, &handshakes).await;
        // The hold can be longer than `handshake-timeout`.
        let handshake = if is_held { self.handshake() } else { handshake };
        match served {
            ServedBy::ThisBroker => Some(self.connection(wire, new, read, origin, handshake)),
            ServedBy::Other(topology) => {
                let (mut wire, mut read) = (wire, read);
                if let (Protocol::Core | Protocol::HornetQ, Wire::Plain(socket)) =
                    (protocol, &mut wire)
                {
                    if Box::pin(self.relay(socket, peer, &mut read, &topology, &handshakes)).await {
                        return None;
                    }
                    // This broker may have taken over while it looked for the active one.
                    if *self.context.serves.borrow() {
                        return Some(self.connection(wire, new, read, origin, self.handshake()));
                    }
                }
                let topology = self.shown_topology(protocol, peer.ip(), topology);
                Box::pin(self.redirect((wire, peer), new.machine, topology, read)).await;
                None
            }
        }
    }

    /// The id and state machine for a new connection; `None` if the acceptor has no factory for the protocol.
    fn machine(&self, protocol: Protocol, peer: SocketAddr) -> Option<NewMachine> {
        let served = self.options.protocols.iter();
        let machine = served
            .filter(|served| served.protocol == protocol)
            .find_map(|served| served.machine.as_ref())?;
        let checker = self.scram_checker(protocol).unwrap_or(&self.login);
        let mut methods = checker.methods();
        if let (Protocol::Amqp, Some(gssapi)) = (protocol, &self.gssapi) {
            methods = methods.iter().chain([gssapi]).cloned().collect();
        }
        let exchanges = (!methods.is_empty()).then(|| Exchanges::new(checker));
        if let Some(exchanges) = &exchanges {
            methods = methods.iter().map(|it| exchanges.observe(it)).collect();
        }
        let id = self.context.connection_id();
        let opening = Opening {
            id,
            peer,
            seed: entropy::seed().unwrap_or(id.0),
            now: self.context.clock.now(),
            node_id: self.context.node_id.get().cloned().unwrap_or_default(),
            methods,
        };
        let mut machine = machine(&opening);
        let may_reauthenticate = protocol == Protocol::Mqtt && !opening.methods.is_empty();
        if may_reauthenticate || matches!(protocol, Protocol::Core | Protocol::HornetQ) {
            machine.guard_passwords(self.context.throttle.guard(peer.ip()));
        }
        Some(NewMachine {
            id,
            protocol,
            machine,
            exchanges,
        })
    }

    /// The realm of SCRAM logins, if it is not that of other logins.
    fn scram_checker(&self, protocol: Protocol) -> Option<&Arc<LoginChecker>> {
        let scram = self.options.scram.as_ref().and_then(|it| it.desk.as_ref());
        scram.filter(|_| protocol == Protocol::Amqp)
    }

    fn connection(
        &self,
        wire: Wire,
        new: NewMachine,
        read: BytesMut,
        origin: Origin,
        handshake: Option<Handshake>,
    ) -> Box<Connection> {
        let NewMachine {
            id,
            protocol,
            mut machine,
            exchanges,
        } = new;
        for event in self.context.turn.topology_events() {
            // A machine writes nothing before its first input.
            machine.event(self.context.clock.now(), event, &mut Outbound::default());
        }
        if let Some((router, routing)) = self.options.router().zip(self.context.routing.get()) {
            let source = Source {
                address: origin.peer,
                sni_host: wire.socket().and_then(Socket::sni_host).map(str::to_owned),
            };
            machine = (routing.0)(router, source, machine);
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
            handshake,
        };
        let mut connection = Connection::begin(context, id, wire, machine, read, facts, entrance);
        connection.set_exchanges(exchanges);
        connection
    }
}

/// Completes shortly after the acceptor closes. A client that has just connected can meanwhile show its protocol, and then gets
/// a proper refusal.
async fn closed_with_grace(closing: &CancellationToken) {
    const GRACE: Duration = Duration::from_millis(500);
    closing.cancelled().await;
    tokio::time::sleep(GRACE).await;
}

async fn sleep_until(moment: Option<tokio::time::Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

/// Errors of accept(2) that concern one client only.
#[doc(hidden)]
pub fn is_clients_fault(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(
        error.kind(),
        ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted
    )
}
