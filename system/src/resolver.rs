// SPDX-License-Identifier: Apache-2.0
//! Host name resolution for peers and arbiters, whose time limits are shorter than a slow lookup.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use std::{fmt, fs, io};

use hind_logging::catalogue::acceptors;
use hind_model::topology::host_and_port;
use parking_lot::{Condvar, Mutex};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{timeout, timeout_at};

use crate::blocking::CallQueue;

/// The age at which the next use of a name looks it up again.
const REFRESH_AGE: Duration = Duration::from_secs(1);
/// How long a caller waits for a refresh before it uses the last known addresses.
const REFRESH_WAIT: Duration = Duration::from_millis(50);
/// How long [`Resolver::resolve_some`] waits for names that have no address yet.
const FIRST_WAIT: Duration = Duration::from_secs(15);
/// Nobody waits for a lookup that has taken this long. With its defaults, glibc gives up after 10 s for each name server.
const LOOKUP_MAX: Duration = Duration::from_secs(30);
/// As [`REFRESH_WAIT`], for a caller that blocks and asks seldom.
const BLOCKING_REFRESH_WAIT: Duration = Duration::from_millis(500);
/// A lookup that takes longer is logged.
const SLOW: Duration = Duration::from_millis(500);
/// The shortest interval between two warnings about one name.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The time over which connection attempts to the addresses of one name are started.
const ATTEMPT_SPREAD: Duration = Duration::from_millis(200);
/// The most addresses of a name that are tried for one connection, and that are kept for discovery.
const CANDIDATES_MAX: usize = 16;
const ADDRESSES_MAX: usize = 1_000;
const NAMES_MAX: usize = 1024;

type Lookup = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// A cache in front of the system's resolver. Clones share it. Every `address` is `host:port`.
///
/// *Invariants*
/// - A lookup runs on a thread of its own and completes even if its caller gives up. A name has one at a time.
/// - A failed lookup keeps the last known addresses.
/// - The address that last accepted a connection comes first.
#[derive(Clone)]
pub struct Resolver {
    lookup: Arc<Lookup>,
    names: Arc<Mutex<BTreeMap<String, watch::Sender<Name>>>>,
    /// Notified under the lock of `names` when a lookup has ended.
    finished: Arc<Condvar>,
    /// Its callers log failed lookups.
    is_quiet: bool,
}

/// What is known about one host name.
#[derive(Default)]
struct Name {
    /// Their ports are meaningless.
    addresses: Vec<SocketAddr>,
    /// Why the last lookup failed.
    error: Option<String>,
    running_since: Option<Instant>,
    finished_at: Option<Instant>,
    warned_at: Option<Instant>,
}

impl Default for Resolver {
    fn default() -> Self {
        Self::with_lookup(|host| Ok((host, 0).to_socket_addrs()?.collect()))
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resolver").finish_non_exhaustive()
    }
}

impl Resolver {
    /// A resolver that calls `lookup`, which may block, instead of the system's.
    pub fn with_lookup(
        lookup: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static,
    ) -> Self {
        Self {
            lookup: Arc::new(lookup),
            names: Arc::default(),
            finished: Arc::default(),
            is_quiet: false,
        }
    }

