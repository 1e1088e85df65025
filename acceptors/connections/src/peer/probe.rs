// SPDX-License-Identifier: Apache-2.0
//! The proof of a peer's death: a refused connection at the address where it listened (`ha/PROTOCOL.md`, S6).
//!
//! A peer announces `host:port`. The name may have addresses at which the peer never listened, or move to another host, and a
//! refusal from those proves nothing. The socket address is therefore determined while the link is up.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hind_ha::peer::LinkId;
use hind_logging::catalogue::peers;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::TIMEOUT;
use crate::socket::canonical;
use hind_system::resolver::Resolver;

/// The first and the longest pause between attempts to find a peer's listener.
const RETRY: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(5);
/// How many closed links can still be probed.
const CLOSED_MAX: usize = 64;

/// Where the peer of each link listens.
#[derive(Debug, Default)]
pub(super) struct Prober {
    resolver: Resolver,
    links: Mutex<BTreeMap<LinkId, Link>>,
}

#[derive(Clone, Debug)]
struct Link {
    /// The other end of the link's connection.
    remote: SocketAddr,
    is_open: bool,
    /// Whether the peer was active at its last `Hello`; `None` before the first.
    is_active: Option<bool>,
    /// The peer may refuse connections while it is passive.
    closes_port: bool,
    /// The number of the latest search for the listener. An earlier one ends.
    search: u32,
    listener: Option<SocketAddr>,
}

impl Prober {
    pub fn new(resolver: Resolver) -> Self {
        Self {
            resolver,
            links: Mutex::default(),
        }
    }

    /// Records a new link to `remote`.
    pub fn opened(&self, id: LinkId, remote: SocketAddr) {
        let link = Link {
            remote: canonical(remote),
            is_open: true,
            is_active: None,
            closes_port: false,
            search: 0,
            listener: None,
        };
        self.links.lock().insert(id, link);
    }

    /// Records the end of a link. Nothing that is learnt later says where its peer listened.
    pub fn closed(&self, id: LinkId) {
        let mut links = self.links.lock();
        let closed = links.iter().filter(|(_, link)| !link.is_open);
        if let Some((&oldest, _)) = closed.rev().nth(CLOSED_MAX - 1) {
            links.remove(&oldest);
        }
        if let Some(link) = links.get_mut(&id) {
            link.is_open = false;
        }
    }

    /// Starts to look for the listener behind the address that the peer has announced, at its first `Hello` and again when it
    /// becomes active: its port may have been closed until then. Must be called inside a runtime.
    pub fn announced(self: &Arc<Self>, id: LinkId, address: &Arc<str>, is_active: bool) {
        let mut links = self.links.lock();
        let Some(link) = links.get_mut(&id).filter(|it| it.listener.is_none()) else {
            return;
        };
        let was_active = link.is_active.replace(is_active);
        if was_active.is_none_or(|was_active| is_active && !was_active) {
            link.search += 1;
            let (prober, address, search) = (Arc::clone(self), Arc::clone(address), link.search);
            tokio::spawn(async move { prober.locate(id, &address, search).await });
        }
    }

    /// The peer may refuse connections while it is passive. Its listener is looked for only while it is active.
    pub fn closes_port(&self, id: LinkId) {
        if let Some(link) = self.links.lock().get_mut(&id) {
            link.closes_port = true;
        }
    }

    /// Whether the peer of this link is proven dead. Any failure but a refusal may be the network's.
    pub async fn is_refused(&self, id: LinkId, address: &str) -> bool {
        if id == LinkId::NONE {
            return self.refuses_everywhere(address).await;
        }
        let Some(link) = self.links.lock().get(&id).cloned() else {
            return false;
        };
        if let Some(listener) = link.listener {
            return refuses(listener).await;
        }
        // The link ended before the listener was found. The name must lead to the link's host, and refuse everywhere.
        let candidates = self.resolver.cached(address).unwrap_or_default();
        let mut is_proven = candidates.iter().any(|it| it.ip() == link.remote.ip());
        for candidate in candidates {
            is_proven = is_proven && refuses(candidate).await;
        }
        is_proven
    }

    /// Whether no broker runs at a configured address.
    async fn refuses_everywhere(&self, address: &str) -> bool {
        let candidates = self.resolver.resolve(address).await.unwrap_or_default();
        let mut is_refused = !candidates.is_empty();
        for candidate in candidates {
            is_refused = is_refused && refuses(candidate).await;
        }
        is_refused
    }

