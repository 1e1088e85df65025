// SPDX-License-Identifier: Apache-2.0
//! Connections between brokers: the replication links of a pair, which use the acceptors' ports, and cluster connections.

pub mod cluster;
#[doc(hidden)]
pub mod cluster_search;
mod dial;
pub mod discovery;
mod link;
mod links;
mod network_check;
pub mod options;
mod probe;
mod resolved;

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::BytesMut;
use hind_config::broker::network_check::NetworkCheck;
use hind_ha::input::Input;
use hind_ha::peer::codec::{Greeting, VERSION, answer, other_version};
use hind_ha::peer::{Hello, LinkId, Loss, PeerEvent, PeerRole};
use hind_logging::catalogue::peers;
use hind_logging::quota::Quota;
use hind_logging::quota::warn_of_cut;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::connector::dialer::Dialer;
use crate::connector::lookup;
use crate::login_throttle::SharedThrottle;
use crate::peer::options::{Dials, PeerOptions};
use crate::runtime::peer_queue::{Check, PeerQueue};
use crate::runtime::turn::Turn;
use crate::socket::Socket;
use links::{Introduction, Links};
use probe::Prober;
use resolved::Resolved;

/// The time limit for a peer's greeting, for a connection attempt, and for the last output of a closed link.
const TIMEOUT: Duration = Duration::from_millis(500);

/// The replication links of a broker, incoming and outgoing.
#[derive(Debug, Default)]
pub struct Peers {
    options: Option<PeerOptions>,
    dialer: Dialer,
    prober: Arc<Prober>,
    network_check: Option<NetworkCheck>,
    queue: Arc<PeerQueue>,
    next: AtomicU64,
    /// The discovered addresses that a link is kept to.
    found: Mutex<BTreeSet<String>>,
    /// The brokers that announced themselves most recently. They know of this one by now.
    recent_names: Mutex<VecDeque<String>>,
    newcomer: Arc<Notify>,
    broadcast_name: OnceLock<String>,
    #[doc(hidden)]
    pub broadcasts: discovery::Broadcasts,
    resolved: Resolved,
    links: Links,
    /// The broker has recovered its journal, and serves no clients.
    is_passive: watch::Sender<bool>,
    backup_requests: OnceLock<mpsc::Sender<(Socket, BytesMut)>>,
    turn: OnceLock<Weak<Turn>>,
    /// Cancelled when the broker has withdrawn.
    dialing: CancellationToken,
    /// The rate limit for warnings that a remote host can cause.
    quota: Quota,
    /// Throttles guesses of the cluster password.
    #[doc(hidden)]
    pub throttle: Arc<SharedThrottle>,
}

impl Peers {
    /// Without `options` the broker belongs to no replicated pair, and refuses every link.
    pub fn new(options: Option<PeerOptions>, dialer: Dialer) -> Self {
        Self {
            options,
            prober: Arc::new(Prober::new(dialer.resolver().clone())),
            dialer,
            ..Self::default()
        }
    }

    /// How this broker reaches others.
    #[doc(hidden)]
    pub fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    /// The name in this broker's announcements, which is unique to this run.
    #[doc(hidden)]
    pub fn broadcast_name(&self) -> &str {
        self.broadcast_name.get_or_init(discovery::broadcast_name)
    }

    /// The queue that takes the node's requests for these links.
    pub fn queue(&self) -> &Arc<PeerQueue> {
        &self.queue
    }

    /// The connections that ask for a colocated backup, each with the bytes received so far. Only the first caller gets them.
    #[doc(hidden)]
    pub fn backup_requests(&self) -> mpsc::Receiver<(Socket, BytesMut)> {
        const WAITING_MAX: usize = 64;
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.backup_requests.get_or_init(|| sender);
        receiver
    }

    /// Closes the connection if this broker hosts no backups, or too many requests are waiting.
    pub(crate) fn pass_backup_request(&self, socket: Socket, read: BytesMut) {
        if let Some(requests) = self.backup_requests.get() {
            let _ = requests.try_send((socket, read));
        }
    }

    /// Whether the broker belongs to a replicated pair.
    pub fn is_configured(&self) -> bool {
        self.options.is_some()
    }

    /// Starts to keep a link to every configured peer. The events of all links go to `turn`.
    pub fn start(self: &Arc<Self>, turn: &Arc<Turn>) {
        // Once in the life of a broker.
        let _ = self.turn.set(Arc::downgrade(turn));
        tokio::spawn(Arc::clone(self).run_checks(self.queue.checks()));
        for address in self.options.iter().flat_map(|options| &options.dial) {
            self.dial(address, CancellationToken::new());
        }
        self.discover();
        lookup::announce(&self.dialer);
    }