    /// The resolver of the process for callers that log a failed lookup themselves.
    pub fn quiet() -> &'static Self {
        static QUIET: LazyLock<Resolver> = LazyLock::new(|| Resolver {
            is_quiet: true,
            ..Resolver::default()
        });
        &QUIET
    }

    /// Starts a lookup unless an address is known, so that a later connection need not wait. Returns whether one is.
    pub fn prefetch(&self, address: &str) -> bool {
        self.known(address).is_ok() || self.cached(address).is_ok()
    }

    /// The last known addresses, at least one, without waiting. Starts a refresh if they are old.
    pub fn cached(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        self.refresh(address);
        self.known(address)
    }

    /// The addresses, at least one. Waits for the whole lookup only if none is known.
    pub async fn resolve(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if let Some(mut name) = self.refresh(address) {
            let running_since = name.borrow().running_since;
            let finished = name.wait_for(|name| name.running_since.is_none());
            match running_since {
                Some(since) if self.known(address).is_ok() => {
                    drop(timeout_at((since + REFRESH_WAIT).into(), finished).await);
                }
                Some(since) => drop(timeout_at((since + LOOKUP_MAX).into(), finished).await),
                None => {}
            }
        }
        self.known(address)
    }

    /// All addresses of a name that stands for many brokers, after the lookup that is due or running.
    pub async fn resolve_all(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        if let Some(mut name) = self.refresh(address) {
            let since = name.borrow().running_since.unwrap_or_else(Instant::now);
            let finished = name.wait_for(|name| name.running_since.is_none());
            drop(timeout_at((since + LOOKUP_MAX).into(), finished).await);
        }
        self.all_known(address)
    }

    /// The result of the lookup that is due or running. It never falls back on older addresses.
    pub async fn resolve_anew(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        let asked = Instant::now();
        drop(self.resolve_all(address).await);
        self.newest(address, asked)
    }

    /// As [`Resolver::resolve_anew`], but blocks the thread for at most `limit`.
    pub fn resolve_anew_blocking(
        &self,
        address: &str,
        limit: Duration,
    ) -> io::Result<Vec<SocketAddr>> {
        let asked = Instant::now();
        self.block(address, |_, _| asked + limit.min(LOOKUP_MAX));
        self.newest(address, asked)
    }

    /// As [`Resolver::resolve`], but blocks the thread, and waits long only for the first lookup of a name.
    pub fn resolve_blocking(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        self.block(address, |name, since| match name.finished_at {
            Some(_) => since + BLOCKING_REFRESH_WAIT,
            None => since + LOOKUP_MAX,
        });
        self.all_known(address)
    }

    /// Waits for the lookup that is due or running. `deadline` gets the time at which that began.
    fn block(&self, address: &str, deadline: impl FnOnce(&Name, Instant) -> Instant) {
        let Some(name) = self.refresh(address) else {
            return;
        };
        let Some(since) = name.borrow().running_since else {
            return;
        };
        let deadline = deadline(&name.borrow(), since);
        let runs = |_: &mut _| name.borrow().running_since == Some(since);
        self.finished
            .wait_while_until(&mut self.names.lock(), runs, deadline);
    }

    /// The result of the last lookup, unless it was too old when the caller `asked`.
    fn newest(&self, address: &str, asked: Instant) -> io::Result<Vec<SocketAddr>> {
        let host = host_and_port(address).map_or(address, |it| it.0);
        let failure = self.names.lock().get(host).and_then(|name| {
            let name = name.borrow();
            match name.finished_at.is_none_or(|at| at + REFRESH_AGE <= asked) {
                true => Some(io::Error::new(
                    io::ErrorKind::TimedOut,
                    "the name lookup timed out",
                )),
                false => name.error.as_deref().map(io::Error::other),
            }
        });
        failure.map_or_else(|| self.known(address), Err)
    }

    /// Waits until `enough` of `addresses` are resolved, the other lookups have failed, or [`FIRST_WAIT`] has passed.
    pub async fn resolve_some(&self, addresses: &[String], enough: usize) {
        let unknown: Vec<_> = addresses.iter().filter(|it| !self.prefetch(it)).collect();
        let mut missing = enough.saturating_sub(addresses.len() - unknown.len());
        if missing == 0 {
            return;
        }
        let mut lookups = JoinSet::new();
        for address in unknown {
            let (resolver, address) = (self.clone(), address.clone());
            lookups.spawn(async move { resolver.resolve(&address).await.is_ok() });
        }
        let deadline = tokio::time::Instant::now() + FIRST_WAIT;
        while missing > 0
            && let Ok(Some(resolved)) = timeout_at(deadline, lookups.join_next()).await
        {
            missing -= usize::from(matches!(resolved, Ok(true)));
        }
    }

    /// Connects to the first address that accepts. Attempts overlap (RFC 8305), so a silent address hides no other.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        let candidates = self.resolve(address).await?;
        if let [only] = candidates[..] {
            return TcpStream::connect(only).await;
        }
        let delay = ATTEMPT_SPREAD / u32::try_from(candidates.len()).unwrap_or(u32::MAX);
        let mut candidates = candidates.into_iter();
        let mut attempts = JoinSet::new();
        let mut last_error = io::Error::from(io::ErrorKind::NotConnected);
        loop {
            if let Some(candidate) = candidates.next() {
                attempts.spawn(async move { (candidate, TcpStream::connect(candidate).await) });
            }
            let finished = match candidates.len() {
                0 => Ok(attempts.join_next().await),
                _ => timeout(delay, attempts.join_next()).await,
            };
            match finished {
                Ok(Some(Ok((candidate, Ok(socket))))) => {
                    self.reorder(address, |all| move_to_front(all, candidate.ip()));
                    return Ok(socket);
                }
                Ok(Some(Ok((_, Err(error))))) => last_error = error,
                Ok(None) => return Err(last_error),
                Ok(Some(Err(_))) | Err(_) => {}
            }
        }
    }

    /// Moves the first address to the end, for a caller that connects by itself and has failed.
    pub fn demote(&self, address: &str) {
        self.reorder(address, |all| all.rotate_left(all.len().min(1)));
    }

    fn reorder(&self, address: &str, change: impl FnOnce(&mut [SocketAddr])) {
        if let Some((host, _)) = host_and_port(address)
            && let Some(name) = self.names.lock().get(host)
        {
            name.send_modify(|name| change(&mut name.addresses));
        }
    }

    fn known(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        let mut addresses = self.all_known(address)?;
        addresses.truncate(CANDIDATES_MAX);
        Ok(addresses)
    }

    fn all_known(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        let Some((host, port)) = host_and_port(address) else {
            let problem = format!("{address:?} is not of the form host:port");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, problem));
        };
        if let Ok(ip) = host.parse() {
            return Ok(vec![SocketAddr::new(ip, port)]);
        }
        let names = self.names.lock();
        let name = names.get(host).map(watch::Sender::borrow);
        let mut addresses = name.as_ref().map_or(Vec::new(), |it| it.addresses.clone());
        if addresses.is_empty() {
            let error = name.as_ref().and_then(|name| name.error.as_deref());
            let error = error.unwrap_or("the resolver has not answered yet");
            return Err(io::Error::other(format!(
                "cannot resolve {host:?}: {error}"
            )));
        }
        addresses.iter_mut().for_each(|it| it.set_port(port));
        Ok(addresses)
    }

    /// Starts a lookup if one is due. `None`: `address` has no host name.
    fn refresh(&self, address: &str) -> Option<watch::Receiver<Name>> {
        let (host, _) = host_and_port(address).filter(|it| it.0.parse::<IpAddr>().is_err())?;
        let mut names = self.names.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(host) {
            let last_use = |name: &Name| name.running_since.or(name.finished_at);
            let oldest = names.iter().min_by_key(|(_, it)| last_use(&it.borrow()));
            let oldest = oldest.map(|(host, _)| host.clone())?;
            names.remove(&oldest);
        }
        let name = names.entry(host.to_owned()).or_default().clone();
        drop(names);
        if name.send_if_modified(Name::begin_lookup) {
            let (resolver, owned, shared) = (self.clone(), host.to_owned(), name.clone());
            let look_up = move || resolver.finish(&shared, &owned, (resolver.lookup)(&owned));
            if let Err(error) = lookup_calls(host).post(look_up) {
                self.finish(&name, host, Err(error));
            }
        }
        Some(name.subscribe())
    }

    fn finish(&self, name: &watch::Sender<Name>, host: &str, found: io::Result<Vec<SocketAddr>>) {
        let mut warning = None;
        name.send_modify(|name| warning = name.end_lookup(host, found));
        let names = self.names.lock();
        self.finished.notify_all();
        drop(names);
        if let Some(warning) = warning.filter(|_| !self.is_quiet) {
            let settings = fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
            let servers = name_servers(&settings);
            acceptors::NAME_LOOKUP.log(format!(
                "{warning}; check the name and the system's resolver (name servers in /etc/resolv.conf: {servers})."
            ));
        }
    }
}

