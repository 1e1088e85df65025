// SPDX-License-Identifier: Apache-2.0
//! Finds the peer of a replicated pair among the addresses of a DNS group.
//!
//! They include this broker's own, and may include two of one broker (IPv4 and IPv6). A second link to the peer would replace
//! the first, so an address rests while the broker that it leads to has a link.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use hind_ha::identity::BrokerId;
use hind_ha::peer::{Hello, LinkId};
use parking_lot::Mutex;
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::Peers;
use super::dial::{Attempts, PAUSE, PAUSE_MAX};
use super::options::Dials;

/// The addresses of the group, and what the open links have revealed.
#[derive(Debug, Default)]
pub(super) struct Resolved {
    /// Dropping a guard ends the attempts at its address, but not an open link.
    addresses: Mutex<BTreeMap<String, DropGuard>>,
    /// The id and the announced address of the broker behind each open link.
    brokers: Mutex<BTreeMap<LinkId, (BrokerId, Arc<str>)>>,
    /// The local ends of the connections that wait for the answer to their greeting.
    greeting: Mutex<BTreeSet<SocketAddr>>,
}

/// A connection that waits for the answer to its greeting.
pub(super) struct Greeting<'a>(&'a Resolved, SocketAddr);

impl Greeting<'_> {
    /// Whether the connection has arrived at this very broker.
    pub fn is_to_self(&self) -> bool {
        !self.0.greeting.lock().contains(&self.1)
    }
}

impl Drop for Greeting<'_> {
    fn drop(&mut self) {
        self.0.greeting.lock().remove(&self.1);
    }
}

impl Resolved {
    /// Notes an outgoing connection by its local end.
    pub fn greets(&self, local: SocketAddr) -> Greeting<'_> {
        let local = canonical(local);
        self.greeting.lock().insert(local);
        Greeting(self, local)
    }

    /// Whether an incoming connection from `remote` is one that this broker has made.
    pub fn claim_own(&self, remote: SocketAddr) -> bool {
        self.greeting.lock().remove(&canonical(remote))
    }

    pub fn introduced(&self, link: LinkId, hello: &Hello) {
        let broker = (hello.broker, Arc::clone(&hello.address));
        self.brokers.lock().insert(link, broker);
    }

    /// Returns the broker that was behind the link.
    pub fn closed(&self, link: LinkId) -> Option<(BrokerId, Arc<str>)> {
        self.brokers.lock().remove(&link)
    }

    fn is_linked(&self, broker: BrokerId) -> bool {
        self.brokers.lock().values().any(|it| it.0 == broker)
    }
}

/// An acceptor on `::` sees an IPv4 address in its mapped form.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

impl Peers {
    /// The DNS group of the pair has gained or lost an address.
    pub(crate) fn resolved(self: &Arc<Self>, address: &str, is_there: bool) {
        let dials = self.options.as_ref().map(|options| &options.dials);
        let Some(dials) = dials.filter(|dials| **dials != Dials::Nobody) else {
            return;
        };
        let mut addresses = self.resolved.addresses.lock();
        addresses.remove(address);
        if is_there {
            let lost = CancellationToken::new();
            addresses.insert(address.to_owned(), lost.clone().drop_guard());
            let attempts = Attempts::new(Arc::clone(self), address.to_owned());
            tokio::spawn(maintain(Arc::clone(self), attempts, dials.clone(), lost));
        }
    }
}

async fn maintain(
    peers: Arc<Peers>,
    mut attempts: Attempts,
    dials: Dials,
    lost: CancellationToken,
) {
    while !lost.is_cancelled() && !attempts.is_own_address {
        if attempts
            .broker
            .as_ref()
            .is_some_and(|it| peers.resolved.is_linked(it.0))
        {
            sleep(PAUSE).await;
            continue;
        }
        let pause = attempts.next().await;
        // Of two competing primaries one dials, as their announced addresses decide. The other only checks now and then
        // whether the address has passed to another broker.
        let is_dialled = attempts
            .broker
            .as_ref()
            .is_none_or(|it| dials.include(&it.1));
        sleep(if is_dialled { pause } else { PAUSE_MAX }).await;
    }
}
