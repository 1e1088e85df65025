// SPDX-License-Identifier: Apache-2.0
//! Looks up the brokers of a discovery group periodically: by host names, among pods, or in a shared folder.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use hind_config::broker::listings::{Listing, Registry};
use hind_http_client::kubernetes::Client;
use hind_logging::catalogue::peers;
use hind_model::ha::cluster::DnsGroup;
use hind_model::topology;
use hind_system::blocking::CallQueue;
use hind_system::resolver::Resolver;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::dialer::Dialer;
use super::file_ping;

/// The most addresses of one group.
pub(crate) const ADDRESSES_MAX: usize = 1_000;
/// The shortest interval at which a group is looked at.
pub(crate) const PERIOD_MIN: Duration = Duration::from_millis(100);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Each is `host:port`.
type Addresses = BTreeSet<String>;

/// The lookups of one group, which end when this is dropped. A name or listing that fails or hangs keeps its last addresses.
#[derive(Debug)]
pub struct Lookup {
    _tasks: JoinSet<()>,
    results: mpsc::Receiver<(usize, Addresses)>,
    latest: Vec<Addresses>,
}

impl Lookup {
    /// Begins with the group's names, and with the listings that the dialer has for it.
    pub fn start(group: &DnsGroup, dialer: &Dialer) -> Self {
        let (sender, results) = mpsc::channel(1);
        let poller = |index| Poller {
            index,
            period: PERIOD_MIN.max(group.refresh_period),
            results: sender.clone(),
        };
        let mut tasks = JoinSet::new();
        for (host, port) in &group.hosts {
            let name = topology::address(host, *port);
            tasks.spawn(poller(tasks.len()).resolve(name, dialer.resolver().clone()));
        }
        let listings = dialer.listings().read.iter();
        for listing in listings.filter(|it| it.group == group.name) {
            tasks.spawn(poller(tasks.len()).list(listing.clone()));
        }
        Self {
            latest: vec![Addresses::new(); tasks.len()],
            _tasks: tasks,
            results,
        }
    }

    /// All addresses after the next result; `None` if the group has nothing to look up.
    pub async fn addresses(&mut self) -> Option<Addresses> {
        let (index, addresses) = self.results.recv().await?;
        self.latest[index] = addresses;
        Some(self.latest.iter().flatten().cloned().collect())
    }
}

/// The task for one name or listing.
struct Poller {
    index: usize,
    period: Duration,
    results: mpsc::Sender<(usize, Addresses)>,
}

impl Poller {
    async fn resolve(self, name: String, resolver: Resolver) {
        loop {
            let next = Instant::now() + self.period;
            // The resolver logs a failure.
            if let Ok(Ok(found)) = timeout_at(next, resolver.resolve_all(&name)).await {
                self.report(found.iter().map(ToString::to_string).collect())
                    .await;
            }
            sleep_until(next).await;
        }
    }

    async fn list(self, listing: Listing) {
        let (mut client, mut has_failed) = (None, false);
        loop {
            let result = read(&listing, &mut client).await;
            let had_failed = std::mem::replace(&mut has_failed, result.is_err());
            match result {
                Ok(addresses) => self.report(addresses).await,
                Err(_) if had_failed => {}
                Err(error) => peers::LISTING_FAILED.log(format!(
                    "Discovery group {} cannot list {}: {error}. It finds no new brokers until that is corrected.",
                    listing.group, listing.registry
                )),
            }
            let asked = client.as_ref().map(Client::retry_after);
            sleep(self.period.max(asked.unwrap_or_default())).await;
        }
    }

    async fn report(&self, addresses: Addresses) {
        // The receiver is dropped together with this task.
        let _ = self.results.send((self.index, addresses)).await;
    }
}

/// Reads a listing once. `kept` holds the connection to the API server between calls.
async fn read(listing: &Listing, kept: &mut Option<Client>) -> Result<Addresses, String> {
    let port = listing.port;
    match listing.registry.clone() {
        Registry::Folder(folder) => {
            let calls = folder_calls(&folder);
            let read = calls.run(move || file_ping::read(folder.as_ref(), port, ADDRESSES_MAX));
            read.await.flatten().map_err(|error| error.to_string())
        }
        Registry::Pods {
            server,
            namespace,
            labels,
        } => {
            let new = || Client::new(&server, Some(&namespace), REQUEST_TIMEOUT);
            let mut client = kept.take().unwrap_or_else(new);
            client.resolve().await;
            let calls = CallQueue::new(
                "the Kubernetes API server's list of pods".to_owned(),
                "This broker finds no new brokers meanwhile.",
            );
            let listed = calls.run(move || (client.pod_addresses(&labels), client));
            let (hosts, client) = listed.await.map_err(|error| error.to_string())?;
            *kept = Some(client);
            let address = |host| SocketAddr::new(host, port).to_string();
            Ok(hosts?.into_iter().map(address).collect())
        }
    }
}

/// Keeps this broker listed in its shared folders, until the runtime ends.
pub fn announce(dialer: &Dialer) {
    for (folder, host, port) in dialer.listings().announced.iter().cloned() {
        tokio::spawn(keep_announced(folder, host, port));
    }
}

async fn keep_announced(folder: String, host: String, port: u16) {
    let mut has_failed = false;
    loop {
        let (path, host) = (PathBuf::from(&folder), host.clone());
        let announce = move || file_ping::announce(&path, &host, port);
        let result = folder_calls(&folder).run(announce).await.flatten();
        if !std::mem::replace(&mut has_failed, result.is_err())
            && let Err(error) = result
        {
            peers::NOT_LISTED.log(format!(
                "Cannot write to the FILE_PING folder {folder:?}: {error}. Other brokers do not find this one there; \
                 mount the folder and make it writable."
            ));
        }
        sleep(file_ping::RENEWAL).await;
    }
}

fn folder_calls(folder: &str) -> CallQueue {
    CallQueue::shared(
        format!("the FILE_PING folder {folder:?}"),
        "This broker finds no new brokers there meanwhile, and they may not find it.",
    )
}