    /// Keeps a link to the broker at this address, until `lost` is cancelled.
    fn dial(self: &Arc<Self>, address: &str, lost: CancellationToken) {
        tokio::spawn(dial::maintain(Arc::clone(self), address.to_owned(), lost));
    }

    /// The configured and the discovered addresses of other brokers (`host:port`).
    #[doc(hidden)]
    pub fn addresses(&self) -> Vec<String> {
        let mut all = self.resolved.addresses();
        all.extend(self.found.lock().iter().cloned());
        all.extend(self.options.iter().flat_map(|it| &it.dial).cloned());
        all
    }

    /// Whether the broker connects to those that it discovers.
    fn dials_discovered(&self) -> bool {
        let options = self.options.as_ref();
        options.is_some_and(|options| !matches!(options.dials, Dials::Nobody | Dials::Only))
    }

    /// The broker has become passive, or serves clients.
    #[doc(hidden)]
    pub fn set_passive(&self, is_passive: bool) {
        self.is_passive.send_replace(is_passive);
    }

    /// Makes no further link in this run. Open links stay until the node closes them.
    #[doc(hidden)]
    pub fn stop_dialing(&self) {
        self.dialing.cancel();
    }

    /// Ends the back-off at every address: one may lead to another broker now.
    pub(crate) fn redial(&self) {
        self.links.redial();
    }

    /// Whether a link is open to a broker on this host that announces `address`.
    #[doc(hidden)]
    pub fn has_local_link_to(&self, address: &str) -> bool {
        self.links.any(|it| it.is_local && *it.address == *address)
    }

    /// Starts the broadcasts, and the discovery of peers.
    fn discover(self: &Arc<Self>) {
        let Some(options) = &self.options else {
            return;
        };
        let me = self.broadcast_name().to_owned();
        for group in &options.announce {
            let newcomer = Arc::clone(&self.newcomer);
            self.broadcasts.spawn(group.clone(), me.clone(), newcomer);
        }
        if let Some(group) = &options.discover {
            let peers = Arc::clone(self);
            let found = move |name: &str, address: String| peers.found(name, &address);
            tokio::spawn(discovery::listen(group.clone(), me, found));
        }
    }

    /// Handles an announcement from the discovery group.
    fn found(self: &Arc<Self>, name: &str, address: &str) {
        /// Bounds the memory and connections that a flood of announcements can cause.
        const FOUND_MAX: usize = 64;
        self.dialer.note_discovered(address);
        let mut recent_names = self.recent_names.lock();
        if !recent_names.iter().any(|known| known == name) {
            recent_names.truncate(FOUND_MAX - 1);
            recent_names.push_front(name.to_owned());
            // It has just come up, and would wait for the next announcement.
            self.newcomer.notify_one();
        }
        drop(recent_names);
        if !self.dials_discovered() {
            return;
        }
        let mut found = self.found.lock();
        if found.len() >= FOUND_MAX && !found.contains(address) {
            warn_of_cut("discovered brokers", FOUND_MAX);
        } else if found.insert(address.to_owned()) {
            self.dial(address, CancellationToken::new());
        }
    }

    /// Runs each check in a task of its own.
    async fn run_checks(self: Arc<Self>, mut checks: mpsc::UnboundedReceiver<Check>) {
        while let Some(check) = checks.recv().await {
            let peers = Arc::clone(&self);
            match check {
                Check::Network(link) => tokio::spawn(peers.check_network(link)),
                Check::Probe(link, address) => tokio::spawn(peers.probe(link, address)),
            };
        }
    }

    /// Resolves, while the link is up, the addresses that a failover will need.
    fn prepare_for_loss(&self, link: LinkId, hello: &Hello) {
        self.links.introduced(link, hello);
        self.prober
            .announced(link, &hello.address, hello.role == PeerRole::Active);
        for voter in &hello.electorate.seats {
            self.dialer.resolver().prefetch(voter);
        }
    }

    /// Reports whether the peer of a closed link is proven dead.
    async fn probe(self: Arc<Self>, link: LinkId, address: Arc<str>) {
        let refused = self.prober.is_refused(link, &address).await;
        self.notify(link, PeerEvent::Probed { refused });
    }

