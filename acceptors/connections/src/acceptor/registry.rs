// SPDX-License-Identifier: Apache-2.0
//! All acceptors of a broker. They open and close together, or one at a time on an operator's request.

mod passive;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use hind_logging::catalogue::acceptors;
use hind_logging::line::Line;
use hind_logging::lines;
use hind_model::security::certificate::ServerCertificate;
use hind_web::status::{self, AcceptorState};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::Acceptor;
use super::binding::{Bound, bind, start_lookups};
use super::peer_probe::PeerProbe;
use super::relay::Relays;
use crate::acceptor::options::AcceptorOptions;
use crate::connection::SharedContext;
use crate::login::LoginChecker;
use crate::socket::start_queue::StartQueue;
#[doc(hidden)]
pub use passive::ActiveAt;
use passive::Passive;

/// All acceptors of a broker.
#[derive(Debug)]
pub struct Acceptors {
    all: Vec<Arc<Acceptor>>,
    open: Vec<Listener>,
    is_open: bool,
    closing: Closing,
    passive: Passive,
}

/// The tokens that end connections when their acceptor closes. They are replaced when it opens.
#[derive(Clone, Debug, Default)]
pub(super) struct Closing {
    /// Cancelled at once. Ends the connections whose protocol is not yet detected.
    pub handshakes: CancellationToken,
    /// Cancelled after the grace period. Ends all connections.
    pub disconnect: CancellationToken,
}

/// A listening socket and its accept task.
#[derive(Debug)]
struct Listener {
    name: String,
    address: SocketAddr,
    closing: CancellationToken,
    accepting: JoinHandle<()>,
}

/// Why an acceptor cannot listen at one of its hosts.
struct BindFailure<'a> {
    host: &'a str,
    error: io::Error,
}

impl BindFailure<'_> {
    fn line(&self, acceptor: &AcceptorOptions) -> Line {
        lines::not_listening(&acceptor.name, self.host, acceptor.port, &self.error)
    }
}

impl Closing {
    /// Tokens for one acceptor, which are also cancelled with these.
    fn child(&self) -> Self {
        Self {
            handshakes: self.handshakes.child_token(),
            disconnect: self.disconnect.child_token(),
        }
    }

    fn disconnect_after(&self, grace: Duration) {
        let disconnect = self.disconnect.clone();
        tokio::spawn(async move {
            tokio::time::sleep(grace).await;
            disconnect.cancel();
        });
    }
}

impl Acceptors {
    /// Creates the acceptors, closed. `connections` tracks the tasks of their connections.
    pub fn new(
        options: Vec<AcceptorOptions>,
        context: &Arc<SharedContext>,
        connections: &TaskTracker,
    ) -> Self {
        let ports = PeerProbe::core_ports(options.iter());
        let acceptor = |options| Acceptor::closed(options, &ports, context, connections);
        Self {
            all: options.into_iter().map(acceptor).collect(),
            open: Vec::new(),
            is_open: false,
            closing: Closing::default(),
            passive: Passive::default(),
        }
    }

    /// Adds an acceptor, and opens it if the others are open. Returns the lines to log.
    ///
    /// # Errors
    /// The line to log if it cannot be bound.
    pub fn add(
        &mut self,
        options: AcceptorOptions,
        context: &Arc<SharedContext>,
        connections: &TaskTracker,
    ) -> Result<Vec<Line>, Line> {
        let (name, lock) = (options.name.clone(), options.lock.clone());
        let ports = PeerProbe::core_ports(self.all.iter().map(|it| &it.options).chain([&options]));
        let acceptor = Acceptor::closed(options, &ports, context, connections);
        acceptor.stopped.store(lock.is_some(), Ordering::Relaxed);
        self.all.push(acceptor);
        match lock {
            Some(lock) => Ok(vec![lines::acceptor_waits(&name, &lock)]),
            None if self.is_open => self.start(&name),
            None => Ok(Vec::new()),
        }
    }

    /// Removes an acceptor and disconnects its clients. Returns the line to log.
    pub async fn remove(&mut self, name: &str) -> Option<Line> {
        let index = self.all.iter().position(|it| it.options.name == name)?;
        let acceptor = self.all.remove(index);
        let closing = acceptor.closing.lock().clone();
        closing.handshakes.cancel();
        self.close_listeners(name).await;
        closing.disconnect.cancel();
        Some(lines::acceptor_removed(name))
    }

