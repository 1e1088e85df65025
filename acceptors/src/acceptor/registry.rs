// SPDX-License-Identifier: Apache-2.0
//! All acceptors of a broker. They open and close together, or one at a time on an operator's request.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::Acceptor;
use super::relay::Relays;
use crate::acceptor::options::AcceptorOptions;
use crate::connection::SharedContext;
use crate::logging::lines::{self, Line};

/// All acceptors of a broker.
#[derive(Debug)]
pub struct Acceptors {
    all: Vec<Arc<Acceptor>>,
    open: Vec<Open>,
    is_open: bool,
    closing: Closing,
}

/// What clients are told through when the doors close; made anew when they open.
#[derive(Clone, Debug, Default)]
pub(super) struct Closing {
    /// Cancelled at once: clients that have not said yet what they speak.
    pub silent: CancellationToken,
    /// Cancelled when clients have had their time to leave.
    pub hurry: CancellationToken,
}

/// A socket that accepts clients.
#[derive(Debug)]
struct Open {
    name: String,
    address: SocketAddr,
    closing: CancellationToken,
    accepting: JoinHandle<()>,
}

/// Sockets that do not accept anybody yet.
type Bound = Vec<(TcpListener, SocketAddr)>;

impl Closing {
    /// Also cancelled by itself.
    fn of_one(&self) -> Self {
        Self {
            silent: self.silent.child_token(),
            hurry: self.hurry.child_token(),
        }
    }

    fn hurry_after(&self, grace: Duration) {
        let hurry = self.hurry.clone();
        tokio::spawn(async move {
            tokio::time::sleep(grace).await;
            hurry.cancel();
        });
    }
}

impl Acceptors {
    /// Acceptors that are closed. Their connections are counted by `connections`.
    pub fn new(
        options: Vec<AcceptorOptions>,
        context: &Arc<SharedContext>,
        connections: &TaskTracker,
    ) -> Self {
        let ports = Relays::core_ports(options.iter());
        let acceptor = |options| Acceptor::closed(options, &ports, context, connections);
        Self {
            all: options.into_iter().map(acceptor).collect(),
            open: Vec::new(),
            is_open: false,
            closing: Closing::default(),
        }
    }

    /// One more, which opens if the others are open. Says what it has done.
    ///
    /// # Errors
    /// It cannot be bound. The line says why.
    pub fn add(
        &mut self,
        options: AcceptorOptions,
        context: &Arc<SharedContext>,
        connections: &TaskTracker,
    ) -> Result<Vec<Line>, Line> {
        let (name, lock) = (options.name.clone(), options.lock.clone());
        let ports = Relays::core_ports(self.all.iter().map(|it| &it.options).chain([&options]));
        let acceptor = Acceptor::closed(options, &ports, context, connections);
        acceptor.stopped.store(lock.is_some(), Ordering::Relaxed);
        self.all.push(acceptor);
        match lock {
            Some(lock) => Ok(vec![lines::acceptor_waits(&name, &lock)]),
            None if self.is_open => self.start(&name),
            None => Ok(Vec::new()),
        }
    }

    /// Closes one for good, and cuts off whoever has come through it. Says what it has done.
    pub async fn remove(&mut self, name: &str) -> Option<Line> {
        let place = self.all.iter().position(|it| it.options.name == name)?;
        let acceptor = self.all.remove(place);
        let closing = acceptor.closing.lock().clone();
        closing.silent.cancel();
        self.shut(name).await;
        closing.hurry.cancel();
        Some(lines::acceptor_removed(name))
    }

    /// Nobody can come to it any more: its port is free.
    async fn shut(&mut self, name: &str) {
        for open in self.open.extract_if(.., |open| open.name == name) {
            open.closing.cancel();
            // That it has panicked was said.
            let _ = open.accepting.await;
        }
    }

    /// Binds all of them, which are closed, then starts to accept at all of them. Says what it has done.
    ///
    /// # Errors
    /// One cannot be bound: then none is open. The line says which and why.
    pub fn open(&mut self) -> Result<Vec<Line>, Line> {
        let mut lines = Vec::new();
        let mut bound = Vec::new();
        // Whoever needs a lock opens with that.
        for acceptor in self.all.iter().filter(|it| it.options.lock.is_none()) {
            bound.push((Arc::clone(acceptor), acceptor.bind(&mut lines)?));
        }
        // Whoever serves now knows of none that was stopped.
        for acceptor in &self.all {
            let waits = acceptor.options.lock.is_some();
            acceptor.stopped.store(waits, Ordering::Relaxed);
        }
        self.closing = Closing::default();
        self.is_open = true;
        for (acceptor, listeners) in bound {
            self.accept(&acceptor, listeners);
        }
        Ok(lines)
    }

    /// Starts one of them again. Says what it has done.
    ///
    /// # Errors
    /// It cannot be bound. The line says why.
    pub fn start(&mut self, name: &str) -> Result<Vec<Line>, Line> {
        let mut lines = Vec::new();
        let Some(acceptor) = self.named(name) else {
            return Ok(lines);
        };
        if self.closing.silent.is_cancelled() {
            // All doors are closing.
            return Ok(lines);
        }
        if !self.open.iter().any(|open| open.name == name) {
            let bound = acceptor.bind(&mut lines)?;
            self.accept(&acceptor, bound);
        } else if acceptor.stopped.load(Ordering::Relaxed) {
            lines.push(lines::acceptor_started(name));
        }
        acceptor.stopped.store(false, Ordering::Relaxed);
        Ok(lines)
    }