impl Name {
    /// Marks a lookup as running if one is due; returns whether it is.
    fn begin_lookup(&mut self) -> bool {
        let is_old = self
            .finished_at
            .is_none_or(|at| at.elapsed() >= REFRESH_AGE);
        let is_due = is_old && self.running_since.is_none();
        if is_due {
            self.running_since = Some(Instant::now());
        }
        is_due
    }

    /// Stores the result of a lookup, and returns the warning that it deserves.
    fn end_lookup(&mut self, host: &str, found: io::Result<Vec<SocketAddr>>) -> Option<String> {
        let took = self.running_since.take()?.elapsed();
        self.finished_at = Some(Instant::now());
        self.error = match found {
            Ok(found) if found.is_empty() => Some("it has no address".to_owned()),
            Ok(mut found) => {
                found.truncate(ADDRESSES_MAX);
                if let Some(preferred) = self.addresses.first() {
                    move_to_front(&mut found, preferred.ip());
                }
                self.addresses = found;
                None
            }
            Err(error) => Some(error.to_string()),
        };
        let ips: Vec<_> = self.addresses.iter().map(SocketAddr::ip).collect();
        let warning = match &self.error {
            Some(error) if ips.is_empty() => {
                format!(
                    "Cannot resolve {host:?}: {error}. The host is unreachable until it resolves"
                )
            }
            Some(error) => {
                format!("Cannot resolve {host:?}: {error}. Using its last known addresses {ips:?}")
            }
            None if took > SLOW => format!(
                "Resolving {host:?} took {took:.1?}. The first connection to it is delayed, and so is a change of its addresses"
            ),
            None => return None,
        };
        if self
            .warned_at
            .is_some_and(|at| at.elapsed() < WARNING_INTERVAL)
        {
            return None;
        }
        self.warned_at = self.finished_at;
        Some(warning)
    }
}