    /// Closes the listening sockets of an acceptor, and waits until its port is free.
    async fn close_listeners(&mut self, name: &str) {
        for open in self.open.extract_if(.., |open| open.name == name) {
            open.closing.cancel();
            // The panic hook has reported any panic.
            let _ = open.accepting.await;
        }
    }

    /// Binds all acceptors that do not listen yet, and then starts to accept on them. Returns the lines to log.
    ///
    /// # Errors
    /// The line to log if one cannot be bound. None has been opened then.
    pub fn open(&mut self) -> Result<Vec<Line>, Line> {
        let mut lines = Vec::new();
        let mut bound = Vec::new();
        // An acceptor with a lock coordinator opens when that gets its lock.
        for acceptor in self.all.iter().filter(|it| it.options.lock.is_none()) {
            if !self.listens(&acceptor.options.name) {
                let listeners = acceptor.bind(&mut lines);
                let listeners = listeners.map_err(|it| it.line(&acceptor.options))?;
                bound.push((Arc::clone(acceptor), listeners));
            }
        }
        self.begin();
        for (acceptor, listeners) in bound {
            self.accept(&acceptor, listeners);
        }
        lines.extend(self.passive.end());
        Ok(lines)
    }

    /// Marks the acceptors as open, unless they are.
    fn begin(&mut self) {
        if std::mem::replace(&mut self.is_open, true) {
            return;
        }
        // A stop by management does not outlast an activation.
        for acceptor in &self.all {
            let waits = acceptor.options.lock.is_some();
            acceptor.stopped.store(waits, Ordering::Relaxed);
        }
        self.closing = Closing::default();
    }

    fn listens(&self, name: &str) -> bool {
        self.open.iter().any(|open| open.name == name)
    }

    /// Starts a stopped acceptor. Returns the lines to log.
    ///
    /// # Errors
    /// The line to log if it cannot be bound.
    pub fn start(&mut self, name: &str) -> Result<Vec<Line>, Line> {
        let mut lines = Vec::new();
        let Some(acceptor) = self.named(name) else {
            return Ok(lines);
        };
        if self.closing.handshakes.is_cancelled() {
            // All acceptors are closing.
            return Ok(lines);
        }
        if !self.listens(name) {
            let bound = acceptor.bind(&mut lines);
            let bound = bound.map_err(|it| it.line(&acceptor.options))?;
            self.accept(&acceptor, bound);
        } else if acceptor.stopped.load(Ordering::Relaxed) {
            lines.push(lines::acceptor_started(name));
        }
        acceptor.stopped.store(false, Ordering::Relaxed);
        Ok(lines)
    }

    /// Stops an acceptor: it admits no more clients, and disconnects its clients after `grace`. Returns the line to log.
    pub async fn stop(&mut self, name: &str, grace: Duration) -> Option<Line> {
        let acceptor = self.named(name)?;
        if acceptor.stopped.swap(true, Ordering::Relaxed) {
            return None;
        }
        let closing = std::mem::replace(&mut *acceptor.closing.lock(), self.closing.child());
        closing.handshakes.cancel();
        closing.disconnect_after(grace);
        // A peer takes a refused connection for a dead broker, so in a pair the socket stays open and only clients are
        // refused.
        if !acceptor.context.peers.is_configured() {
            self.close_listeners(name).await;
        }
        Some(lines::acceptor_stopped(name))
    }

    /// The names of the acceptors that this lock coordinator opens and closes.
    pub fn coordinated_by(&self, lock: &str) -> Vec<String> {
        let all = self.all.iter().map(|acceptor| &acceptor.options);
        let coordinated = all.filter(|it| it.lock.as_deref() == Some(lock));
        coordinated.map(|it| it.name.clone()).collect()
    }

    /// The keys of an acceptor that uses TLS.
    #[doc(hidden)]
    pub fn keys_of(&self, name: &str) -> Option<Arc<hind_tls::Server>> {
        self.named(name)?.options.tls.clone()
    }

    /// The certificate of each acceptor that uses TLS.
    #[doc(hidden)]
    pub fn certificates(&self) -> Vec<ServerCertificate> {
        let all = self.all.iter().map(|it| &it.options);
        Vec::from_iter(all.filter_map(|it| it.tls.as_ref()?.certificate(&it.name)))
    }