    async fn locate(&self, id: LinkId, address: &str, search: u32) {
        let mut pause = RETRY;
        while let Some(remote) = self.remote_while_sought(id, search) {
            let error = match self.find_listener(remote, address).await {
                Ok(listener) => {
                    if let Some(link) = self.links.lock().get_mut(&id).filter(|it| it.is_open) {
                        link.listener = Some(listener);
                    }
                    return;
                }
                Err(error) => error,
            };
            // A peer that is starting may not listen yet, so only a lasting failure is logged, once.
            if pause < RETRY_MAX && pause * 2 >= RETRY_MAX {
                peers::PEER_ADDRESS_UNREACHABLE.log(format!(
                    "The broker connected from {remote} announces the address {address:?}, which cannot be reached from here: {error}. \
                     Without an arbiter, its crash may not lead to a failover; check its connector."
                ));
            }
            sleep(pause).await;
            pause = RETRY_MAX.min(pause * 2);
        }
    }

    fn remote_while_sought(&self, id: LinkId, search: u32) -> Option<SocketAddr> {
        let links = self.links.lock();
        let link = links.get(&id)?;
        let may_be_closed = link.closes_port && link.is_active != Some(true);
        (link.is_open && link.search == search && !may_be_closed).then_some(link.remote)
    }

    async fn find_listener(&self, remote: SocketAddr, address: &str) -> io::Result<SocketAddr> {
        match self.resolver.resolve(address).await?[..] {
            [only] if only.ip() == remote.ip() => Ok(only),
            ref all if all.contains(&remote) => Ok(remote),
            _ => {
                let found = timeout(TIMEOUT, self.resolver.connect(address)).await??;
                let found = found.peer_addr()?;
                // This may be the broker's own port, which refuses connections whenever it is closed.
                match found.ip().to_canonical().is_loopback() && !remote.ip().is_loopback() {
                    true => Err(io::Error::other("it leads to this host")),
                    false => Ok(found),
                }
            }
        }
    }
}

async fn refuses(address: SocketAddr) -> bool {
    let outcome = timeout(TIMEOUT, TcpStream::connect(address)).await;
    matches!(outcome, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    const LINK: LinkId = LinkId(1);

    fn loopback(last: u8) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, last], 0))
    }

    /// A peer that listens on 127.0.0.12, has connected from 127.0.0.`source`, and announces a name with these `hosts`.
    async fn peer(source: u8, hosts: &'static [u8]) -> (TcpListener, Prober, String) {
        let listener = TcpListener::bind(loopback(12)).await.expect("bound");
        let port = listener.local_addr().expect("an address").port();
        let lookup = move |_: &str| Ok(hosts.iter().copied().map(loopback).collect());
        let prober = Prober::new(Resolver::with_lookup(lookup));
        prober.opened(LINK, loopback(source));
        let address = format!("peer.test:{port}");
        prober.resolver.resolve(&address).await.expect("resolved");
        (listener, prober, address)
    }

    #[tokio::test]
    async fn only_the_address_at_which_the_peer_listened_proves_its_death() {
        let (listener, prober, address) = peer(11, &[11, 12, 13]).await;
        prober.locate(LINK, &address, 0).await;
        prober.closed(LINK);
        assert!(!prober.is_refused(LINK, &address).await);
        drop(listener);
        assert!(prober.is_refused(LINK, &address).await);
    }

    #[tokio::test]
    async fn a_name_that_leads_to_another_host_proves_nothing() {
        let (_listener, prober, address) = peer(12, &[13]).await;
        prober.closed(LINK);
        assert!(!prober.is_refused(LINK, &address).await);
    }

    #[tokio::test]
    async fn before_the_listener_is_found_every_address_must_refuse() {
        let (listener, prober, address) = peer(11, &[11, 12]).await;
        prober.closed(LINK);
        assert!(!prober.is_refused(LINK, &address).await);
        drop(listener);
        assert!(prober.is_refused(LINK, &address).await);
    }

    #[tokio::test]
    async fn the_listener_of_a_peer_that_closes_its_port_is_found_when_it_becomes_active() {
        let (listener, prober, address) = peer(11, &[11, 12, 13]).await;
        let (prober, address) = (Arc::new(prober), Arc::from(address));
        let found = || prober.links.lock()[&LINK].listener;
        prober.closes_port(LINK);
        prober.announced(LINK, &address, false);
        prober.locate(LINK, &address, 1).await;
        assert_eq!(found(), None);
        prober.announced(LINK, &address, true);
        prober.locate(LINK, &address, 2).await;
        assert_eq!(found(), listener.local_addr().ok());
    }

    #[test]
    fn old_closed_links_are_forgotten_and_open_ones_kept() {
        let prober = Prober::default();
        prober.opened(LINK, loopback(1));
        for id in (2..200).map(LinkId) {
            prober.opened(id, loopback(1));
            prober.closed(id);
        }
        prober.closed(LINK);
        assert_eq!(prober.links.lock().len(), CLOSED_MAX);
        assert!(prober.links.lock().contains_key(&LINK));
    }
}