    /// Stops one of them: its clients are cut off after `grace`, and nobody comes through it any more. Says what it has done.
    pub async fn stop(&mut self, name: &str, grace: Duration) -> Option<Line> {
        let acceptor = self.named(name)?;
        if acceptor.stopped.swap(true, Ordering::Relaxed) {
            return None;
        }
        let closing = std::mem::replace(&mut *acceptor.closing.lock(), self.closing.of_one());
        closing.silent.cancel();
        closing.hurry_after(grace);
        // A peer that is refused would take this broker for dead: then the socket stays, and clients are turned away.
        if !acceptor.context.peers.may_come() {
            self.shut(name).await;
        }
        Some(lines::acceptor_stopped(name))
    }

    /// Which of them are open while this lock is held.
    pub fn behind(&self, lock: &str) -> Vec<String> {
        let all = self.all.iter().map(|acceptor| &acceptor.options);
        let behind = all.filter(|it| it.lock.as_deref() == Some(lock));
        behind.map(|it| it.name.clone()).collect()
    }

    fn named(&self, name: &str) -> Option<Arc<Acceptor>> {
        let mut all = self.all.iter();
        all.find(|acceptor| acceptor.options.name == name).cloned()
    }

    fn accept(&mut self, acceptor: &Arc<Acceptor>, listeners: Bound) {
        *acceptor.closing.lock() = self.closing.of_one();
        for (listener, address) in listeners {
            let closing = CancellationToken::new();
            let accepting = Arc::clone(acceptor).accept(listener, closing.clone());
            self.open.push(Open {
                name: acceptor.options.name.clone(),
                address,
                closing,
                accepting: tokio::spawn(accepting),
            });
        }
    }

    /// Whether they are open.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Accepts nobody any more: afterwards nobody can come. Connections go on.
    pub async fn close(&mut self) {
        self.closing.silent.cancel();
        self.is_open = false;
        for open in &self.open {
            open.closing.cancel();
        }
        for open in self.open.drain(..) {
            // That it has panicked was said.
            let _ = open.accepting.await;
        }
    }

    /// Cuts off whoever is still connected after `grace`: a client that does not read does not hear that it is to go.
    pub fn hurry_after(&self, grace: Duration) {
        self.closing.hurry_after(grace);
    }

    /// Where clients are accepted now: acceptor name and address.
    pub fn addresses(&self) -> Vec<(String, SocketAddr)> {
        let named = |open: &Open| (open.name.clone(), open.address);
        self.open.iter().map(named).collect()
    }
}

impl Acceptor {
    /// One that nobody has come through yet.
    fn closed(
        options: AcceptorOptions,
        core_ports: &Arc<[u16]>,
        context: &Arc<SharedContext>,
        connections: &TaskTracker,
    ) -> Arc<Self> {
        let own = options.login.as_ref().and_then(|it| it.desk.as_ref());
        let login = own.unwrap_or(&context.login);
        Arc::new(Self {
            spoken: options.protocols.iter().map(|it| it.protocol).collect(),
            login: Arc::clone(login),
            options,
            context: Arc::clone(context),
            connections: connections.clone(),
            connected: AtomicUsize::new(0),
            stopped: AtomicBool::new(false),
            closing: Mutex::default(),
            relays: Relays::new(Arc::clone(core_ports)),
        })
    }

    /// Listens wherever it is to, if it is not to stay closed. Adds what is to be said about it.
    fn bind(&self, lines: &mut Vec<Line>) -> Result<Bound, Line> {
        let options = &self.options;
        if let Some(why) = &options.closed_reason {
            let text = format!("acceptor {} stays closed: {why}", options.name);
            lines.push(Line::server_warn(text));
            return Ok(Vec::new());
        }
        let mut bound = Vec::new();
        for host in &options.hosts {
            let listeners = bind(options, host)
                .map_err(|error| lines::not_listening(&options.name, host, options.port, &error))?;
            let port = listeners[0].1.port();
            lines.push(lines::listening(host, port, &self.words()));
            bound.extend(listeners);
        }
        Ok(bound)
    }
}

/// Listens at every address of `host`; an address family the machine does not have is left out if another is there.
fn bind(options: &AcceptorOptions, host: &str) -> io::Result<Bound> {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let mut port = options.port;
    let mut bound = Bound::new();
    let mut missing = None;
    for mut address in (bare, port).to_socket_addrs()? {
        address.set_port(port);
        if bound.iter().any(|(_, known)| *known == address) {
            continue;
        }
        match listen(options, address) {
            Ok((listener, address)) => {
                port = address.port();
                bound.push((listener, address));
            }
            Err(error) if is_missing_family(&error) => missing = Some(error),
            Err(error) => return Err(error),
        }
    }
    match missing {
        Some(error) if bound.is_empty() => Err(error),
        _ if bound.is_empty() => Err(io::Error::other("the name has no address")),
        _ => Ok(bound),
    }
}

fn is_missing_family(error: &io::Error) -> bool {
    use rustix::io::Errno;
    error.kind() == io::ErrorKind::AddrNotAvailable
        || error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error())
}

fn listen(options: &AcceptorOptions, address: SocketAddr) -> io::Result<(TcpListener, SocketAddr)> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    if address.is_ipv6() {
        // `::` takes IPv4 clients too, as in Java, unless the acceptor has an IPv4 host of its own.
        let other = |host: &String| host.contains('.') || host == "localhost";
        socket.set_only_v6(options.hosts.iter().any(other))?;
    }
    // Accepted sockets inherit both.
    if let Some(size) = options.send_buffer {
        socket.set_send_buffer_size(size)?;
    }
    if let Some(size) = options.receive_buffer {
        socket.set_recv_buffer_size(size)?;
    }
    socket.bind(&address.into())?;
    socket.listen(i32::try_from(options.backlog).unwrap_or(i32::MAX))?;
    let listener = TcpListener::from_std(socket.into())?;
    let address = listener.local_addr()?;
    Ok((listener, address))
}