    /// The login checker of each acceptor.
    #[doc(hidden)]
    pub fn login_checkers(&self) -> impl Iterator<Item = &Arc<LoginChecker>> {
        self.all.iter().map(|acceptor| &acceptor.login)
    }

    fn named(&self, name: &str) -> Option<Arc<Acceptor>> {
        let mut all = self.all.iter();
        all.find(|acceptor| acceptor.options.name == name).cloned()
    }

    fn accept(&mut self, acceptor: &Arc<Acceptor>, listeners: Bound) {
        *acceptor.closing.lock() = self.closing.child();
        for (listener, address) in listeners {
            let closing = CancellationToken::new();
            let accepting = Arc::clone(acceptor).accept(listener, closing.clone());
            self.open.push(Listener {
                name: acceptor.options.name.clone(),
                address,
                closing,
                accepting: tokio::spawn(accepting),
            });
        }
    }

    /// Whether the acceptors have been opened, and not closed since. Those of a passive broker need not listen.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Closes all listening sockets. Established connections continue.
    pub async fn close(&mut self) {
        self.closing.handshakes.cancel();
        self.is_open = false;
        for open in &self.open {
            open.closing.cancel();
        }
        for open in self.open.drain(..) {
            // The panic hook has reported any panic.
            let _ = open.accepting.await;
        }
    }

    /// Disconnects the remaining clients after `grace`. A client that does not read would never see the broker's close frame.
    pub fn disconnect_after(&self, grace: Duration) {
        self.closing.disconnect_after(grace);
    }

    /// Each acceptor, and whether it takes clients.
    #[doc(hidden)]
    pub fn states(&self) -> Vec<status::Acceptor> {
        let with_state = |acceptor: &Arc<Acceptor>| {
            let options = &acceptor.options;
            let listens = self.listens(&options.name);
            let state = match acceptor.stopped.load(Ordering::Relaxed) {
                false if listens => AcceptorState::Open,
                false if self.passive.closes(options) => AcceptorState::Inactive,
                true if options.lock.is_some() => AcceptorState::Inactive,
                _ => AcceptorState::Down,
            };
            let name = options.name.as_str().into();
            status::Acceptor { name, state }
        };
        self.all.iter().map(with_state).collect()
    }

    /// Where clients are accepted now: acceptor name and address.
    pub fn addresses(&self) -> Vec<(String, SocketAddr)> {
        let named = |open: &Listener| (open.name.clone(), open.address);
        self.open.iter().map(named).collect()
    }
}

impl Acceptor {
    /// An acceptor that is not bound yet.
    fn closed(
        options: AcceptorOptions,
        core_ports: &Arc<[u16]>,
        context: &Arc<SharedContext>,
        connections: &TaskTracker,
    ) -> Arc<Self> {
        start_lookups(&options);
        let own = options.login.as_ref().and_then(|it| it.desk.as_ref());
        let login = own.unwrap_or(&context.login);
        Arc::new(Self {
            protocols: options.protocols.iter().map(|it| it.protocol).collect(),
            login: Arc::clone(login),
            gssapi: options
                .kerberos_scope()
                .and_then(|it| context.login.gssapi(it)),
            starts: StartQueue::new(options.tls.is_some()),
            attempts: super::attempts::Attempts::of(&options),
            options,
            context: Arc::clone(context),
            connections: connections.clone(),
            connected: AtomicUsize::new(0),
            stopped: AtomicBool::new(false),
            closing: Mutex::default(),
            peer_probe: PeerProbe::new(Arc::clone(core_ports)),
            relays: Relays::new(),
        })
    }

    /// Listens on each of its hosts, unless it has a `closed_reason`. Appends the lines to log.
    fn bind(&self, lines: &mut Vec<Line>) -> Result<Bound, BindFailure<'_>> {
        lines.extend(self.missing_gssapi_line());
        let options = &self.options;
        if let Some(why) = &options.closed_reason {
            let text = format!("Acceptor {} is not started: {why}", options.name);
            lines.push(acceptors::NOT_STARTED.line(text));
            return Ok(Vec::new());
        }
        let mut bound = Vec::new();
        for host in &options.hosts {
            let listeners = bind(options, host).map_err(|error| BindFailure { host, error })?;
            let port = listeners[0].1.port();
            lines.push(lines::listening(host, port, &self.protocol_names()));
            bound.extend(listeners);
        }
        Ok(bound)
    }
}
