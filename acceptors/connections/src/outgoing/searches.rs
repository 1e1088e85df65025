// SPDX-License-Identifier: Apache-2.0
//! Watches the discovery groups that the node asks for, and reports their addresses to it.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_core::future::BoxFuture;
use hind_ha::cluster::{DiscoveryGroup, DnsGroup};
use hind_ha::input::Input;
use hind_ha::members::Search;
use hind_logging::quota::warn_of_cut;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::connection::SharedContext;
use crate::connector::lookup::{ADDRESSES_MAX, Lookup, PERIOD_MIN};
use crate::peer::discovery;

/// The addresses (`host:port`) that a group has now.
pub type Addresses = watch::Sender<Vec<Arc<str>>>;

/// The discovery groups that are being watched.
#[derive(Debug, Default)]
pub struct Searches(Vec<(Search, Arc<Found>)>);

impl Searches {
    /// Ends the searches that are no longer listed, and then starts the new ones, which may have the same names.
    pub fn replace(&mut self, searches: Vec<Search>, context: &Arc<SharedContext>) {
        for (_, found) in self.0.extract_if(.., |it| !searches.contains(&it.0)) {
            found.ended.cancel();
            found.retain(|_, _| false);
        }
        for search in searches {
            if self.0.iter().all(|(running, _)| *running != search) {
                let found = Arc::new(Found::new(&search, context));
                tokio::spawn(run(search.clone(), Arc::clone(&found)));
                self.0.push((search, found));
            }
        }
    }
}

/// Keeps `addresses` equal to those of a group, in the order of their discovery, and tells the node nothing. Never ends.
pub async fn follow(search: Search, context: &Arc<SharedContext>, addresses: Addresses) {
    let found = Found {
        follower: Some(addresses),
        ..Found::new(&search, context)
    };
    run(search, Arc::new(found)).await;
}

/// Boxed, because each crate that awaits an `async fn` compiles it again.
fn run(search: Search, found: Arc<Found>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let ended = &found.ended;
        match &search {
            Search::Udp(group) => ended.run_until_cancelled(listen(group, &found)).await,
            Search::Dns { group, .. } => ended.run_until_cancelled(resolve(group, &found)).await,
        };
    })
}

/// The addresses of one group. Each change is reported to the follower, or else to the node.
#[derive(Debug)]
struct Found {
    group: Arc<str>,
    finds_peer: bool,
    follower: Option<Addresses>,
    context: Arc<SharedContext>,
    last_seen: Mutex<BTreeMap<Arc<str>, Instant>>,
    ended: CancellationToken,
}

impl Found {
    fn new(search: &Search, context: &Arc<SharedContext>) -> Self {
        let (name, finds_peer) = match search {
            Search::Udp(group) => (&group.name, false),
            Search::Dns { group, finds_peer } => (&group.name, *finds_peer),
        };
        Self {
            group: name.as_str().into(),
            finds_peer,
            follower: None,
            context: Arc::clone(context),
            last_seen: Mutex::default(),
            ended: CancellationToken::new(),
        }
    }

    fn add(&self, address: &str) {
        let mut last_seen = self.last_seen.lock();
        if let Some(seen) = last_seen.get_mut(address) {
            *seen = Instant::now();
        } else if last_seen.len() >= ADDRESSES_MAX {
            warn_of_cut("addresses in one discovery group", ADDRESSES_MAX);
        } else if !self.ended.is_cancelled() {
            last_seen.insert(address.into(), Instant::now());
            self.report(address.into(), true);
        }
    }

    fn retain(&self, is_there: impl Fn(&str, Instant) -> bool) {
        self.last_seen.lock().retain(|address, seen| {
            let is_there = is_there(address, *seen);
            if !is_there {
                self.report(Arc::clone(address), false);
            }
            is_there
        });
    }

    fn report(&self, address: Arc<str>, is_there: bool) {
        if let Some(follower) = &self.follower {
            return follower.send_modify(|all| match is_there {
                true => all.push(address),
                false => all.retain(|it| *it != address),
            });
        }
        if self.finds_peer {
            self.context.peers.resolved(&address, is_there);
        }
        let input = Input::Discovered(Arc::clone(&self.group), address, is_there);
        self.context.turn.submit(input);
    }
}

/// Collects broadcasts, and drops a broker that has been silent for `refresh-timeout`.
async fn listen(group: &DiscoveryGroup, found: &Found) {
    let own_name = found.context.peers.broadcast_name().to_owned();
    let listening = discovery::listen(group.clone(), own_name, |_, address| {
        found.context.peers.dialer().note_discovered(&address);
        found.add(&address);
    });
    let expiring = async {
        loop {
            sleep(PERIOD_MIN.max(group.refresh_timeout / 4)).await;
            found.retain(|_, seen| seen.elapsed() <= group.refresh_timeout);
        }
    };
    tokio::select! {
        () = listening => {}
        () = expiring => {}
    }
}

/// Follows the addresses of the group's names and listings.
async fn resolve(group: &DnsGroup, found: &Found) {
    let mut lookup = Lookup::start(group, found.context.peers.dialer());
    while let Some(addresses) = lookup.addresses().await {
        addresses.iter().for_each(|address| found.add(address));
        found.retain(|address, _| addresses.contains(address));
    }
    std::future::pending::<()>().await;
}