/// A queue for one lookup of a host name.
pub fn lookup_calls(host: &str) -> CallQueue {
    CallQueue::new(
        format!("the lookup of the host name {host:?}"),
        "Whatever needs that name fails meanwhile, or uses its last known addresses.",
    )
}

fn name_servers(resolv_conf: &str) -> String {
    let lines = resolv_conf.lines();
    let servers = lines.filter_map(|it| it.strip_prefix("nameserver")?.split_whitespace().next());
    match &servers.collect::<Vec<_>>()[..] {
        [] => "none".to_owned(),
        servers => servers.join(", "),
    }
}

fn move_to_front(addresses: &mut [SocketAddr], ip: IpAddr) {
    if let Some(index) = addresses.iter().position(|it| it.ip() == ip) {
        addresses[..=index].rotate_right(1);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    const ADDRESS: &str = "broker.test:7";

    type Found = io::Result<Vec<SocketAddr>>;

    /// A resolver whose lookups block until the test sends their result.
    fn scripted() -> (Resolver, mpsc::Sender<Found>) {
        let (answers, script) = mpsc::channel::<Found>();
        let script = Mutex::new(script);
        let lookup = move |_: &str| script.lock().recv().map_err(io::Error::other)?;
        (Resolver::with_lookup(lookup), answers)
    }

    fn loopback(last: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, last], port))
    }

    fn expire(resolver: &Resolver) {
        let old = Instant::now().checked_sub(REFRESH_AGE);
        resolver.names.lock()["broker.test"].send_modify(|name| name.finished_at = old);
    }

    async fn lookup_ends(resolver: &Resolver) {
        let mut name = resolver.names.lock()["broker.test"].subscribe();
        let ended = name.wait_for(|name| name.running_since.is_none()).await;
        drop(ended.expect("the name is kept"));
    }

    #[tokio::test]
    async fn a_lookup_that_outlasts_its_caller_serves_the_next_one() {
        let (resolver, answers) = scripted();
        let impatient = timeout(Duration::ZERO, resolver.resolve(ADDRESS)).await;
        assert!(impatient.is_err());
        answers.send(Ok(vec![loopback(1, 0)])).expect("sent");
        let found = resolver.resolve(ADDRESS).await.expect("resolved");
        assert_eq!(found, [loopback(1, 7)]);
    }

    #[tokio::test]
    async fn the_last_addresses_are_used_until_a_lookup_succeeds_again() {
        let (resolver, answers) = scripted();
        answers.send(Ok(vec![loopback(1, 0)])).expect("sent");
        resolver.resolve(ADDRESS).await.expect("resolved");
        expire(&resolver);
        let while_hanging = resolver.resolve(ADDRESS).await.expect("cached");
        assert_eq!(while_hanging, [loopback(1, 7)]);
        answers.send(Err(io::Error::other("down"))).expect("sent");
        lookup_ends(&resolver).await;
        expire(&resolver);
        assert_eq!(resolver.cached(ADDRESS).expect("kept"), [loopback(1, 7)]);
        answers.send(Ok(vec![loopback(2, 0)])).expect("sent");
        lookup_ends(&resolver).await;
        assert_eq!(resolver.cached(ADDRESS).expect("new"), [loopback(2, 7)]);
    }

    #[tokio::test]
    async fn while_a_refresh_hangs_only_a_caller_that_accepts_old_addresses_gets_them() {
        let (resolver, answers) = scripted();
        answers.send(Ok(vec![loopback(1, 0)])).expect("sent");
        let first = resolver.resolve_blocking(ADDRESS).expect("resolved");
        expire(&resolver);
        assert_eq!(resolver.resolve_blocking(ADDRESS).expect("kept"), first);
        let anew = resolver.resolve_anew_blocking(ADDRESS, Duration::ZERO);
        assert_eq!(anew.expect_err("hangs").kind(), io::ErrorKind::TimedOut);
        answers.send(Err(io::Error::other("down"))).expect("sent");
        let anew = resolver.resolve_anew(ADDRESS).await;
        assert_eq!(anew.expect_err("failed").to_string(), "down");
    }

    #[tokio::test]
    async fn a_name_that_never_resolved_fails_with_the_cause() {
        let resolver = Resolver::with_lookup(|_| Err(io::Error::other("no such name")));
        let error = resolver.connect(ADDRESS).await.expect_err("unknown");
        assert_eq!(
            error.to_string(),
            "cannot resolve \"broker.test\": no such name"
        );
    }

    #[tokio::test]
    async fn waiting_for_a_majority_ignores_a_name_that_hangs() {
        let (resolver, _answers) = scripted();
        let addresses = ["127.0.0.1:1", ADDRESS, "[::1]:1"].map(String::from);
        let waiting = timeout(Duration::ZERO, resolver.resolve_some(&addresses, 2));
        assert!(waiting.await.is_ok());
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn an_address_that_drops_packets_does_not_hide_the_next() {
        let open = TcpListener::bind(loopback(2, 0)).await.expect("bound");
        let port = open.local_addr().expect("an address").port();
        // A listener with a full backlog drops further connection requests.
        let silent = TcpSocket::new_v4().expect("a socket");
        silent.bind(loopback(3, port)).expect("bound");
        let _silent = silent.listen(0).expect("listening");
        let _queued = TcpStream::connect(loopback(3, port)).await.expect("queued");
        let resolver = Resolver::with_lookup(|_| Ok([3, 4, 2].map(|it| loopback(it, 0)).into()));
        let address = format!("broker.test:{port}");
        let socket = resolver.connect(&address).await.expect("connected");
        assert_eq!(socket.peer_addr().expect("a peer"), loopback(2, port));
        assert_eq!(
            resolver.cached(&address).expect("kept")[0],
            loopback(2, port)
        );
    }

    #[test]
    fn the_warning_lists_the_name_servers() {
        let settings =
            "# nameserver 127.0.0.9\nnameserver 127.0.0.2\nsearch test\nnameserver\t::1 # x\n";
        assert_eq!(name_servers(settings), "127.0.0.2, ::1");
        assert_eq!(name_servers(""), "none");
    }
}