    /// Serves an incoming link until it ends. `read` holds the bytes received so far.
    pub async fn admit(self: Arc<Self>, mut socket: Socket, mut read: BytesMut) {
        let greeting = tokio::time::timeout(TIMEOUT, greeting(&mut socket, &mut read)).await;
        let Ok(Some(greeting)) = greeting else {
            if let Some(version) = other_version(&read) {
                self.warn_of_version(&socket.remote(), version);
                // The answer carries this broker's version, so that the other one can log the mismatch too.
                if socket.write_all(&answer(false)).await.is_ok() {
                    let _ = socket.flush().await;
                }
            }
            return;
        };
        let Some(options) = (self.options.as_ref()).filter(|it| it.dials != Dials::Only) else {
            // This broker belongs to no replicated pair, or chooses its peer itself.
            return;
        };
        let remote = socket.tcp().peer_addr();
        if remote.is_ok_and(|remote| self.links.claim_own(remote)) {
            return;
        }
        let (sent, is_right) = (
            (&*greeting.user, &*greeting.password),
            socket.is_proved() || options.greeting == greeting,
        );
        let welcome = self
            .throttle
            .admits_broker(socket.peer_ip(), sent, is_right);
        if !is_right && self.quota.admits("", "cluster", 1).is_some() {
            peers::PEER_CREDENTIALS_WRONG.log(format!(
                "Refused a replication connection from {} as user {:?}: wrong cluster credentials. Set the same \
                 cluster-user and cluster-password on both brokers.",
                socket.remote(), greeting.user
            ));
        }
        let mut answering = async || {
            socket.write_all(&answer(welcome)).await?;
            socket.flush().await
        };
        if answering().await.is_ok() && welcome {
            self.serve(socket, read).await;
        }
    }

    fn warn_of_version(&self, address: &str, version: u32) {
        if self.quota.admits("", "version", 1).is_some() {
            peers::VERSION_MISMATCH.log(format!(
                "The broker at {address} uses version {version} of the replication protocol, this broker version {VERSION}. \
                 They cannot form a pair; run compatible releases of Hind on both."
            ));
        }
    }

    /// Runs an authenticated link until it ends. Returns the other broker, if it has introduced itself.
    async fn serve(self: Arc<Self>, socket: Socket, read: BytesMut) -> Option<Introduction> {
        let id = LinkId(self.next.fetch_add(1, Ordering::Relaxed) + 1);
        let queue = self.queue.open(id);
        if let (Ok(local), Ok(remote)) = (socket.tcp().local_addr(), socket.tcp().peer_addr()) {
            self.links.opened(id, local, remote);
            self.prober.opened(id, remote);
        }
        self.notify(id, PeerEvent::Opened);
        let remote = socket.remote();
        let error = link::run(&self, id, socket, read, &queue).await.err();
        self.prober.closed(id);
        // The node needs no event for a link that it has closed itself.
        if self.queue.remove(id) {
            let loss = loss(error.as_ref());
            if let (Loss::Broken, Some(error)) = (loss, error)
                && self.quota.admits("", "link", 1).is_some()
            {
                peers::LINK_FAILED.log(format!(
                    "The replication connection with {remote} failed: {error}. The brokers reconnect; if this repeats, \
                     check the network between them."
                ));
            }
            self.notify(id, PeerEvent::Lost(loss));
        }
        self.links.closed(id)
    }

    fn notify(&self, link: LinkId, event: PeerEvent) {
        self.notify_all(link, [event]);
    }

    fn notify_all(&self, link: LinkId, events: impl IntoIterator<Item = PeerEvent>) {
        if let Some(turn) = self.turn.get().and_then(Weak::upgrade) {
            let events = events.into_iter();
            turn.submit_all(events.map(|event| Input::Peer(link, event)));
        }
    }
}

/// Reads the greeting that a link begins with.
#[doc(hidden)]
pub async fn greeting(socket: &mut Socket, read: &mut BytesMut) -> Option<Greeting> {
    loop {
        if let Some(greeting) = Greeting::take(read).ok()? {
            return Some(greeting);
        }
        if socket.read_buf(read).await.ok()? == 0 {
            return None;
        }
    }
}

/// Classifies the end of a link.
fn loss(error: Option<&io::Error>) -> Loss {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset};
    match error.map(io::Error::kind) {
        None | Some(ConnectionReset | ConnectionAborted | BrokenPipe) => Loss::Closed,
        Some(_) => Loss::Broken,
    }
}
